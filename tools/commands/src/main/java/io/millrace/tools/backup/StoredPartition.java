package io.millrace.tools.backup;

import io.millrace.backup.message.CapturedReplica;
import io.millrace.tools.backup.BackupDirectory.RecordFile;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Optional;

/**
 * What a restore reads for one partition: the files of its snapshot and, if asked, the older
 * entries of earlier snapshots. Not thread-safe.
 */
final class StoredPartition {

  /** Receives an entry with its index in the original log. */
  interface EntryVisitor {
    void visit(long index, ByteBuffer batch) throws IOException, InterruptedException;
  }

  final SnapshotPartition snapshot;
  private final BackupDirectory directory;
  private final CapturedReplica.Builder replica;

  /** Ascending. The entries between two ranges were never copied, but had no records. */
  private final Deque<Range> entries = new ArrayDeque<>();

  private boolean includesDeleted;
  private String omitted;

  StoredPartition(BackupDirectory directory, SnapshotPartition snapshot) {
    this.directory = directory;
    this.snapshot = snapshot;
    replica = snapshot.replica().toBuilder();
    entries.add(snapshot.entries());
  }

  /**
   * Starts where another snapshot's log starts, if the offsets between have no gap. Call it for
   * this partition's own snapshot, and then for ever older ones.
   */
  void includeDeleted(SnapshotPartition older, int number) {
    CapturedReplica old = older.replica();
    Range first = entries.getFirst();
    boolean continues =
        old.getTopicId().equals(replica.getTopicId())
            && old.getGeneration() == replica.getGeneration()
            && older.endOffset() >= replica.getFirstOffset();
    // Without their tombstones, the old records of a compacted topic would bring deleted keys back.
    if (continues && !snapshot.topic().getOverrides().getEverCompacted()) {
      if (older.entries().first() < first.first()) {
        boolean touches = older.entries().end() >= first.first();
        entries.addFirst(
            touches
                ? new Range(older.entries().first(), entries.removeFirst().end())
                : older.entries());
        replica
            .setFirstOffset(old.getFirstOffset())
            .setFirstLogTimeMillis(old.getFirstLogTimeMillis());
      }
      replica.getStateBuilder().setLogStartOffset(replica.getFirstOffset());
      includesDeleted = true;
    } else if (omitted == null
        && old.getState().getLogStartOffset()
            < Math.min(older.endOffset(), replica.getState().getLogStartOffset())) {
      omitted =
          "%s starts at offset %s, because it is compacted, was restored or created again, or the backups have missed records; restore the older ones with --snapshot %s"
              .formatted(snapshot, replica.getState().getLogStartOffset(), number);
    }
  }

  /** Describes the deleted records that were asked for, but cannot be part of this partition. */
  Optional<String> omitted() {
    return Optional.ofNullable(omitted);
  }

  /**
   * Checks every file, or throws {@link CommandException}. Then adds the aborted ranges among the
   * deleted records to the {@link #replica}.
   */
  void prepare(Transfer transfer) throws IOException, InterruptedException {
    List<RecordFile> files = new ArrayList<>(compactedFiles());
    for (Range range : entries) {
      files.addAll(directory.recordFiles(snapshot.entriesDirectory(), range));
    }
    for (RecordFile file : files) {
      transfer.countBytes(directory.verify(file.path()).length);
    }
    if (includesDeleted) {
      var aborted = new AbortedRecords();
      forEachEntry(0, aborted::add);
      replica
          .getStateBuilder()
          .setTransactions(aborted.addTo(replica.getState().getTransactions()));
      if (aborted.hasUnknownOutcomes() && omitted == null) {
        omitted =
            "%s hides deleted records whose transaction ended between two backups, because it may have aborted"
                .formatted(snapshot);
      }
    }
  }

  CapturedReplica replica() {
    return replica.build();
  }

  long entryCount() {
    return entries.stream().mapToLong(range -> range.end() - range.first()).sum();
  }

  List<RecordFile> compactedFiles() throws IOException {
    return directory.recordFiles(snapshot.compactedDirectory(), snapshot.compacted());
  }

  /** Visits the entries in order, after skipping a number of them. */
  void forEachEntry(long skip, EntryVisitor visitor) throws IOException, InterruptedException {
    long toSkip = skip;
    for (Range whole : entries) {
      var range = new Range(Math.min(whole.end(), whole.first() + toSkip), whole.end());
      toSkip -= range.first() - whole.first();
      long next = range.first();
      for (RecordFile file : directory.recordFiles(snapshot.entriesDirectory(), range)) {
        List<ByteBuffer> batches = directory.readRecords(file);
        for (; range.contains(next) && file.range().contains(next); next++) {
          visitor.visit(next, batches.get((int) (next - file.range().first())));
        }
      }
    }
  }
}
