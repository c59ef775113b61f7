package io.millrace.broker.raft;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.jraft.RaftPools;
import java.io.IOException;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a checkpoint of a replica's state machine after a configured number of bytes or interval.
 *
 * <p>Threading: runs on the group's state machine thread, between batches of applied entries. That
 * thread also sends the acks, so it only captures a periodic checkpoint, and another one writes it.
 *
 * <p>Durability: the log is fsynced up to the checkpoint index first, under every fsync policy. A
 * checkpoint beyond the end of the log therefore always indicates corruption.
 */
final class Checkpointer {

  private static final Logger LOG = LoggerFactory.getLogger(Checkpointer.class);

  private final ReplicaFiles files;
  private final PartitionLog log;
  private final RaftSettings settings;
  private final DiskSpace diskSpace;
  private final Supplier<ByteString> image;
  private final LongSupplier clockMillis;
  private final Executor background;
  private final Consumer<Exception> onFailure;

  /** Held while a checkpoint is queued or being written. */
  private final Semaphore writing = new Semaphore(1);

  private volatile long writtenIndex;
  private long lastMillis;
  private long bytesSince;
  private volatile boolean stopped;

  Checkpointer(
      ReplicaFiles files,
      RaftSettings settings,
      DiskSpace diskSpace,
      Supplier<ByteString> image,
      LongSupplier clockMillis,
      Executor background,
      Consumer<Exception> onFailure) {
    this.files = files;
    this.log = files.log();
    this.settings = settings;
    this.diskSpace = diskSpace;
    this.image = image;
    this.clockMillis = clockMillis;
    this.background = background;
    this.onFailure = onFailure;
    this.writtenIndex = files.checkpoint() == null ? 0 : files.checkpoint().getIndex();
    this.lastMillis = clockMillis.getAsLong();
  }

  /** Records applied entries and starts a checkpoint if one is due. Does not block. */
  void applied(long index, long term, long bytes) {
    bytesSince += bytes;
    boolean due =
        bytesSince >= settings.checkpointBytes()
            || clockMillis.getAsLong() - lastMillis >= settings.checkpointMillis();
    if (due && hasFreeSpace() && writing.availablePermits() > 0) {
      captureAndWrite(index, term, background);
    }
  }

  /**
   * Ensures that a checkpoint covers {@code index}, which must already be applied.
   *
   * @return false if no such checkpoint can be written now
   */
  boolean ensureCheckpointAt(long index, long appliedIndex, long appliedTerm) {
    if (writtenIndex < index) {
      // Write even on a full disk: the checkpoint allows segments to be deleted.
      writeNow(appliedIndex, appliedTerm);
    }
    return !stopped && writtenIndex >= index;
  }

  /** Writes a checkpoint before it is due, unless the disk is full. Blocks. */
  void writeEarly(long index, long term) {
    if (hasFreeSpace()) {
      writeNow(index, term);
    }
  }

  /** Disables further checkpoints. */
  void stop() {
    stopped = true;
  }

  boolean isStopped() {
    return stopped;
  }

  /** Finishes a background write, and adds a final checkpoint to shorten the next replay. */
  void shutdown(long index, long term) {
    if (!hasFreeSpace()) {
      stop();
    }
    writeNow(index, term);
  }

  /** The last free space is kept for retention. The next start then replays more of the log. */
  private boolean hasFreeSpace() {
    return diskSpace.level() != DiskSpace.Level.CRITICAL;
  }

  private void writeNow(long index, long term) {
    RaftPools.beforeBlocking();
    captureAndWrite(index, term, Runnable::run);
  }

  private void captureAndWrite(long index, long term, Executor writer) {
    Checkpoint checkpoint = capture(index, term);
    Platform.current().acquireUninterruptibly(writing); // Waits for the previous write.
    if (checkpoint == null || stopped) {
      writing.release();
    } else {
      lastMillis = clockMillis.getAsLong();
      bytesSince = 0;
      writer.execute(() -> write(checkpoint));
    }
  }

  /** Returns null if no checkpoint can be taken at this index. */
  private @Nullable Checkpoint capture(long index, long term) {
    // A majority can commit an entry before the local log has written it. In that case, wait for
    // the next batch of entries.
    if (stopped || index <= writtenIndex || log.lastIndex() < index || log.termAt(index) != term) {
      return null;
    }
    try {
      return Checkpoint.newBuilder()
          .setIndex(index)
          .setTerm(term)
          .addAllConfigurations(files.configurations().upTo(index))
          .setState(image.get())
          .build();
    } catch (RuntimeException e) {
      fail(e);
      return null;
    }
  }

  private void write(Checkpoint checkpoint) {
    PendingIo.Operation operation = log.pendingIo().begin();
    try (operation) {
      log.sync();
      files.checkpoints().write(checkpoint);
      writtenIndex = checkpoint.getIndex();
      LOG.debug("{}: wrote checkpoint at index {}", files.name(), writtenIndex);
    } catch (IOException | RuntimeException e) {
      fail(e);
    } finally {
      writing.release();
    }
  }

  private void fail(Exception cause) {
    stop();
    onFailure.accept(cause);
  }
}
