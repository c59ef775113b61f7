package io.millrace.journal;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.ForwardingFile;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** An open segment file whose appends can be copied to the {@link Journal}. Thread-safe. */
final class JournaledSegment extends ForwardingFile {

  private static final Logger LOG = LoggerFactory.getLogger(JournaledSegment.class);

  /**
   * A file fsyncs this many appends by itself, unless it gets a record first. Every election
   * appends an entry, so even an idle partition would otherwise depend on the journal.
   */
  static final int IDLE_APPENDS = 8;

  private final Journal journal;
  private final Disk disk;
  private final Path path;
  private final byte[] name;
  private final String replica;

  /** Without it, a flush would write half of the ring in one fsync if one partition is busy. */
  private final WriteBack writeBack;

  private final AtomicInteger idleAppendsLeft = new AtomicInteger(IDLE_APPENDS);

  private volatile boolean hasUnsyncedCopies;

  /** The end of the last append that was copied, or 0 once the journal has begun to free it. */
  private final AtomicLong newestCopyEnd = new AtomicLong();

  /** The position of the first copy since the last fsync. */
  private volatile long unsyncedFrom;

  /**
   * The first failed fsync. The kernel reports it only once, perhaps to a flush of the journal. The
   * log must learn of it too, or it would take its next fsync for a success.
   */
  private volatile @Nullable IOException syncFailure;

  JournaledSegment(Journal journal, Disk disk, DiskFile file, Path path) {
    super(file);
    this.journal = journal;
    this.disk = disk;
    this.path = path;
    this.replica = Journal.replicaOf(path);
    this.name = journal.nameOf(path).getBytes(UTF_8);
    this.writeBack = new WriteBack(journal.lane(), this::syncCopiedBytes);
  }

  Path path() {
    return path;
  }

  String replica() {
    return replica;
  }

  boolean hasFailed() {
    return syncFailure != null;
  }

  @Override
  public @Nullable CompletableFuture<Boolean> copyToJournal(long position, int length)
      throws IOException {
    if (length > Journal.MAX_APPEND_BYTES || hasFailed() || !journal.prepare()) {
      return null;
    }
    byte[] bytes = new byte[length];
    if (!file.readFully(ByteBuffer.wrap(bytes), position) || file.hasBadBlocks()) {
      return null;
    }
    var append = new Append(name, position, bytes);
    if (idleAppendsLeft.get() > 0 && append.nextOffset() == 0) {
      idleAppendsLeft.decrementAndGet();
      return null;
    }
    idleAppendsLeft.set(0);
    if (!hasUnsyncedCopies) {
      unsyncedFrom = position;
    }
    hasUnsyncedCopies = true;
    newestCopyEnd.set(append.end());
    writeBack.add(length);
    return journal.add(this, append);
  }

  @Override
  public boolean hasCopyInJournal() {
    return newestCopyEnd.get() != 0;
  }

  @Override
  public void write(ByteBuffer source, long position) throws IOException {
    journal.beforeChange(path, position);
    file.write(source, position);
  }

  @Override
  public void truncate(long size) throws IOException {
    journal.beforeChange(path, size);
    file.truncate(size);
  }

  @Override
  public synchronized void sync() throws IOException {
    if (hasFailed()) {
      throw new IOException(
          "an earlier fsync failed: " + requireNonNull(syncFailure).getMessage(), syncFailure);
    }
    hasUnsyncedCopies = false;
    writeBack.reset();
    try {
      file.sync();
    } catch (IOException e) {
      syncFailure = e;
      throw e;
    }
  }

  /**
   * Fsyncs the copied bytes, and then the log's recovery point in the index file. Once the copies
   * up to a position are freed, only that point shows that the bytes were durable.
   */
  void syncBeforeFreeing(long end) {
    newestCopyEnd.compareAndSet(end, 0);
    syncCopiedBytes();
    Path index = requireNonNull(SegmentName.parse(path)).index(requireNonNull(path.getParent()));
    try (DiskFile indexFile = disk.open(index, false)) {
      indexFile.sync();
    } catch (NoSuchFileException e) {
      LOG.debug("{} was deleted while the journal had copies of it", path);
    } catch (IOException e) {
      // The records are durable, and the hard state gets the recovery point within a second.
      LOG.warn("Failed to fsync the recovery point in {}: {}", index, e.toString());
    }
  }

  /** On return, the copied bytes are durable in this file too, or else it {@link #hasFailed}. */
  private synchronized void syncCopiedBytes() {
    if (!hasUnsyncedCopies || hasFailed()) {
      return;
    }
    long from = unsyncedFrom;
    try {
      sync();
    } catch (IOException e) {
      LOG.warn("Failed to fsync {}; the journal will write it again: {}", path, e.toString());
      rewrite(from);
    }
  }

  /**
   * Writes the unsynced bytes again, which makes their pages dirty again. Some may have no copy, or
   * a corrupt one. If the process dies before the log has heard of the failed fsync, the next
   * process finds them in the page cache, and its fsync would otherwise skip them.
   */
  private void rewrite(long from) {
    ByteBuffer chunk = ByteBuffer.allocate(Journal.MAX_APPEND_BYTES);
    try {
      long end = file.size();
      for (long at = from; at < end && file.read(chunk.clear(), at) > 0; at += chunk.limit()) {
        file.write(chunk.flip(), at);
      }
    } catch (IOException e) {
      requireNonNull(syncFailure).addSuppressed(e);
    }
  }

  /** Does not fsync, because an event loop may close the file after a fetch. */
  @Override
  public void close() throws IOException {
    if (hasUnsyncedCopies) { // Only a failed log or a deleted segment leaves any.
      syncFailure = new ClosedChannelException();
    }
    file.close();
  }
}
