package io.millrace.broker.raft;

import com.google.protobuf.ByteString;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import java.io.IOException;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a checkpoint of a replica's state machine after a configured number of bytes or interval.
 *
 * <p>Threading: runs on the group's state machine thread, between batches of applied entries.
 *
 * <p>Durability: the log is fsynced up to the checkpoint index first, under every fsync policy. A
 * checkpoint beyond the end of the log therefore always indicates corruption.
 */
final class Checkpointer {

  private static final Logger LOG = LoggerFactory.getLogger(Checkpointer.class);

  private final String name;
  private final PartitionLog log;
  private final CheckpointStore store;
  private final ConfigurationHistory configurations;
  private final RaftSettings settings;
  private final DiskSpace diskSpace;
  private final Supplier<ByteString> image;
  private final LongSupplier clockMillis;
  private final Consumer<Exception> onFailure;
  private long lastIndex;
  private long lastMillis;
  private long bytesSince;
  private boolean stopped;

  Checkpointer(
      String name,
      PartitionLog log,
      CheckpointStore store,
      ConfigurationHistory configurations,
      RaftSettings settings,
      long restoredIndex,
      DiskSpace diskSpace,
      Supplier<ByteString> image,
      LongSupplier clockMillis,
      Consumer<Exception> onFailure) {
    this.name = name;
    this.log = log;
    this.store = store;
    this.configurations = configurations;
    this.settings = settings;
    this.diskSpace = diskSpace;
    this.image = image;
    this.clockMillis = clockMillis;
    this.onFailure = onFailure;
    this.lastIndex = restoredIndex;
    this.lastMillis = clockMillis.getAsLong();
  }

  /** Records applied entries and writes a checkpoint if one is due. */
  void applied(long index, long term, long bytes) {
    bytesSince += bytes;
    if (bytesSince >= settings.checkpointBytes()
        || clockMillis.getAsLong() - lastMillis >= settings.checkpointMillis()) {
      write(index, term);
    }
  }

  /**
   * Ensures that a checkpoint covers {@code index}, which must already be applied.
   *
   * @return false if no such checkpoint can be written now
   */
  boolean ensureCheckpointAt(long index, long appliedIndex, long appliedTerm) {
    if (store.newestIndex() < index) {
      // Write even on a full disk: the checkpoint allows segments to be deleted.
      writeNow(appliedIndex, appliedTerm);
    }
    return !stopped && store.newestIndex() >= index;
  }

  /** Disables further checkpoints. */
  void stop() {
    stopped = true;
  }

  /** Writes a final checkpoint to shorten the replay at the next start. */
  void shutdown(long index, long term) {
    write(index, term);
  }

  private void write(long index, long term) {
    if (diskSpace.level() == DiskSpace.Level.CRITICAL) {
      return; // Keep the remaining space for retention. The next start replays more of the log.
    }
    writeNow(index, term);
  }

  private void writeNow(long index, long term) {
    // A majority can commit an entry before the local log has written it. In that case, wait for
    // the next batch of entries.
    if (stopped || index <= lastIndex || log.lastIndex() < index || log.termAt(index) != term) {
      return;
    }
    PendingIo.Operation wait = log.pendingIo().begin();
    try {
      log.sync();
      store.write(
          Checkpoint.newBuilder()
              .setIndex(index)
              .setTerm(term)
              .addAllConfigurations(configurations.upTo(index))
              .setState(image.get())
              .build());
      lastIndex = index;
      lastMillis = clockMillis.getAsLong();
      bytesSince = 0;
      LOG.debug("{}: wrote checkpoint at index {}", name, index);
    } catch (IOException | RuntimeException e) {
      stopped = true;
      onFailure.accept(e);
    } finally {
      wait.close();
    }
  }
}
