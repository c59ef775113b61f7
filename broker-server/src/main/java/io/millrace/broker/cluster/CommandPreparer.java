package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.AlterTopic;
import io.millrace.broker.cluster.message.AssignedReplica;
import io.millrace.broker.cluster.message.CreateTopic;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.MetadataTransitions;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import io.millrace.broker.cluster.metadata.TopicSettingsRules.Refusal;
import io.millrace.broker.cluster.metadata.Uuids;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.IntPredicate;

/**
 * What the leader of the metadata group does to a command before it proposes it: fills in what only
 * a leader can choose (settings that depend on the brokers, placement, the id of a topic to delete)
 * and refuses what cannot succeed.
 *
 * <p>Owns: the placements of proposals in flight, so that topics created at the same time do not
 * all go to the same brokers.
 *
 * <p>Threads: any.
 */
final class CommandPreparer {

  private final MetadataGroup group;
  private final int self;
  private final IntPredicate reachable;
  private volatile IntPredicate seemsDown = broker -> false;
  private final Map<UUID, List<List<Integer>>> inFlight = new HashMap<>();

  CommandPreparer(MetadataGroup group, int localBrokerId, IntPredicate reachable) {
    this.group = group;
    self = localBrokerId;
    this.reachable = reachable;
  }

  /** See {@link CommandSubmitter#giveUpOn}: such brokers get replicas when there are no others. */
  void placeElsewhereThan(IntPredicate broker) {
    seemsDown = broker;
  }

  /** A command to propose, or a refusal; exactly one is not null. */
  record Prepared(MetadataCommand command, MetadataResult refusal) {
    static Prepared propose(MetadataCommand command) {
      return new Prepared(command, null);
    }

    static Prepared refuse(ErrorCode code, String text) {
      return new Prepared(null, MetadataResults.error(code, text));
    }

    static Prepared refuse(Refusal refusal) {
      return refuse(refusal.code(), refusal.text());
    }
  }

  Prepared prepare(MetadataCommand command) {
    return switch (command.getCommandCase()) {
      case CREATE_TOPIC -> prepareCreate(command);
      case DELETE_TOPIC -> prepareDelete(command);
      case ALTER_TOPIC -> prepareAlter(command.getAlterTopic());
      case REGISTER_BROKER -> prepareRegister(command);
      case REPLICAS_STARTED,
          REPLICAS_REMOVED,
          REPLICAS_LOST,
          ALLOCATE_PRODUCER_IDS,
          SET_FEATURE_LEVEL,
          SET_TARGETS,
          CLAIM_CHANGES,
          REPLICAS_LEFT,
          SET_DRAINING,
          LOSS_ACCEPTED ->
          Prepared.propose(command);
      case FORGET_BROKER -> prepareForget(command);
      case UPDATE_GROUP, REMOVE_GROUP ->
          Prepared.refuse(ErrorCode.REJECTED, "groups are changed by their coordinator alone");
      case COMMAND_NOT_SET ->
          // From a newer broker. It must not reach the log, where it would stop the replicas.
          Prepared.refuse(
              ErrorCode.UNSUPPORTED_VERSION,
              "the leader of the metadata group does not know this command: upgrade all brokers,"
                  + " then raise the feature level");
    };
  }

  /** The same broker cannot live in two directories: the one that is up keeps its place. */
  private Prepared prepareRegister(MetadataCommand command) {
    RegisterBroker register = command.getRegisterBroker();
    BrokerEntry known = group.state().broker(register.getId());
    boolean anew =
        known != null
            && Uuids.isUuid(register.getIncarnation())
            && !known.incarnation().equals(Uuids.of(register.getIncarnation()));
    if (anew && register.getJoins() && (known.id() == self || reachable.test(known.id()))) {
      // It may have ended a moment ago.
      return Prepared.refuse(
          ErrorCode.NOT_READY,
          "broker "
              + known.id()
              + " is up with data directory "
              + known.incarnation()
              + ", so another directory cannot take its place: stop it, or use another broker id");
    }
    return Prepared.propose(command);
  }

  /** The target has given its vote away before the group has. */
  private Prepared prepareForget(MetadataCommand command) {
    int broker = command.getForgetBroker().getBroker();
    return group.memberBrokers().contains(broker)
        ? Prepared.refuse(
            ErrorCode.REJECTED,
            "broker " + broker + " still votes in the metadata group; see `broker decommission`")
        : Prepared.propose(command);
  }

  /** The proposal of a prepared command is decided, or given up. */
  void ended(MetadataCommand command) {
    if (command.hasCreateTopic() && Uuids.isUuid(command.getCreateTopic().getId())) {
      synchronized (inFlight) {
        inFlight.remove(Uuids.of(command.getCreateTopic().getId()));
      }
    }
  }

