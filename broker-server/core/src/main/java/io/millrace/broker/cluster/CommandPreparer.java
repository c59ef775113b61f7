package io.millrace.broker.cluster;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.message.AlterTopic;
import io.millrace.broker.cluster.message.CreateTopic;
import io.millrace.broker.cluster.message.DeleteTopic;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.message.SetTargets;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataLimits;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;

/**
 * Validates and completes a command on the metadata leader before it is proposed. Decisions that
 * depend on liveness or on the software version, such as placement and defaults, are made here so
 * that applying the command is deterministic. Thread-safe.
 */
final class CommandPreparer {

  private final MetadataRaftGroup group;
  private final BrokerLiveness liveness;
  private final LeaderDirectory leaders;
  private final MetadataLimits limits;

  /** Uncommitted placements, so that concurrently created topics are spread out too. */
  @GuardedBy("this")
  private final Map<UUID, List<List<Integer>>> inFlight = new HashMap<>();

  CommandPreparer(MetadataRaftGroup group, BrokerLiveness liveness, LeaderDirectory leaders) {
    this.group = group;
    this.liveness = liveness;
    this.leaders = leaders;
    this.limits = new MetadataLimits(group::state);
  }

  /**
   * Returns the command to propose. The caller must pass it to {@link #release} afterwards.
   *
   * @throws RejectedException if the command cannot succeed
   */
  MetadataCommand prepare(MetadataCommand command) {
    MetadataCommand.Builder prepared = command.toBuilder();
    switch (command.getCommandCase()) {
      case CREATE_TOPIC -> prepareCreate(prepared.getCreateTopicBuilder());
      case ALTER_TOPIC -> prepareAlter(prepared.getAlterTopicBuilder());
      case DELETE_TOPIC -> prepareDelete(prepared.getDeleteTopicBuilder());
      case REGISTER_BROKER -> checkRegister(command.getRegisterBroker());
      case FORGET_BROKER -> checkForget(command.getForgetBroker().getBroker());
      case UPDATE_GROUP, REMOVE_GROUP, REGISTER_OFFSETS ->
          throw new RejectedException("only the coordinator may change consumer groups");
      case COMMAND_NOT_SET -> checkKnown(command);
      default -> {}
    }
    MetadataCommand complete = prepared.build();
    try {
      limits.reserve(complete);
    } catch (LimitExceededException e) {
      release(complete);
      throw e;
    }
    return complete;
  }

  /** Forgets the placement and the reservation of a command that was applied or abandoned. */
  synchronized void release(MetadataCommand command) {
    limits.release(command);
    if (command.hasCreateTopic()) {
      inFlight.remove(Uuids.of(command.getCreateTopic().getId()));
    } else if (command.hasAlterTopic()) {
      inFlight.remove(Uuids.of(command.getAlterTopic().getId()));
    }
  }

  /**
   * A command of a newer broker or a missing module would stop this replica if it reached the log.
   */
  private void checkKnown(MetadataCommand command) {
    if (!group.state().parts().knows(command)) {
      throw new RejectedException(
          ErrorCode.UNSUPPORTED_VERSION,
          "unknown metadata command; upgrade all brokers and give them the same modules");
    }
  }

  /** Protects a running broker from being replaced. Retriable, since it may have just stopped. */
  private void checkRegister(RegisterBroker register) {
    MetadataState state = group.state();
    int id = register.getId();
    if (register.getJoins() && state.metadataGroup() == null) {
      // It would get no metadata replica, because the first initial voter creates their list.
      throw new RejectedException(ErrorCode.NOT_READY, "no initial voter has registered yet");
    }
    boolean replaces =
        state.broker(id) != null && !state.isRegistered(id, register.getIncarnation());
    if (replaces && register.getJoins() && liveness.isReachable(id)) {
      throw new RejectedException(
          ErrorCode.NOT_READY,
          "broker %d is up with data directory %s; stop it or use another broker id",
          id,
          state.existingBroker(id).incarnation());
    }
  }

  /** Checks the Raft configuration, which lags behind the target in the metadata. */
  private void checkForget(int broker) {
    if (group.memberBrokers().contains(broker)) {
      throw new RejectedException(
          "broker %d still votes in the metadata group; see `broker decommission`", broker);
    }
  }

  private void prepareCreate(CreateTopic.Builder create) {
    if (!Uuids.isUuid(create.getId())) {
      throw new RejectedException("a new topic needs an id of 16 bytes");
    }
    TopicSettingsRules.checkName(create.getName());
    TopicSettingsRules.checkSettings(create.getSettings());
    UUID id = Uuids.of(create.getId());
    MetadataState state = group.state();
    TopicEntry existing = state.topic(create.getName());
    if (existing != null && !existing.id().equals(id)) {
      throw existing.alreadyExists();
    }
    state.parts().checkNewTopic(create.getName());
    List<Integer> brokers = eligibleBrokers(state);
    List<Integer> up = brokers.stream().filter(liveness::isReachable).toList();
    checkInitialVoters(state, create.getSettings().getReplicas(), brokers.size(), up.size());
    TopicSettings settings = TopicSettingsRules.withCounts(create.getSettings(), brokers.size());
    create.setSettings(settings);
    if (create.getAssignmentsCount() == 0) {
      create.addAllAssignments(assign(state, id, settings));
    }
  }

