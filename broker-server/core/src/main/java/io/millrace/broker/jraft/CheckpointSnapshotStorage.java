package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.option.SnapshotCopierOptions;
import com.alipay.sofa.jraft.storage.SnapshotStorage;
import com.alipay.sofa.jraft.storage.SnapshotThrottle;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotCopier;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.google.protobuf.Message;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.GroupConfiguration;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * A JRaft snapshot storage that holds only an index, a term and a configuration, in memory.
 *
 * <p>At startup it describes the replica's checkpoint. Later snapshots exist only to make JRaft
 * truncate its log prefix (see {@link PrefixSnapshots}). They need not be durable, because a
 * checkpoint covering them is written first.
 *
 * <p>No snapshot data is ever transferred. InstallSnapshot only tells a follower that it is too far
 * behind and must resync. The file and lifecycle methods are therefore no-ops.
 *
 * <p>Threading: thread-safe.
 */
final class CheckpointSnapshotStorage implements SnapshotStorage {

  /** A placeholder required by JRaft. */
  public static final String URI = "millrace:checkpoint";

  private volatile @Nullable SnapshotMeta last;

  /** Creates the storage from the replica's checkpoint, which may be null. */
  public CheckpointSnapshotStorage(@Nullable Checkpoint checkpoint) {
    this.last = checkpoint == null ? null : metaOf(checkpoint);
  }

  /** Returns the index of the latest snapshot, or 0 if there is none. */
  public long lastIndex() {
    SnapshotMeta meta = last;
    return meta == null ? 0 : meta.getLastIncludedIndex();
  }

  @Override
  public boolean init(Void none) {
    return true;
  }

  @Override
  public void shutdown() {}

  /** Returns null only while the log is complete, in which case no follower needs a snapshot. */
  @Override
  public @Nullable SnapshotReader open() {
    SnapshotMeta meta = last;
    return meta == null ? null : new Reader(meta);
  }

  @Override
  public SnapshotWriter create() {
    return new Writer();
  }

  @Override
  public @Nullable SnapshotReader copyFrom(String uri, SnapshotCopierOptions options) {
    return null;
  }

  @Override
  public @Nullable SnapshotCopier startToCopyFrom(String uri, SnapshotCopierOptions options) {
    return null;
  }

  @Override
  public boolean setFilterBeforeCopyRemote() {
    return true;
  }

  @Override
  public void setSnapshotThrottle(SnapshotThrottle throttle) {}

  private static SnapshotMeta metaOf(Checkpoint checkpoint) {
    int count = checkpoint.getConfigurationsCount();
    return meta(
        checkpoint.getIndex(),
        checkpoint.getTerm(),
        count == 0 ? null : checkpoint.getConfigurations(count - 1).getConfiguration());
  }

  /** Builds snapshot metadata. {@code members} is the configuration at the index, or null. */
  public static SnapshotMeta meta(long index, long term, @Nullable GroupConfiguration members) {
    SnapshotMeta.Builder meta =
        SnapshotMeta.newBuilder().setLastIncludedIndex(index).setLastIncludedTerm(term);
    if (members != null) {
      meta.addAllPeers(members.getPeersList())
          .addAllOldPeers(members.getOldPeersList())
          .addAllLearners(members.getLearnersList())
          .addAllOldLearners(members.getOldLearnersList());
    }
    return meta.build();
  }

  private static final class Reader extends SnapshotReader {

    private final SnapshotMeta meta;

    Reader(SnapshotMeta meta) {
      this.meta = meta;
    }

    @Override
    public boolean init(Void none) {
      return true;
    }

    @Override
    public void shutdown() {}

    @Override
    public SnapshotMeta load() {
      return meta;
    }

    @Override
    public String generateURIForCopy() {
      return URI;
    }

    @Override
    public String getPath() {
      return "";
    }

    @Override
    public Set<String> listFiles() {
      return Set.of();
    }

    @Override
    public @Nullable Message getFileMeta(String fileName) {
      return null;
    }

    @Override
    public void close() {}
  }

  private final class Writer extends SnapshotWriter {

    @Override
    public boolean init(Void none) {
      return true;
    }

    @Override
    public void shutdown() {}

    @Override
    public boolean saveMeta(SnapshotMeta meta) {
      last = meta;
      return true;
    }

    @Override
    public boolean addFile(String fileName, Message fileMeta) {
      return false;
    }

    @Override
    public boolean removeFile(String fileName) {
      return false;
    }

    @Override
    public String getPath() {
      return "";
    }

    @Override
    public Set<String> listFiles() {
      return Set.of();
    }

    @Override
    public @Nullable Message getFileMeta(String fileName) {
      return null;
    }

    @Override
    public void close() {}

    @Override
    public void close(boolean keepDataOnError) {}
  }
}
