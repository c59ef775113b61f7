package io.millrace.broker.replica;

import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.raft.checkpoint.Checkpointer;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.ReplicaFiles;
import java.io.IOException;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts a {@link Replica}: it restores the state machine from its checkpoint, and then starts the
 * {@link RaftNode}. Starting blocks on disk I/O.
 */
public final class ReplicaWiring {

  private static final Logger LOG = LoggerFactory.getLogger(Replica.class);

  private final StateMachineFactory factory;
  private final Replica replica;
  private final ReplicaStateMachine stateMachine;

  /**
   * Restores the state machine and joins the Raft group. Takes ownership of the log, and closes it
   * if the start fails.
   *
   * @param onFailure called at most once, on any thread, with the reason the replica must stop
   * @throws CorruptLogException if the entries after the checkpoint are unreadable
   */
  public static Replica start(
      RaftContext context,
      ReplicaSpec spec,
      ReplicaFiles files,
      StateMachineFactory factory,
      Consumer<String> onFailure)
      throws IOException {
    try {
      var wiring = new ReplicaWiring(context, spec, files, factory, onFailure);
      wiring.startNode(context, files);
      return wiring.replica;
    } catch (IOException | RuntimeException e) {
      close(spec, files.log(), factory);
      throw e;
    }
  }

  private ReplicaWiring(
      RaftContext context,
      ReplicaSpec spec,
      ReplicaFiles files,
      StateMachineFactory factory,
      Consumer<String> onFailure) {
    this.factory = factory;
    PartitionLog log = files.log();
    var failure = new ReplicaFailure(spec, context.hardState(), why -> failed(why, onFailure));
    this.replica = new Replica(context, spec, files, failure, () -> close(spec, log, factory));
    this.stateMachine = factory.create(replica, log);
  }

  private void startNode(RaftContext context, ReplicaFiles files) throws IOException {
    var checkpointer =
        new Checkpointer(
            files,
            context.settings(),
            context.diskSpace(),
            stateMachine::checkpoint,
            context.scheduler()::nowMillis,
            context.diskLane(),
            replica::storageFailed);
    var truncator = new PrefixTruncator(files, checkpointer, context.diskLane());
    replica.retention = new ReplicaRetention(replica, truncator, stateMachine, context.disk());
    replica.applier = new ReplicaApplier(replica, stateMachine, factory, checkpointer);
    Checkpoint checkpoint = files.checkpoint();
    if (checkpoint != null) {
      replica.applier.restore(checkpoint);
    }
    var parts =
        new RaftNode.Parts(
            replica.members(),
            replica.electionPolicy(),
            replica.elections(),
            replica.failure(),
            checkpointer,
            replica::leader,
            stateMachine.isReadOnFollowers());
    replica.node.start(parts, replica.applier);
    LOG.info(
        "{}: replica {} started at entry {}, {}",
        replica.name(),
        replica.spec().self(),
        files.log().lastIndex(),
        files.log().recovery().summary());
  }

  private void failed(String reason, Consumer<String> owner) {
    stateMachine.failed(reason);
    factory.leaderStopped();
    owner.accept(reason);
  }

  private static void close(ReplicaSpec spec, PartitionLog log, StateMachineFactory factory) {
    try {
      log.close();
    } catch (IOException e) {
      LOG.warn("{}: failed to close the log: {}", spec.displayName(), e.getMessage());
    }
    factory.stopped();
  }
}