  private static List<Integer> eligibleBrokers(MetadataState state) {
    return state.brokers().stream().filter(b -> !b.draining()).map(BrokerEntry::id).toList();
  }

  /** Chooses brokers for as many new partitions as the settings specify. */
  private List<PartitionAssignment> assign(MetadataState state, UUID id, TopicSettings settings) {
    List<Integer> brokers = eligibleBrokers(state);
    List<Integer> up = brokers.stream().filter(liveness::isReachable).toList();
    TopicSettingsRules.checkBrokers(settings.getReplicas(), brokers.size(), up.size());

    List<Integer> responsive = up.stream().filter(b -> !liveness.isSuspected(b)).toList();
    List<Integer> targets = responsive.size() < settings.getReplicas() ? up : responsive;
    List<Integer> down = brokers.stream().filter(b -> !up.contains(b)).toList();
    return place(state, id, settings, targets, down).stream()
        .map(replicas -> MetadataCommands.assign(state, replicas))
        .map(replicas -> PartitionAssignment.newBuilder().addAllReplicas(replicas).build())
        .toList();
  }

  /**
   * Defers a topic that needs unregistered voters, or whose default replica count depends on them.
   */
  private void checkInitialVoters(MetadataState state, int replicas, int registered, int up) {
    List<Integer> missing =
        group.memberBrokers().stream().filter(id -> state.broker(id) == null).toList();
    boolean needed = replicas == 0 || replicas > registered || up <= replicas / 2;
    if (needed && !missing.isEmpty() && replicas <= registered + missing.size()) {
      throw new RejectedException(
          ErrorCode.NOT_READY,
          "broker %s has not registered yet; start it and check its log, or request fewer replicas",
          missing);
    }
  }

  private synchronized List<List<Integer>> place(
      MetadataState state, UUID id, TopicSettings settings, List<Integer> up, List<Integer> down) {
    Placement.Load load = Placement.Load.of(state);
    for (var other : inFlight.entrySet()) {
      if (!other.getKey().equals(id) && state.topic(other.getKey()) == null) {
        other.getValue().forEach(load::add);
      }
    }
    List<List<Integer>> placements =
        Placement.place(settings.getPartitions(), settings.getReplicas(), up, down, load);
    inFlight.put(id, placements);
    return placements;
  }

  private void prepareAlter(AlterTopic.Builder alter) {
    String name = alter.getName();
    TopicEntry topic = group.state().requireTopic(name);
    if (!alter.getId().isEmpty() && !alter.getId().equals(Uuids.toBytes(topic.id()))) {
      throw new RejectedException(
          ErrorCode.UNKNOWN_TOPIC, "topic %s was deleted and recreated with another id", name);
    }
    TopicChanges changes = alter.getChanges();
    TopicSettingsRules.checkChanges(topic.overrides(), changes);
    alter.setId(Uuids.toBytes(topic.id())).clearResized();
    if (changes.hasPartitions()) {
      prepareGrowth(topic, alter);
    }
    int replicas = changes.getReplicas();
    if (changes.hasReplicas() && topic.replicaCounts().anyMatch(count -> count != replicas)) {
      alter.setResized(planResize(topic, replicas));
    }
  }

  /** Requires all target brokers to be up, because a partition cannot finish without them. */
  private SetTargets planResize(TopicEntry topic, int replicas) {
    MetadataState state = group.state();
    List<Integer> brokers = eligibleBrokers(state);
    List<Integer> up = brokers.stream().filter(liveness::isReachable).toList();
    if (up.size() < replicas) {
      throw new RejectedException(
          ErrorCode.NOT_ENOUGH_BROKERS,
          "replicas %d need as many running brokers, but the cluster has %d in service and %d"
              + " running; add or start brokers first",
          replicas,
          brokers.size(),
          up.size());
    }
    Placement.Load load = Placement.Load.of(state);
    Map<RaftGroupId, List<Integer>> plan = new TreeMap<>();
    for (int p = 0; p < topic.partitions().size(); p++) {
      List<Integer> current = topic.existingPartition(p).voterBrokers();
      int leader = leaders.leader(topic.id(), p).broker();
      if (current.size() > replicas && (leader == 0 || !liveness.isReachable(leader))) {
        throw new RejectedException(
            ErrorCode.NOT_READY,
            "partition %d of %s has no leader, so it is unknown which replica has all"
                + " records; see `cluster status`",
            p,
            topic.name());
      }
      if (current.size() != replicas) {
        plan.put(
            new RaftGroupId(topic.id(), p), Placement.resize(current, leader, replicas, up, load));
      }
    }
    return MetadataCommands.resize(state, plan).getSetTargets();
  }

  private void prepareGrowth(TopicEntry topic, AlterTopic.Builder alter) {
    MetadataState state = group.state();
    int added = alter.getChanges().getPartitions() - topic.partitions().size();
    if (added > 0 && alter.getAddedCount() != added) {
      TopicSettings settings = topic.settings().toBuilder().setPartitions(added).build();
      alter.clearAdded().addAllAdded(assign(state, topic.id(), settings));
    }
  }

  private void prepareDelete(DeleteTopic.Builder delete) {
    TopicEntry topic = group.state().requireTopic(delete.getName());
    if (delete.getId().isEmpty()) {
      delete.setId(Uuids.toBytes(topic.id()));
    }
  }
}