  private Prepared prepareCreate(MetadataCommand command) {
    CreateTopic create = command.getCreateTopic();
    if (!Uuids.isUuid(create.getId())) {
      return Prepared.refuse(ErrorCode.REJECTED, "a new topic needs an id of 16 bytes");
    }
    Optional<Refusal> fault =
        TopicSettingsRules.checkName(create.getName())
            .or(() -> TopicSettingsRules.checkSettings(create.getSettings()));
    if (fault.isPresent()) {
      return Prepared.refuse(fault.get());
    }
    MetadataState state = group.state();
    TopicEntry existing = state.topic(create.getName());
    // Without contact to a majority the state may be old; then the log decides.
    if (existing != null && !existing.id().equals(Uuids.of(create.getId())) && group.isFresh()) {
      return Prepared.refuse(ErrorCode.TOPIC_EXISTS, MetadataTransitions.existsText(existing));
    }
    List<Integer> missing =
        group.memberBrokers().stream().filter(id -> state.broker(id) == null).toList();
    if (create.getSettings().getReplicas() == 0 && !missing.isEmpty()) {
      // Of the brokers that are here so far the default would be too low, for the topic's life.
      return Prepared.refuse(
          ErrorCode.NOT_READY,
          "a topic gets as many replicas as there are brokers, up to "
              + TopicSettingsRules.DEFAULT_REPLICAS
              + ", and broker "
              + missing
              + " has not registered yet: start it, or say how many replicas");
    }
    List<BrokerEntry> staying = state.brokers().stream().filter(b -> !b.draining()).toList();
    int registered = staying.size();
    TopicSettings settings = TopicSettingsRules.withDefaults(create.getSettings(), registered);
    List<Integer> up =
        staying.stream()
            .map(BrokerEntry::id)
            .filter(id -> id == self || reachable.test(id))
            .toList();
    fault = TopicSettingsRules.checkBrokers(settings.getReplicas(), registered, up.size());
    if (fault.isPresent()) {
      boolean comes = !missing.isEmpty() && settings.getReplicas() <= registered + missing.size();
      return comes
          ? Prepared.refuse(
              ErrorCode.NOT_READY,
              fault.get().text() + "; broker " + missing + " has not registered yet")
          : Prepared.refuse(fault.get());
    }
    CreateTopic.Builder placed = create.toBuilder().setSettings(settings).clearAssignments();
    // The connections of one that is cut off stay open for seconds.
    List<Integer> answering = up.stream().filter(id -> id == self || !seemsDown.test(id)).toList();
    List<Integer> targets = answering.size() < settings.getReplicas() ? up : answering;
    List<Integer> down =
        staying.stream().map(BrokerEntry::id).filter(broker -> !up.contains(broker)).toList();
    for (List<Integer> brokers : place(state, Uuids.of(create.getId()), settings, targets, down)) {
      PartitionAssignment.Builder assignment = PartitionAssignment.newBuilder();
      for (int broker : brokers) {
        assignment.addReplicas(
            AssignedReplica.newBuilder()
                .setBroker(broker)
                .setIncarnation(Uuids.toBytes(state.broker(broker).incarnation())));
      }
      placed.addAssignments(assignment);
    }
    return Prepared.propose(MetadataCommand.newBuilder().setCreateTopic(placed).build());
  }

  private List<List<Integer>> place(
      MetadataState state,
      UUID id,
      TopicSettings settings,
      List<Integer> brokers,
      List<Integer> down) {
    Placement.Load load = Placement.Load.of(state.topics());
    synchronized (inFlight) {
      inFlight.forEach(
          (topic, placements) -> {
            if (!topic.equals(id) && state.topic(topic) == null) {
              placements.forEach(load::add);
            }
          });
      List<List<Integer>> placements =
          Placement.place(settings.getPartitions(), settings.getReplicas(), brokers, down, load);
      inFlight.put(id, placements);
      return placements;
    }
  }

  private Prepared prepareAlter(AlterTopic alter) {
    TopicEntry topic = group.state().topic(alter.getName());
    if (topic == null) {
      return group.isFresh()
          ? Prepared.refuse(
              ErrorCode.UNKNOWN_TOPIC, MetadataTransitions.unknownText(alter.getName()))
          : Prepared.refuse(
              ErrorCode.NOT_READY, "this broker may not know topic " + alter.getName() + " yet");
    }
    if (!alter.getId().isEmpty() && !alter.getId().equals(Uuids.toBytes(topic.id()))) {
      return Prepared.refuse(
          ErrorCode.UNKNOWN_TOPIC,
          "the topic " + alter.getName() + " that is meant is deleted; another one has its name");
    }
    TopicChanges changes = TopicSettingsRules.completeChanges(topic.settings(), alter.getChanges());
    Optional<Refusal> fault = TopicSettingsRules.checkChanges(topic.settings(), changes);
    return fault.isPresent()
        ? Prepared.refuse(fault.get())
        : Prepared.propose(
            MetadataCommand.newBuilder()
                .setAlterTopic(
                    alter.toBuilder().setId(Uuids.toBytes(topic.id())).setChanges(changes))
                .build());
  }

  private Prepared prepareDelete(MetadataCommand command) {
    String name = command.getDeleteTopic().getName();
    TopicEntry topic = group.state().topic(name);
    if (topic == null) {
      return group.isFresh()
          ? Prepared.refuse(ErrorCode.UNKNOWN_TOPIC, MetadataTransitions.unknownText(name))
          : Prepared.propose(command);
    }
    if (!command.getDeleteTopic().getId().isEmpty()) {
      return Prepared.propose(command);
    }
    return Prepared.propose(
        MetadataCommand.newBuilder()
            .setDeleteTopic(command.getDeleteTopic().toBuilder().setId(Uuids.toBytes(topic.id())))
            .build());
  }
}
