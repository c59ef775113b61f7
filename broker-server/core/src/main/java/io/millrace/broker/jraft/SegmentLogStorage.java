package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.entity.EnumOutter.EntryType;
import com.alipay.sofa.jraft.entity.LogEntry;
import com.alipay.sofa.jraft.option.LogStorageOptions;
import com.alipay.sofa.jraft.storage.LogStorage;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.SharedSync;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.jraft.DeferredAppends;
import io.millrace.pools.RaftPools;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements JRaft's log storage on the partition log. Each record batch is one Raft entry, so data
 * is written only once.
 *
 * <p>Threading: the group's JRaft log thread is the only writer. Reads may run concurrently on any
 * thread.
 *
 * <p>Durability: {@link #appendEntries} returns once the topic's fsync policy is satisfied. JRaft
 * then counts this replica towards the commit quorum. With the journal module, the method may
 * return earlier, and {@link DeferredAppends} holds JRaft back instead.
 *
 * <p>Exceptions go to the failure callback, and JRaft sees a failed result. Throwing into JRaft
 * would leave pending proposals without a response.
 */
final class SegmentLogStorage implements LogStorage {

  private static final Logger LOG = LoggerFactory.getLogger(SegmentLogStorage.class);

  private final String name;
  private final PartitionLog log;
  private final @Nullable Checkpoint checkpoint;
  private final ConfigurationHistory configurations;
  private final Runnable onWritten;
  private final Consumer<Exception> onFailure;

  /** The first index in JRaft's view. Only reads already in flight can request earlier entries. */
  private volatile long raftFirstIndex;

  private volatile Runnable onPrefixTruncated = () -> {};

  /**
   * Creates the storage. The configurations in {@code files} must be loaded, because JRaft hangs on
   * shutdown if a storage fails to initialize.
   *
   * @param onWritten called on the log thread after each append and truncation
   * @param onFailure called on any thread when a read or write fails
   */
  public SegmentLogStorage(ReplicaFiles files, Runnable onWritten, Consumer<Exception> onFailure) {
    this.name = files.name();
    this.log = files.log();
    this.checkpoint = files.checkpoint();
    this.configurations = files.configurations();
    this.onWritten = onWritten;
    this.onFailure = onFailure;
    this.raftFirstIndex = log.firstIndex();
  }

  /** Sets a listener that runs on the log thread when {@link #raftFirstIndex()} advances. */
  public void onPrefixTruncated(Runnable listener) {
    onPrefixTruncated = listener;
  }

  public long raftFirstIndex() {
    return raftFirstIndex;
  }

  @Override
  public boolean init(LogStorageOptions options) {
    for (ConfigurationAt at : configurations.upTo(Long.MAX_VALUE)) {
      options.getConfigurationManager().add(Configurations.toJRaft(at));
    }
    return true;
  }

  @Override
  public void shutdown() {
    // Reads can still arrive. Replica closes the log after the node has stopped.
  }

  @Override
  public long getFirstLogIndex() {
    return log.firstIndex();
  }

  @Override
  public long getLastLogIndex() {
    return log.lastIndex();
  }

  /** Also finds entries that are awaiting deletion, because the caller's bounds may be stale. */
  @Override
  public @Nullable LogEntry getEntry(long index) {
    // Read this before the term: a configuration is evicted only after its entry is deleted.
    ConfigurationAt configuration = configurations.at(index);
    long term = getTerm(index);
    return term == 0 ? null : new StoredEntry(this, index, term, configuration);
  }

  @Override
  @SuppressWarnings("deprecation") // Still abstract in LogStorage.
  public long getTerm(long index) {
    long term = log.termAt(index);
    if (term == 0) {
      term = log.prefix().termOfDropped(index);
    }
    if (term == 0 && checkpoint != null && checkpoint.getIndex() == index) {
      // The entry has been deleted, but the checkpoint records its term.
      term = checkpoint.getTerm();
    }
    return term;
  }

  /** Returns the batch of a data entry, or null if the log is closed or a failure was reported. */
  @Nullable ByteBuffer readData(long index) {
    try {
      ByteBuffer batch = log.read(index);
      if (batch == null) {
        batch = log.prefix().readDropped(index);
      }
      if (batch == null && !log.isClosed()) {
        // The replicator cannot recover from this. A restart reloads the log bounds.
        onFailure.accept(new IOException("entry " + index + " was deleted while being read"));
      }
      return batch;
    } catch (IOException | RuntimeException e) {
      onFailure.accept(e);
      return null;
    }
  }

  @Override
  public boolean appendEntry(LogEntry entry) {
    return appendEntries(List.of(entry)) == 1;
  }

  @Override
  public int appendEntries(List<LogEntry> entries) {
    List<BatchEntry> batches = new ArrayList<>(entries.size());
    for (LogEntry entry : entries) {
      batches.add(
          new BatchEntry(entry.getId().getIndex(), entry.getId().getTerm(), batchOf(entry)));
    }
    // Record configurations first, so that any checkpoint covering these entries includes them.
    for (LogEntry entry : entries) {
      if (entry.getType() == EntryType.ENTRY_TYPE_CONFIGURATION) {
        addConfiguration(Configurations.at(entry));
      }
    }
    try {
      if (log.write(batches)) {
        sync();
      }
    } catch (IOException | RuntimeException e) {
      onFailure.accept(e);
      return 0;
    }
    onWritten.run();
    return entries.size();
  }

  /**
   * A change of members is fsynced under every policy. The old members delete their logs after it,
   * so a group that lost the change in a power loss would wait for their votes forever.
   */
  private void addConfiguration(ConfigurationAt added) {
    ConfigurationAt previous = configurations.newest();
    if (previous != null && !previous.getConfiguration().equals(added.getConfiguration())) {
      log.requireFsyncUpTo(added.getIndex());
    }
    configurations.add(added);
  }

  /** Fsyncs the log, or has JRaft wait for an fsync that it shares with other logs. */
  private void sync() throws IOException {
    SharedSync shared = DeferredAppends.isPossible() ? log.startSharedSync() : null;
    if (shared == null) {
      RaftPools.beforeBlocking();
      log.sync();
    } else {
      DeferredAppends.defer(shared.ready(), () -> finish(shared));
    }
  }

  private boolean finish(SharedSync shared) {
    try {
      shared.finish(RaftPools::beforeBlocking);
      return true;
    } catch (IOException | RuntimeException e) {
      onFailure.accept(e);
      return false;
    }
  }

  private static ByteBuffer batchOf(LogEntry entry) {
    return switch (entry.getType()) {
      // Replicators read this buffer concurrently, so its position must not change.
      case ENTRY_TYPE_DATA -> entry.getData().duplicate();
      case ENTRY_TYPE_CONFIGURATION -> Configurations.toBatch(entry);
      default ->
          throw new IllegalStateException(
              "entry " + entry.getId() + " has type " + entry.getType());
    };
  }

  /** Only records JRaft's new first index. {@code PrefixTruncator} deletes the files. */
  @Override
  public boolean truncatePrefix(long firstIndexKept) {
    raftFirstIndex = Math.max(raftFirstIndex, firstIndexKept);
    onPrefixTruncated.run();
    return true;
  }

  @Override
  public boolean truncateSuffix(long lastIndexKept) {
    try {
      LOG.info("{}: truncating the log from index {} to {}", name, log.lastIndex(), lastIndexKept);
      Probe.mark(Mark.TRUNCATION);
      log.truncateSuffix(lastIndexKept);
      configurations.truncateSuffix(lastIndexKept);
    } catch (IOException | RuntimeException e) {
      onFailure.accept(e);
      return false;
    }
    onWritten.run();
    return true;
  }

  /**
   * Always fails. JRaft resets a log only when it contradicts a snapshot. Here that indicates
   * corruption, which must not be resolved by deleting data.
   */
  @Override
  public boolean reset(long nextLogIndex) {
    onFailure.accept(
        new IllegalStateException(
            "JRaft's request to reset the log to index " + nextLogIndex + " was rejected"));
    return false;
  }
}
