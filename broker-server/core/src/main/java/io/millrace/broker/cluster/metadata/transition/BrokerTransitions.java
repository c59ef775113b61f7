package io.millrace.broker.cluster.metadata.transition;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.message.ForgetBroker;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.message.SetDemoted;
import io.millrace.broker.cluster.message.SetDraining;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.ClientAddresses;
import io.millrace.broker.cluster.metadata.state.DeletedTopic;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.MetadataState.Draft;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry.Role;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.TreeSet;
import java.util.UUID;

/** Applies the commands that register, drain and remove brokers. */
final class BrokerTransitions {

  /** Sorts voters before learners before leaving replicas. */
  static final Comparator<ReplicaEntry> BY_ROLE =
      Comparator.comparing(ReplicaEntry::isLeaving).thenComparing(ReplicaEntry::role);

  private BrokerTransitions() {}

  /** Registers a broker and returns the generation of its metadata replica. */
  static int register(MetadataState state, Draft draft, RegisterBroker command) {
    int id = command.getId();
    if (id < 1 || !Uuids.isUuid(command.getIncarnation())) {
      throw new RejectedException(
          "broker id %d must be at least 1, with an incarnation of 16 bytes", id);
    }
    UUID incarnation = Uuids.of(command.getIncarnation());
    BrokerEntry previous = state.broker(id);
    BrokerEntry replaced =
        previous == null || previous.incarnation().equals(incarnation) ? null : previous;
    if (replaced != null && !command.getJoins()) {
      throw new RejectedException(
          ErrorCode.INCARNATION_MISMATCH,
          "broker %d is registered with data directory %s, not %s; restore that directory,"
              + " or format an empty one with `broker format --join`",
          id,
          replaced.incarnation(),
          incarnation);
    }
    for (BrokerEntry other : state.brokers()) {
      if (other.id() != id && other.incarnation().equals(incarnation)) {
        throw new RejectedException(
            ErrorCode.INCARNATION_MISMATCH,
            "data directory %s belongs to broker %d; broker %d cannot use a copied directory",
            incarnation,
            other.id(),
            id);
      }
    }
    BrokerEntry broker =
        new BrokerEntry(
            id,
            incarnation,
            command.getHost(),
            command.getPort(),
            command.getVersion(),
            command.getMaxFeatureLevel(),
            previous != null && previous.draining(),
            previous != null && previous.demoted(),
            ClientAddresses.parse(
                command.getKafkaAddress(),
                command.getForwardedAddress(),
                command.getKafkaForwardedAddress()),
            command.getRack(),
            command.getMaxPartitions());
    requireFeatureLevel(broker, state.featureLevel(), ErrorCode.UNSUPPORTED_VERSION);
    if (replaced != null) {
      for (RaftGroupId raftGroup : state.raftGroupIds()) {
        draft.putRaftGroup(
            raftGroup, replaceReplicas(state.existingRaftGroup(raftGroup), replaced, broker));
      }
      removeFromTombstones(state, draft, replaced);
    }
    draft.brokers.put(id, broker);
    if (draft.metadataGroup == null) {
      if (command.getBootstrapVotersCount() == 0) {
        return 0;
      }
      draft.metadataGroup = initialMetadataGroup(state, command.getBootstrapVotersList());
    }
    draft.metadataGroup = addMetadataReplica(draft.metadataGroup, broker, command.getJoins());
    return requireNonNull(draft.metadataGroup.onBroker(id)).generation();
  }

  static void requireFeatureLevel(BrokerEntry broker, int level, ErrorCode errorCode) {
    if (broker.maxFeatureLevel() < level) {
      throw new RejectedException(
          errorCode,
          "broker %d (version %s) supports feature level %d, but %d is required; upgrade it",
          broker.id(),
          broker.version(),
          broker.maxFeatureLevel(),
          level);
    }
  }

  private static void removeFromTombstones(MetadataState state, Draft draft, BrokerEntry broker) {
    for (DeletedTopic topic : state.deleted()) {
      draft.removeDeleted(topic.id(), r -> r.replica().isOn(broker.id(), broker.incarnation()));
    }
  }

  /** Gives each replica in a lost data directory a successor with a new generation. */
  private static PartitionEntry replaceReplicas(
      PartitionEntry raftGroup, BrokerEntry lost, BrokerEntry broker) {
    List<ReplicaEntry> replicas = new ArrayList<>();
    List<ReplicaEntry> leaving = new ArrayList<>();
    int lastGeneration = raftGroup.lastGeneration();
    for (ReplicaEntry replica : raftGroup.replicas()) {
      if (replica.isLeaving()) {
        leaving.add(replica);
      } else if (replica.isOn(lost.id(), lost.incarnation())) {
        replicas.add(
            new ReplicaEntry(
                broker.id(), broker.incarnation(), ++lastGeneration, false, replica.role()));
        leaving.add(replica.withRole(Role.LEAVING));
      } else {
        replicas.add(replica);
      }
    }
    replicas.addAll(leaving);
    return raftGroup
        .withReplicas(replicas, lastGeneration)
        .withoutRemoved(r -> r.isOn(lost.id(), lost.incarnation()));
  }

