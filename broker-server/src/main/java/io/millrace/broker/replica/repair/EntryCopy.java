package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.ReplicaFetchRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Copies entries of another replica to the end of a log, in parts, each verified before it is
 * appended; then the newest checkpoint of that replica.
 *
 * <p>Threads: one refill's. Durability: what was appended is synced every {@link #SYNC_BYTES} and
 * by the caller at the end; a checkpoint is on disk, behind the entries that it speaks of.
 *
 * <p>Errors: {@link SourceChangedException} if the source is not what it was; what was copied by
 * then is right.
 */
final class EntryCopy {

  static final int PART_BYTES = 1 << 20;

  /** Copied bytes between two syncs, so that the last one is not long. */
  private static final int SYNC_BYTES = 64 << 20;

  private static final long NOT_WRITTEN_PAUSE_MILLIS = 5;
  private static final long NOT_WRITTEN_LIMIT_MILLIS = 10_000;

  private final Disk disk;
  private final String group;
  private final RepairPeers peers;
  private final DiskSpace diskSpace;
  private final Throttler pacer;
  private final ResyncStatus status;
  private long unsyncedBytes;

  /**
   * @param pacer asked before each part, and ends the copy by an exception
   */
  EntryCopy(
      Disk disk,
      String group,
      RepairPeers peers,
      DiskSpace diskSpace,
      Throttler pacer,
      ResyncStatus status) {
    this.disk = disk;
    this.group = group;
    this.peers = peers;
    this.diskSpace = diskSpace;
    this.pacer = pacer;
    this.status = status;
  }

  void copyTo(PartitionLog log, PeerLog source, long last)
      throws IOException, InterruptedException {
    status.target(last);
    long waitUntilNanos = 0;
    while (log.lastIndex() < last) {
      if (diskSpace.level() == DiskSpace.Level.CRITICAL) {
        throw new IOException("the disk is full, " + diskSpace.freeBytes() + " bytes are free");
      }
      long from = log.lastIndex() + 1;
      RepairPeers.Entries entries =
          peers.fetch(
              source.broker(),
              ReplicaFetchRequest.newBuilder()
                  .setGroup(group)
                  .setFromIndex(from)
                  .setPreviousTerm(log.termAt(from - 1))
                  .setLeaderTerm(source.leader() ? source.term() : 0)
                  .setMaxBytes(PART_BYTES)
                  .build());
      if (entries.changed()) {
        throw new SourceChangedException(
            "the log of broker " + source.broker() + " is not what it was");
      }
      if (entries.entries() == 0) {
        // Proposed and not written there yet, perhaps never: then it leads no more soon.
        waitUntilNanos = waitForSource(source, waitUntilNanos);
        continue;
      }
      waitUntilNanos = 0;
      append(log, source, from, entries);
    }
  }

  private static long waitForSource(PeerLog source, long waitUntilNanos)
      throws IOException, InterruptedException {
    long now = System.nanoTime();
    if (waitUntilNanos == 0) {
      waitUntilNanos = now + TimeUnit.MILLISECONDS.toNanos(NOT_WRITTEN_LIMIT_MILLIS);
    } else if (now - waitUntilNanos > 0) {
      throw new SourceChangedException(
          "broker " + source.broker() + " does not write what it has proposed");
    }
    TimeUnit.MILLISECONDS.sleep(NOT_WRITTEN_PAUSE_MILLIS);
    return waitUntilNanos;
  }

  private void append(PartitionLog log, PeerLog source, long from, RepairPeers.Entries entries)
      throws IOException {
    int bytes = entries.batches().remaining();
    log.append(parse(source, from, entries, log.logEndOffset()));
    status.copied(bytes);
    unsyncedBytes += bytes;
    if (unsyncedBytes >= SYNC_BYTES) {
      log.sync();
      unsyncedBytes = 0;
    }
    pacer.beforeRead(bytes);
  }

  /** The entries of an answer; each one's checksum, length and offset are right. */
  static List<BatchEntry> parse(PeerLog source, long from, RepairPeers.Entries entries, long offset)
      throws IOException {
    ByteBuffer bytes = entries.batches();
    List<BatchEntry> parsed = new ArrayList<>(entries.entries());
    long next = offset;
    for (int i = 0; i < entries.entries(); i++) {
      int at = bytes.position();
      long size = bytes.remaining() < BatchHeader.SIZE ? -1 : BatchHeader.sizeInBytes(bytes, at);
      if (size < BatchHeader.SIZE || size > bytes.remaining()) {
        throw broken(source, from + i, "its length is " + size + " of " + bytes.remaining());
      }
      ByteBuffer batch = bytes.slice(at, (int) size);
      if (!BatchHeader.isIntact(batch, 0)) {
        throw broken(source, from + i, "its checksum does not match");
      }
      if (BatchHeader.baseOffset(batch, 0) != next) {
        throw broken(
            source,
            from + i,
            "it has offset " + BatchHeader.baseOffset(batch, 0) + " where " + next + " is next");
      }
      next = nextOffset(batch, next);
      parsed.add(new BatchEntry(from + i, BatchHeader.partitionLeaderEpoch(batch, 0), batch));
      bytes.position(at + (int) size);
    }
    if (bytes.hasRemaining()) {
      throw broken(source, from + entries.entries(), "it was not announced");
    }
    return parsed;
  }

  /** Offset of the record behind a batch. */
  static long nextOffset(ByteBuffer batch, long offset) {
    return BatchHeader.isControl(batch, 0) ? offset : BatchHeader.nextOffset(batch, 0);
  }

  private static IOException broken(PeerLog source, long index, String why) {
    return new IOException("entry " + index + " from broker " + source.broker() + ": " + why);
  }

  /** The state of the source up to an entry that is here too, so that it need not be replayed. */
  void takeCheckpoint(PartitionLog log, PeerLog source) throws IOException, InterruptedException {
    Checkpoint checkpoint = peers.checkpoint(source.broker(), group, PART_BYTES);
    if (checkpoint == null) {
      if (log.firstIndex() > 1) {
        throw new SourceChangedException(
            "broker "
                + source.broker()
                + " has no checkpoint, and the log begins at entry "
                + log.firstIndex());
      }
      return;
    }
    copyTo(log, source, checkpoint.getIndex());
    if (!ReplicaSource.matches(checkpoint, log)) {
      throw new SourceChangedException(
          "the checkpoint of broker "
              + source.broker()
              + " at entry "
              + checkpoint.getIndex()
              + " is not of the copied log");
    }
    CheckpointStore store = CheckpointStore.open(disk, log.directory());
    if (store.checkpoints().isEmpty()
        || store.checkpoints().get(0).getIndex() < checkpoint.getIndex()) {
      log.sync();
      store.write(checkpoint);
    }
  }
}
