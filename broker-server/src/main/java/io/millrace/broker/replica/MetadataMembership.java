package io.millrace.broker.replica;

import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.datadir.MirroredProperties;
import io.millrace.broker.io.Disk;
import io.millrace.broker.raft.ReplicaSpec;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Which replica of the metadata group this broker is. A founder is idx 0 from the start. A broker
 * that joins a cluster is told its idx when it registers, and then begins as one that is filled
 * from the leader; so is one that was given up and comes back.
 *
 * <pre>
 * raft/meta-replica            idx, of a replica that joined; and meta-replica.copy
 * raft/meta/                   its log and checkpoints
 * raft/meta/aside-&lt;n&gt;/   among others, of a replica that was given up; never read again
 * </pre>
 *
 * <p>Threads: {@link #start} once; {@link #registered} from any, the work runs on the executor, one
 * at a time.
 *
 * <p>Durability: the note that the replica must be filled is on disk before anything of an earlier
 * one is moved, then comes its idx, and then it starts. Killed in between, the earlier one is
 * filled and told again that it was given up. The directory stays, and so does the vote: what this
 * broker has voted for counts, whatever its replica is called.
 */
public final class MetadataMembership {

  private static final Logger LOG = LoggerFactory.getLogger(MetadataMembership.class);

  private static final String IDX = "idx";

  private final DataDirectory directory;
  private final ReplicaManager replicas;
  private final MetadataGroup group;
  private final Executor executor;
  private final MirroredProperties file;
  private volatile int idx; // written under this; 0 = founder, -1 = not known yet

  public MetadataMembership(
      DataDirectory directory,
      Disk disk,
      ReplicaManager replicas,
      MetadataGroup group,
      Executor executor)
      throws IOException {
    this.directory = directory;
    this.replicas = replicas;
    this.group = group;
    this.executor = executor;
    file = new MirroredProperties(disk, directory.raft().resolve(DataLayout.METADATA_MEMBERSHIP));
    idx =
        file.exists()
            ? Integer.parseInt(directory.read(file).get(IDX))
            : directory.joins() ? -1 : 0;
  }

  /** True until this directory has its place in the cluster: it may take that of a lost one. */
  public boolean isJoining() {
    return idx < 0;
  }

  /** True if the group has a later replica for this broker than the one that it has. */
  public boolean isReplacedBy(int laterIdx) {
    return idx >= 0 && laterIdx > idx;
  }

  /** Starts the replica, if it is known which one it is. */
  public synchronized void start() {
    if (idx >= 0) {
      replicas.start(spec(idx), new MetadataReplica(group));
    }
  }

  private ReplicaSpec spec(int ofIdx) {
    return MetadataReplica.spec(directory.identity(), directory, ofIdx);
  }

  /** The metadata group says which replica of it this broker shall have. */
  public void registered(int givenIdx) {
    if (givenIdx > 0) {
      executor.execute(() -> become(givenIdx));
    }
  }

  private synchronized void become(int givenIdx) {
    if (givenIdx <= idx) {
      return;
    }
    ReplicaSpec next = spec(givenIdx);
    try {
      if (idx >= 0) {
        LOG.warn(
            "this broker's replica of the metadata group was given up; another one is made, and the"
                + " old files are set aside");
        replicas.stop(MetadataGroup.NAME).join();
      }
      replicas.resetToJoining(next, new MetadataReplica(group));
      file.write(Map.of(IDX, Integer.toString(givenIdx)));
      idx = givenIdx;
      start();
    } catch (IOException | RuntimeException e) {
      // The others go on to say that there is a later one, so it is tried again.
      LOG.error("the replica of the metadata group cannot be made", e);
    }
  }
}
