package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.replica.repair.GroupMetadata;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.LocalReplicas;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Platform;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionExtension;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.TopicSettings;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Connects the repair of a partition's replica to the metadata leader. */
record PartitionMetadata(RaftGroupId id, ClusterMetadata metadata) implements GroupMetadata {

  private static final long COMMAND_MILLIS = 5000;

  @Override
  public @Nullable PartitionEntry assignment() {
    return metadata.state().raftGroup(id);
  }

  /** Decides on the local state first, so that a repair that must wait writes nothing. */
  @Override
  public FloorDecision lowerFloor(LowerFloor reports, LogEnd floor) {
    var request = reports.toBuilder().setTopicId(id.topicBytes()).setPartition(id.partition()).build();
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
