package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.ReplicaKey;
import io.millrace.broker.cluster.message.ReplicasAccepted;
import io.millrace.broker.cluster.message.ReplicasLost;
import io.millrace.broker.cluster.message.ReplicasRemoved;
import io.millrace.broker.cluster.message.ReplicasStarted;
import io.millrace.broker.cluster.metadata.MetadataState.Step;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** What a broker's reports about its replicas do to a {@link MetadataState}. */
final class ReplicaTransitions {

  private ReplicaTransitions() {}

  /** What a report changes in the partition of a replica; null = nothing. */
  private interface Change {
    PartitionEntry of(PartitionEntry partition, ReplicaEntry replica);
  }

  static Step started(MetadataState state, long index, ReplicasStarted command) {
    return reported(
        state,
        index,
        command.getBroker(),
        command.getIncarnation(),
        command.getReplicasList(),
        (partition, replica) -> replica.started() ? null : partition.with(replica.asStarted()));
  }

  /**
   * In the place of each one comes a new one that is to be filled: the same as for a broker that
   * lost all of its directory.
   */
  static Step lost(MetadataState state, long index, ReplicasLost command) {
    return reported(
        state,
        index,
        command.getBroker(),
        command.getIncarnation(),
        command.getReplicasList(),
        (partition, replica) ->
            replica.isLeaving() || !replica.started() ? null : succeeded(partition, replica));
  }

  private static Step reported(
      MetadataState state,
      long index,
      int broker,
      ByteString incarnation,
      List<ReplicaKey> replicas,
      Change change) {
    String fault = faultOf(state, broker, incarnation);
    if (fault != null) {
      return MetadataTransitions.refused(state, index, ErrorCode.INCARNATION_MISMATCH, fault);
    }
    ReplicasAccepted.Builder accepted = ReplicasAccepted.newBuilder();
    Map<UUID, TopicEntry> changed = new HashMap<>();
    for (ReplicaKey key : replicas) {
      TopicEntry topic = topicOf(state, changed, key);
      PartitionEntry partition = topic == null ? null : topic.partition(key.getPartition());
      ReplicaEntry replica = partition == null ? null : partition.replica(broker, key.getIdx());
      if (replica == null || !replica.isOn(broker, Uuids.of(incarnation))) {
        accepted.addUnknown(key); // Perhaps replaced already.
        continue;
      }
      PartitionEntry after = change.of(partition, replica);
      if (after == null) {
        accepted.addUnchanged(key);
      } else {
        accepted.addChanged(key);
        changed.put(topic.id(), topic.with(key.getPartition(), after));
      }
    }
    return new Step(
        state.changed(index, draft -> changed.values().forEach(draft::putTopic)),
        MetadataResult.newBuilder().setIndex(index).setReplicas(accepted).build());
  }

  private static TopicEntry topicOf(
      MetadataState state, Map<UUID, TopicEntry> changed, ReplicaKey key) {
    if (!Uuids.isUuid(key.getTopicId())) {
      return null;
    }
    UUID id = Uuids.of(key.getTopicId());
    TopicEntry topic = changed.get(id);
    return topic != null ? topic : state.topic(id);
  }

  static Step removed(MetadataState state, long index, ReplicasRemoved command) {
    String fault = faultOf(state, command.getBroker(), command.getIncarnation());
    if (fault != null) {
      return MetadataTransitions.refused(state, index, ErrorCode.INCARNATION_MISMATCH, fault);
    }
    int broker = command.getBroker();
    ReplicasAccepted.Builder accepted = ReplicasAccepted.newBuilder();
    Map<UUID, List<DeletedTopic.Remaining>> left = new HashMap<>();
    Map<UUID, TopicEntry> changed = new HashMap<>();
    for (ReplicaKey key : command.getReplicasList()) {
      DeletedTopic topic =
          Uuids.isUuid(key.getTopicId()) ? state.deleted(Uuids.of(key.getTopicId())) : null;
      boolean found =
          topic != null
              && left.computeIfAbsent(topic.id(), id -> new ArrayList<>(topic.remaining()))
                  .removeIf(
                      r ->
                          r.partition() == key.getPartition()
                              && r.replica().broker() == broker
                              && r.replica().idx() == key.getIdx());
      if (found || removedOfTopic(state, changed, broker, key)) {
        accepted.addChanged(key);
      } else {
        accepted.addUnknown(key);
      }
    }
    return new Step(
        state.changed(
            index,
            draft -> {
              changed.values().forEach(draft::putTopic);
              left.forEach(
                  (id, remaining) -> {
                    DeletedTopic topic = draft.deleted.remove(id);
                    if (!remaining.isEmpty()) {
                      draft.deleted.put(id, new DeletedTopic(id, topic.name(), remaining));
                    }
                  });
            }),
        MetadataResult.newBuilder().setIndex(index).setReplicas(accepted).build());
  }

  /** The replica was taken out of a partition that lives on. */
  private static boolean removedOfTopic(
      MetadataState state, Map<UUID, TopicEntry> changed, int broker, ReplicaKey key) {
    TopicEntry topic = topicOf(state, changed, key);
    PartitionEntry partition = topic == null ? null : topic.partition(key.getPartition());
    if (partition == null) {
      return false;
    }
    List<ReplicaEntry> removed = new ArrayList<>(partition.removed());
    if (!removed.removeIf(r -> r.broker() == broker && r.idx() == key.getIdx())) {
      return false;
    }
    changed.put(topic.id(), topic.with(key.getPartition(), partition.withRemoved(removed)));
    return true;
  }

  private static PartitionEntry succeeded(PartitionEntry partition, ReplicaEntry lost) {
    int idx = partition.lastIdx() + 1;
    List<ReplicaEntry> replicas = new ArrayList<>(partition.replicas());
    replicas.set(
        replicas.indexOf(lost),
        new ReplicaEntry(lost.broker(), lost.incarnation(), idx, false, lost.role()));
    replicas.add(lost.asLost());
    return partition.withReplicas(replicas).withLastIdx(idx);
  }

  private static String faultOf(MetadataState state, int broker, ByteString incarnation) {
    BrokerEntry known = state.broker(broker);
    if (known == null) {
      return "broker " + broker + " is not registered, so it cannot report replicas";
    }
    if (!Uuids.isUuid(incarnation) || !known.incarnation().equals(Uuids.of(incarnation))) {
      return "broker "
          + broker
          + " reports replicas for another data directory than the registered "
          + known.incarnation();
    }
    return null;
  }
}
