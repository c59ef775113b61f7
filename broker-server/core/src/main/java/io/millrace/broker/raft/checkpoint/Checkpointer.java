package io.millrace.broker.raft.checkpoint;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Platform;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.PendingIo;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.pools.RaftPools;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.LongSupplier;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a checkpoint of a replica's state machine after 64 MiB of log, and at an interval.
 *
 * <p>Threading: runs on the group's state machine thread, between batches of applied entries. That
 * thread also sends the acks, so it only captures a checkpoint, and the {@link DiskLane} writes it.
 * A replica has at most two there: a periodic one, and one for retention.
 *
 * <p>Durability: the log is fsynced up to the checkpoint index first, under every fsync policy. A
 * checkpoint beyond the end of the log therefore always indicates corruption. A {@link WriteBack}
 * keeps that fsync short if appends do not fsync.
 */
public final class Checkpointer {

  private static final Logger LOG = LoggerFactory.getLogger(Checkpointer.class);

  /** Bounds the replay at startup. */
  private static final long CHECKPOINT_BYTES = 64 << 20;

  /** A checkpoint in the lane. It is {@code done} when it is written, has failed or is obsolete. */
  private record Write(DiskLane.Job job, CompletableFuture<Void> done) {}

  private final ReplicaFiles files;
  private final PartitionLog log;
  private final RaftSettings settings;
  private final DiskSpace diskSpace;
  private final Supplier<ByteString> image;
  private final LongSupplier clockMillis;
  private final DiskLane lane;
  private final WriteBack writeBack;
  private final Consumer<Exception> onFailure;

  /** Held while a checkpoint is being written. */
  private final Semaphore writing = new Semaphore(1);

  /** Shifts the intervals at random, so that the replicas of a topic are not all due together. */
  private final long phaseMillis;

  private final List<Write> unfinished = new CopyOnWriteArrayList<>();
  private volatile long writtenIndex;
  private long lastInterval;
  private long bytesSince;
  private volatile boolean stopped;

  public Checkpointer(
      ReplicaFiles files,
      RaftSettings settings,
      DiskSpace diskSpace,
      Supplier<ByteString> image,
      LongSupplier clockMillis,
      DiskLane lane,
      Consumer<Exception> onFailure) {
    this.files = files;
    this.log = files.log();
    this.settings = settings;
    this.diskSpace = diskSpace;
    this.image = image;
    this.clockMillis = clockMillis;
    this.lane = lane;
    this.writeBack = new WriteBack(lane, this::syncLog);
    this.onFailure = onFailure;
    this.writtenIndex = files.checkpoint() == null ? 0 : files.checkpoint().getIndex();
    this.phaseMillis = Platform.current().random().nextLong(settings.checkpointMillis());
    this.lastInterval = currentInterval();
  }

  /** Records applied entries and starts a checkpoint if one is due. Does not block. */
  public void applied(long index, long term, long bytes) {
    if (log.config().fsync() != FsyncPolicy.ALWAYS) {
      writeBack.add(bytes);
    }
    bytesSince += bytes;
    boolean due = bytesSince >= CHECKPOINT_BYTES || currentInterval() > lastInterval;
    if (due && hasFreeSpace()) {
      if (unfinished.isEmpty()) {
        submit(index, term, this::hasFreeSpace);
      } else {
        expedite(); // An earlier one is still waiting, which lengthens the next replay.
      }
    }
  }

  private void syncLog() {
    try {
      log.sync();
    } catch (IOException e) {
      fail(e);
    }
  }

  private long currentInterval() {
    return Math.floorDiv(clockMillis.getAsLong() + phaseMillis, settings.checkpointMillis());
  }

  /**
   * Starts a checkpoint unless one covers {@code index}, which must already be applied. It does so
   * even on a full disk, because the checkpoint allows segments to be deleted. Does not block.
   *
   * @return completes with false if no such checkpoint can be written now
   */
  public CompletableFuture<Boolean> ensureCheckpointAt(
      long index, long appliedIndex, long appliedTerm) {
    Write write = writtenIndex < index ? submit(appliedIndex, appliedTerm, () -> true) : null;
    return write == null
        ? CompletableFuture.completedFuture(covers(index))
        : write.done().thenApply(ignored -> covers(index));
  }

  private boolean covers(long index) {
    return !stopped && writtenIndex >= index;
  }

  /** Starts the checkpoints that are waiting in the lane. Any thread may call this. */
  public void expedite() {
    unfinished.forEach(write -> write.job().expedite());
  }

  /** Writes a checkpoint before it is due, unless the disk is full. Blocks. */
  public void writeEarly(long index, long term) {
    Checkpoint checkpoint = hasFreeSpace() ? capture(index, term) : null;
    if (checkpoint != null) {
      RaftPools.beforeBlocking();
      write(checkpoint);
    }
  }

  /** Disables further checkpoints. */
  public void stop() {
    stopped = true;
  }

  public boolean isStopped() {
    return stopped;
  }

  /**
   * Writes a final checkpoint to shorten the next replay. Nothing is written after this returns.
   */
  public void shutdown(long index, long term) {
    writeBack.reset();
    writeEarly(index, term);
    RaftPools.beforeBlocking();
    for (Write write : unfinished) {
      if (write.job().dequeue()) {
        write.done().complete(null);
      } else {
        Platform.current().join(write.done());
      }
    }
  }

  /** The last free space is kept for retention. The next start then replays more of the log. */
  private boolean hasFreeSpace() {
    return diskSpace.level() != DiskSpace.Level.CRITICAL;
  }

  /** Captures a checkpoint, which is written if the condition holds when its turn comes. */
  private @Nullable Write submit(long index, long term, BooleanSupplier condition) {
    Checkpoint checkpoint = capture(index, term);
    if (checkpoint == null) {
      return null;
    }
    var done = new CompletableFuture<Void>();
    DiskLane.Job job =
        lane.submit(
            () -> {
              try {
                if (condition.getAsBoolean()) {
                  write(checkpoint);
                }
              } finally {
                done.complete(null);
              }
            });
    var write = new Write(job, done);
    unfinished.add(write);
    var unused = done.thenRun(() -> unfinished.remove(write));
    return write;
  }

  /** Returns null if no checkpoint can be taken at this index. */
  private @Nullable Checkpoint capture(long index, long term) {
    // A majority can commit an entry before the local log has written it. In that case, wait for
    // the next batch of entries.
    if (stopped || index <= writtenIndex || log.lastIndex() < index || log.termAt(index) != term) {
      return null;
    }
    lastInterval = currentInterval();
    bytesSince = 0;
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
    Platform.current().acquireUninterruptibly(writing);
    PendingIo.Operation operation = log.pendingIo().begin();
    try (operation) {
      if (stopped || checkpoint.getIndex() <= writtenIndex) {
        return; // Checkpoints were disabled meanwhile, or a newer one has overtaken this one.
      }
      if (log.recoveryPoint().index() < checkpoint.getIndex()) {
        log.sync();
      }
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
