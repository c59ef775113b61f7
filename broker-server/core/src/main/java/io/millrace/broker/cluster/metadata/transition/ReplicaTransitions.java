package io.millrace.broker.cluster.metadata.transition;

import io.millrace.broker.cluster.message.LogReport;
import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.message.ReplicaReport;
import io.millrace.broker.cluster.metadata.state.AcceptedLoss;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.MetadataState.Draft;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Applies a broker's reports about its replicas. Unknown and already reported replicas are ignored,
 * so reports are idempotent.
 */
final class ReplicaTransitions {

  private ReplicaTransitions() {}

  static void started(MetadataState state, Draft draft, ReplicaReport report) {
    updateEach(state, draft, report, (partition, replica) -> partition.with(replica.asStarted()));
  }

  static void lost(MetadataState state, Draft draft, ReplicaReport report) {
    updateEach(state, draft, report, ReplicaTransitions::withSuccessor);
  }

  /** Changes the partition of each reported replica that is in a registered data directory. */
  private static void updateEach(
      MetadataState state,
      Draft draft,
      ReplicaReport report,
      BiFunction<PartitionEntry, ReplicaEntry, PartitionEntry> change) {
    for (ReplicaId id : validate(state, report)) {
      PartitionEntry partition = partitionOf(draft, id);
      if (partition != null) {
        ReplicaEntry replica = partition.replica(report.getBroker(), id.generation());
        if (replica != null && state.isRegistered(replica)) {
          draft.putRaftGroup(id.raftGroup(), change.apply(partition, replica));
        }
      }
    }
  }

  /** Replaces a lost replica with a new one on the same broker. */
  private static PartitionEntry withSuccessor(PartitionEntry partition, ReplicaEntry lost) {
    if (lost.isLeaving() || !lost.started()) {
      return partition;
    }
    int generation = partition.lastGeneration() + 1;
    List<ReplicaEntry> replicas = new ArrayList<>(partition.replicas());
    replicas.set(
        replicas.indexOf(lost),
        new ReplicaEntry(lost.broker(), lost.incarnation(), generation, false, lost.role()));
    replicas.add(lost.asLost());
    return partition.withReplicas(replicas, generation);
  }

  static void removed(MetadataState state, Draft draft, ReplicaReport report) {
    for (ReplicaId id : validate(state, report)) {
      Predicate<ReplicaEntry> gone =
          r -> r.broker() == report.getBroker() && r.generation() == id.generation();
      draft.removeDeleted(
          id.topicId(), r -> r.partition() == id.partition() && gone.test(r.replica()));
      PartitionEntry partition = partitionOf(draft, id);
      if (partition != null) {
        draft.putRaftGroup(id.raftGroup(), partition.withoutRemoved(gone));
      }
    }
  }

  private static List<ReplicaId> validate(MetadataState state, ReplicaReport report) {
    if (!state.isRegistered(report.getBroker(), report.getIncarnation())) {
      throw new RejectedException(
          ErrorCode.INCARNATION_MISMATCH,
          "broker %d reported replicas of a data directory that is not registered",
          report.getBroker());
    }
    return report.getReplicasList().stream()
        .filter(key -> Uuids.isUuid(key.getTopicId()))
        .map(ReplicaId::of)
        .toList();
  }

  private static @Nullable PartitionEntry partitionOf(Draft draft, ReplicaId id) {
    TopicEntry topic = draft.topic(id.topicId());
    return topic == null ? null : topic.partition(id.partition());
  }

  /** Returns the log whose end is the new floor. The replicas of a group share one loss notice. */
  static LogReport lowerFloor(MetadataState state, Draft draft, LowerFloor command) {
    RaftGroupId id = state.requireRaftGroup(command.getTopicId(), command.getPartition());
    FloorDecision decision = FloorDecision.decide(state, id, command);
    if (decision instanceof FloorDecision.Wait wait) {
      throw new RejectedException("%s", wait.reason());
    }
    var lower = (FloorDecision.Lower) decision;
    String group = id.raftGroupName();
    if (lower.mayLose()
        && draft.losses.stream()
            .noneMatch(old -> old.group().equals(group) && old.text().endsWith(lower.notice()))) {
      Instant time = Instant.ofEpochSecond(command.getWallMillis() / 1000);
      draft.losses.add(new AcceptedLoss(draft.index, group, time + ": " + lower.notice()));
    }
    return lower.best();
  }
}
