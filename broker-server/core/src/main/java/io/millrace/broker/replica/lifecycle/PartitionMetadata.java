package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Platform;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.replica.repair.GroupMetadata;
import io.millrace.broker.time.ClusterClock;
import org.jspecify.annotations.Nullable;

/** Connects the repair of a partition's replica to the metadata leader. */
record PartitionMetadata(RaftGroupId id, ClusterMetadata metadata, ClusterClock clock)
    implements GroupMetadata {

  private static final long COMMAND_MILLIS = 5000;

  @Override
  public @Nullable PartitionEntry assignment() {
    return metadata.state().raftGroup(id);
  }

  /** Decides on the local state first, so that a repair that must wait writes nothing. */
  @Override
  public FloorDecision lowerFloor(LowerFloor reports, LogEnd floor) {
    var request =
        reports.toBuilder()
            .setTopicId(id.topicBytes())
            .setPartition(id.partition())
            .setWallMillis(clock.wallMillis())
            .build();
    FloorDecision local = decideLocally(request);
    if (!(local instanceof FloorDecision.Lower expected)) {
      return local;
    }
    if (FloorDecision.endOf(expected.best()).reaches(floor)) {
      return new FloorDecision.Wait("no replica that has the missing entries can be copied yet");
    }
    int level = metadata.state().featureLevel();
    if (level < MetadataState.FLOOR_FEATURE_LEVEL) {
      // During an upgrade, older brokers cannot apply the command. An entry without effect proves
      // just as well that the local assignment is the leader's.
      MetadataResult barrier = commit(MetadataCommands.setFeatureLevel(level));
      boolean current =
          MetadataResults.isDone(barrier)
              && Platform.current().join(metadata.awaitIndex(barrier.getIndex(), COMMAND_MILLIS));
      return current ? decideLocally(request) : new FloorDecision.Wait("no metadata leader");
    }
    MetadataResult result = commit(MetadataCommand.newBuilder().setLowerFloor(request).build());
    return MetadataResults.isDone(result)
        ? new FloorDecision.Lower(result.getBestLog(), expected.mayLose())
        : new FloorDecision.Wait(result.getErrorText());
  }

  private FloorDecision decideLocally(LowerFloor request) {
    MetadataState state = metadata.state();
    return state.raftGroup(id) == null
        ? new FloorDecision.Wait("the metadata does not have the partition")
        : FloorDecision.decide(state, id, request);
  }

  private MetadataResult commit(MetadataCommand command) {
    return Platform.current().join(metadata.submit(command, COMMAND_MILLIS));
  }
}
