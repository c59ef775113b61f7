package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.option.RpcOptions;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.jraft.JRaftRuntime;
import java.lang.reflect.Method;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class NodeOptionsFactoryTest {

  /** Options that each replica sets itself. */
  private static final Set<String> PER_REPLICA =
      Set.of("ServiceFactory", "Fsm", "InitialConf", "LogUri", "RaftMetaUri", "SnapshotUri");

  private static final Set<String> NODE_OPTIONS =
      Set.of(
          "AppendEntriesExecutors",
          "ApplyTaskMode",
          "CatchupMargin",
          "CliRpcThreadPoolSize",
          "DecayPriorityGap",
          "DisableCli",
          "ElectionPriority",
          "ElectionTimeoutMs",
          "EnableBoltReconnect",
          "EnableMetrics",
          "EnableRpcChecksum",
          "FilterBeforeCopyRemote",
          "LeaderLeaseTimeRatio",
          "MetricRegistry",
          "RaftOptions",
          "RaftRpcThreadPoolSize",
          "RpcConnectTimeoutMs",
          "RpcDefaultTimeout",
          "RpcInstallSnapshotTimeout",
          "RpcProcessorThreadPoolSize",
          "SharedElectionTimer",
          "SharedSnapshotTimer",
          "SharedStepDownTimer",
          "SharedTimerPool",
          "SharedVoteTimer",
          "SnapshotIntervalSecs",
          "SnapshotLogIndexMargin",
          "SnapshotTempUri",
          "SnapshotThrottle",
          "TimerPoolSize");

  private static final Set<String> RAFT_OPTIONS =
      Set.of(
          "ApplyBatch",
          "DisruptorBufferSize",
          "DisruptorPublishEventWaitTimeoutSecs",
          "ElectionHeartbeatFactor",
          "EnableLogEntryChecksum",
          "FileCheckHole",
          "MaxAppendBufferSize",
          "MaxBodySize",
          "MaxByteCountPerRpc",
          "MaxElectionDelayMs",
          "MaxEntriesSize",
          "MaxLogsInMemoryBytes",
          "MaxReadIndexLag",
          "MaxReplicatorInflightMsgs",
          "OpenStatistics",
          "ReadOnlyOptions",
          "ReplicatorPipeline",
          "StartupOldStorage",
          "StepDownWhenVoteTimedout",
          "Sync",
          "SyncMeta");

  @Test
  void setsEveryJRaftOption() {
    Set<String> node = new TreeSet<>(setters(NodeOptions.class));
    node.addAll(setters(RpcOptions.class));
    node.removeAll(PER_REPLICA);
    assertThat(node).containsExactlyInAnyOrderElementsOf(NODE_OPTIONS);
    assertThat(setters(RaftOptions.class)).containsExactlyInAnyOrderElementsOf(RAFT_OPTIONS);
  }

  @Test
  void derivesTimersFromElectionTimeout() {
    JRaftRuntime.ensureStarted();
    RaftNodeOptions options = new RaftNodeOptions(null);
    NodeOptionsFactory.apply(options, new RaftSettings(2000, 1, 1, 0, 1));
    assertThat(options.getElectionTimeoutMs()).isEqualTo(2000);
    assertThat(options.getRaftOptions().getElectionHeartbeatFactor()).isEqualTo(4);
    assertThat(options.getLeaderLeaseTimeoutMs()).isEqualTo(1600);
    assertThat(options.isDisableCli()).isTrue();
    assertThat(options.getRaftOptions().isSyncMeta()).isTrue();
  }

  /** JRaft's default is five minutes, during which the follower receives only heartbeats. */
  @Test
  void retriesALostInstallSnapshotAsSoonAsOtherRequests() {
    JRaftRuntime.ensureStarted();
    RaftNodeOptions options = new RaftNodeOptions(null);
    NodeOptionsFactory.apply(options, new RaftSettings(2000, 1, 1, 0, 1));
    assertThat(options.getRpcInstallSnapshotTimeout()).isEqualTo(options.getRpcDefaultTimeout());
  }

  private static Set<String> setters(Class<?> type) {
    Set<String> names = new TreeSet<>();
    Stream.of(type.getDeclaredMethods())
        .map(Method::getName)
        .filter(name -> name.startsWith("set"))
        .forEach(name -> names.add(name.substring(3)));
    return names;
  }
}
