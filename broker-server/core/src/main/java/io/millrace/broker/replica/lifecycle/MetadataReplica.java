package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.FloorDecision;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.datadir.MirroredProperties;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.ReplicaStateMachine;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.broker.replica.repair.GroupMetadata;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This broker's replica of the metadata group. An initial voter has generation 0 (see {@code
 * ReplicaEntry}). A broker that joins later, or whose replica was replaced, receives a higher
 * generation when it registers and then copies the log from the leader. The generation is stored in
 * {@code raft/meta-replica}.
 *
 * <p>Durability: the replica is marked as joining before its old files are quarantined, and the new
 * generation is stored last. After a crash in between, the peers trigger the replacement again. The
 * term and vote are always kept.
 *
 * <p>Threading: thread-safe. Replacements run on the executor.
 */
public final class MetadataReplica implements GroupMetadata {

  private static final Logger LOG = LoggerFactory.getLogger(MetadataReplica.class);

  private static final String GENERATION_KEY = "idx";

  private static final long SEGMENT_BYTES = 16L << 20;

  private final DataDirectory directory;
  private final ReplicaManager replicas;
  private final MetadataRaftGroup metadataGroup;
  private final Executor executor;
  private final MirroredProperties file;
  private volatile int generation; // -1 until assigned. Written under this.
  private volatile boolean creationFailed;

  public MetadataReplica(
      DataDirectory directory,
      Disk disk,
      ReplicaManager replicas,
      MetadataRaftGroup metadataGroup,
      Executor executor)
      throws IOException {
    this.directory = directory;
    this.replicas = replicas;
    this.metadataGroup = metadataGroup;
    this.executor = executor;
    file = new MirroredProperties(disk, directory.raft().resolve(DataLayout.METADATA_MEMBERSHIP));
    generation =
        file.exists()
            ? Integer.parseInt(directory.read(file).get(GENERATION_KEY))
            : directory.joins() ? -1 : 0;
  }

  /** Returns whether this data directory has yet to be admitted to the cluster. */
  public boolean isJoining() {
    return generation < 0;
  }

  /**
   * Returns whether the given generation supersedes the local one, or one that could not be
   * created.
   */
  public boolean isReplacedBy(int laterGeneration) {
    return (generation >= 0 || creationFailed) && laterGeneration > generation;
  }

  /** Starts as an initial voter instead of joining; see {@link FirstStart}. Writes to the disk. */
  public synchronized void found(List<Integer> voters) {
    directory.found(voters);
    generation = 0;
    start();
  }

  /** Starts the replica if its generation has been assigned. */
  public synchronized void start() {
    if (generation >= 0) {
      replicas.start(spec(generation), this::resetStateMachine, this);
    }
  }

  private ReplicaSpec spec(int replicaGeneration) {
    String clusterId = directory.identity().clusterId();
    return new ReplicaSpec(
        RaftGroupId.METADATA_NAME,
        RaftGroupId.METADATA_NAME + "-" + clusterId,
        "metadata",
        DataLayout.metadataLog(directory.path()),
        new LogIdentity(clusterId, RaftGroupId.METADATA.topicId(), 0),
        new LogConfig(FsyncPolicy.ALWAYS, 0, SEGMENT_BYTES),
        new RaftMember(directory.identity().id(), replicaGeneration),
        directory.bootstrapVoters().stream().map(voter -> new RaftMember(voter, 0)).toList(),
        0);
  }

  /** Reuses one state machine across restarts, because many components listen to it. */
  private ReplicaStateMachine resetStateMachine(RaftGroup raft, PartitionLog log) {
    metadataGroup.replicaRestarts();
    metadataGroup.attach(raft);
    return metadataGroup;
  }

  @Override
  public @Nullable PartitionEntry assignment() {
    return metadataGroup.state().metadataGroup();
  }

  /** The metadata log always fsyncs, so all that it can lose was promised. */
  @Override
  public FloorDecision lowerFloor(LowerFloor request, LogEnd floor) {
    return new FloorDecision.Wait(
        "no metadata leader; if a majority is lost for good, run `partition recover --metadata`");
  }

  /** Adopts the generation that the metadata leader assigned at registration. */
  public void registered(int givenGeneration) {
    if (givenGeneration > 0) {
      executor.execute(() -> become(givenGeneration));
    }
  }

  private synchronized void become(int givenGeneration) {
    if (givenGeneration <= generation) {
      return;
    }
    ReplicaSpec next = spec(givenGeneration);
    try {
      if (generation >= 0) {
        LOG.warn("The local metadata replica was replaced; quarantining its files");
        replicas.stop(RaftGroupId.METADATA_NAME);
      }
      replicas.resetToJoining(next, this::resetStateMachine, this);
      file.write(Map.of(GENERATION_KEY, Integer.toString(givenGeneration)));
      generation = givenGeneration;
      start();
    } catch (IOException | RuntimeException e) {
      // The peers keep announcing the new generation, which triggers a retry.
      creationFailed = true;
      LOG.error("Failed to create the metadata replica", e);
    }
  }
}