  private static PartitionEntry initialMetadataGroup(MetadataState state, List<Integer> voters) {
    List<ReplicaEntry> replicas = new ArrayList<>();
    for (int voter : new TreeSet<>(voters)) {
      BrokerEntry broker = state.broker(voter);
      UUID incarnation = broker == null ? ReplicaEntry.NO_DIRECTORY : broker.incarnation();
      replicas.add(new ReplicaEntry(voter, incarnation, 0, true));
    }
    return new PartitionEntry(replicas);
  }

  /** Every broker has a metadata replica. Brokers that join later start as learners. */
  private static PartitionEntry addMetadataReplica(
      PartitionEntry raftGroup, BrokerEntry broker, boolean joins) {
    ReplicaEntry own = raftGroup.onBroker(broker.id());
    List<ReplicaEntry> replicas = new ArrayList<>(raftGroup.replicas());
    Role role = Role.LEARNER;
    if (own != null && own.incarnation().equals(ReplicaEntry.NO_DIRECTORY)) {
      // An initial voter registers for the first time.
      if (!joins) {
        return raftGroup.with(
            new ReplicaEntry(
                own.broker(), broker.incarnation(), own.generation(), true, own.role()));
      }
      // The original directory was lost before it registered, but it may have voted.
      replicas.remove(own);
      replicas.add(own.withRole(Role.LEAVING));
      role = Role.VOTER;
    } else if (own != null && own.isOn(broker.id(), broker.incarnation()) && !own.isLeaving()) {
      return raftGroup;
    }
    int generation = raftGroup.lastGeneration() + 1;
    replicas.add(0, new ReplicaEntry(broker.id(), broker.incarnation(), generation, false, role));
    replicas.sort(BY_ROLE);
    return raftGroup.withReplicas(replicas, generation);
  }

  static void setDraining(MetadataState state, Draft draft, SetDraining command) {
    BrokerEntry broker = requireBroker(state, command.getBroker());
    if (command.getDraining()) {
      requireEnoughBrokersWithout(state, broker.id());
    }
    draft.brokers.put(broker.id(), broker.draining(command.getDraining()));
  }

  static void setDemoted(MetadataState state, Draft draft, SetDemoted command) {
    BrokerEntry broker = requireBroker(state, command.getBroker());
    draft.brokers.put(broker.id(), broker.demoted(command.getDemoted()));
    if (command.getDemoted()
        && draft.brokers.values().stream().allMatch(each -> each.demoted() || each.draining())) {
      throw new RejectedException(
          "no other broker could take the leaders of broker %d: it is alone, or all others are"
              + " demoted or being decommissioned; see `cluster status`",
          broker.id());
    }
  }

  private static BrokerEntry requireBroker(MetadataState state, int id) {
    BrokerEntry broker = state.broker(id);
    if (broker == null) {
      throw new RejectedException(
          "there is no broker %d in this cluster; see `cluster status`", id);
    }
    return broker;
  }

  private static void requireEnoughBrokersWithout(MetadataState state, int id) {
    long remaining = state.brokers().stream().filter(b -> b.id() != id && !b.draining()).count();
    for (TopicEntry topic : state.topics()) {
      int replicas = topic.replicaCounts().max().orElseThrow();
      if (replicas > remaining) {
        throw new RejectedException(
            ErrorCode.NOT_ENOUGH_BROKERS,
            "topic %s has %d replicas, but only %d brokers would remain; add a broker first, or"
                + " lower the topic's replicas",
            topic.name(),
            replicas,
            remaining);
      }
    }
    if (remaining == 0) {
      throw new RejectedException(
          ErrorCode.NOT_ENOUGH_BROKERS, "broker %d is the last one in this cluster", id);
    }
  }

  static void forget(MetadataState state, Draft draft, ForgetBroker command) {
    int id = command.getBroker();
    BrokerEntry broker = state.broker(id);
    if (broker == null) {
      return;
    }
    if (!broker.draining()) {
      throw new RejectedException(
          "broker %d is still in service; run `broker decommission %d` first", id, id);
    }
    for (RaftGroupId groupId : state.raftGroupIds()) {
      PartitionEntry raftGroup = state.existingRaftGroup(groupId);
      List<ReplicaEntry> replicas = new ArrayList<>(raftGroup.replicas());
      // Only the broker's metadata learner may be left at this point.
      if (replicas.stream().anyMatch(r -> r.broker() == id && r.role() != Role.LEARNER)) {
        throw new RejectedException("broker %d still has replicas; see `broker decommission`", id);
      }
      replicas.replaceAll(r -> r.broker() == id ? r.withRole(Role.LEAVING) : r);
      draft.putRaftGroup(
          groupId, raftGroup.withReplicas(replicas).withoutRemoved(r -> r.broker() == id));
    }
    draft.brokers.remove(id);
    removeFromTombstones(state, draft, broker);
  }
}
