package io.millrace.tools.backup;

import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.RestorePlan;
import io.millrace.broker.cluster.message.ReplicaImage;
import io.millrace.broker.replica.repair.CopiedBatches;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.tools.backup.BackupDirectory.RecordFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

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

  /** The name under which its topic is restored. */
  final String newName;

  private final BackupDirectory directory;
  private final CapturedReplica.Builder replica;

  /** Ascending. The entries between two ranges were never copied, but had no records. */
  private final Deque<Range> entries = new ArrayDeque<>();

  /** The intact files of the entries. */
  private final List<RecordFile> files = new ArrayList<>();

  /**
   * A filler is a batch without records that stands in for a run of lost entries. It uses up their
   * offsets, so that later records keep theirs. The key is the index of the run's last entry.
   */
  private final Map<Long, ByteBuffer> fillers = new HashMap<>();

  private final List<String> damage = new ArrayList<>();
  private List<RecordFile> compactedFiles = List.of();
  private boolean includesDeleted;
  private @Nullable String omitted;
  private long bytes;

  StoredPartition(BackupDirectory directory, SnapshotPartition snapshot, String newName) {
    this.newName = newName;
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

  /** Describes what {@link #prepare} has found damaged or missing, and has left out. */
  List<String> damage() {
    return damage;
  }

  /**
   * Checks every file, and leaves out the damaged ones. Then adds the aborted ranges among the
   * deleted records to the {@link #replica}.
   */
  void prepare(Transfer transfer) throws IOException, InterruptedException {
    if (replica.getOutdated()) {
      damage.add(
          "%s was left out of this snapshot, so it lacks the records from offset %s on"
              .formatted(snapshot, snapshot.endOffset()));
    }
    prepareCompacted(transfer);
    List<Range> intact = new ArrayList<>();
    for (Range range : entries) {
      List<RecordFile> found = intactFiles(snapshot.entriesDirectory(), range, transfer);
      files.addAll(found);
      intact.addAll(range.without(RecordFile.gaps(range, found)));
    }
    if (!intact.equals(Range.merge(List.copyOf(entries)))) {
      fillGapsBetween(intact);
    }
    if (includesDeleted || !fillers.isEmpty()) {
      var aborted = new AbortedRecords();
      forEachEntry(0, aborted::add);
      replica
          .getStateBuilder()
          .setTransactions(
              aborted.addTo(
                  replica.getState().getTransactions(),
                  snapshot.replica().getState().getLogStartOffset()));
      if (aborted.hasUnknownOutcomes() && omitted == null) {
        omitted =
            "%s hides deleted records whose transaction ended between two backups, because it may have aborted"
                .formatted(snapshot);
      }
    }
  }

  /** A compacted file has one digest, so it is restored as a whole or not at all. */
  private void prepareCompacted(Transfer transfer) throws IOException {
    compactedFiles = intactFiles(snapshot.compactedDirectory(), snapshot.compacted(), transfer);
    if (!RecordFile.gaps(snapshot.compacted(), compactedFiles).isEmpty()) {
      compactedFiles = List.of();
      long start = replica.getState().getLogStartOffset();
      reportLost(new Range(start, replica.getFirstOffset()));
      replica
          .clearCompacted()
          .getStateBuilder()
          .setLogStartOffset(Math.max(start, replica.getFirstOffset()));
    }
  }

  private List<RecordFile> intactFiles(Path place, Range range, Transfer transfer)
      throws IOException {
    List<RecordFile> listed =
        directory.recordFiles(place).stream().filter(file -> file.range().overlaps(range)).toList();
    RecordFile.gaps(range, listed)
        .forEach(gap -> damage.add(directory.describeMissing(place, gap)));
    List<RecordFile> intact = new ArrayList<>();
    for (RecordFile file : listed) {
      try {
        byte[] content = directory.verify(file.path());
        transfer.countBytes(content.length);
        bytes += BackupDirectory.uncompressedBytes(content);
        intact.add(file);
      } catch (BackupDirectory.DamagedFileException e) {
        damage.add(e.getMessage());
      }
    }
    return intact;
  }

  /** Keeps only the intact entries, and adds fillers so that their records keep their offsets. */
  private void fillGapsBetween(List<Range> intact) throws IOException {
    entries.clear();
    long offset = replica.getFirstOffset();
    for (Range range : intact) {
      ByteBuffer first = entry(range.first());
      fill(
          range.first() - 1,
          new Range(offset, BatchHeader.baseOffset(first, 0)),
          BatchHeader.partitionLeaderEpoch(first, 0));
      entries.add(range);
      offset = CopiedBatches.offsetAfter(entry(range.end() - 1));
    }
    fill(
        replica.getLastIndex(),
        new Range(offset, snapshot.endOffset()),
        (int) replica.getLastTerm());
  }

  private void fill(long index, Range offsets, int term) {
    if (offsets.first() < offsets.end()) {
      ByteBuffer filler = BatchWriter.emptyBatch(Math.toIntExact(offsets.end() - offsets.first()));
      BatchHeader.patch(filler, offsets.first(), term);
      fillers.put(index, filler);
      entries.add(new Range(index, index + 1));
      reportLost(offsets);
    }
  }

  private void reportLost(Range offsets) {
    if (offsets.first() < offsets.end()) {
      damage.add(
          "%s lacks offsets %s to %s".formatted(snapshot, offsets.first(), offsets.end() - 1));
    }
  }

  private ByteBuffer entry(long index) throws IOException {
    RecordFile file =
        files.stream().filter(each -> each.range().contains(index)).findFirst().orElseThrow();
    return directory.readRecords(file).get((int) (index - file.range().first()));
  }

  /** Returns the approximate size of one restored replica. */
  long bytes() {
    return bytes;
  }

  /** Returns the brokers on which a plan places this partition. */
  List<Integer> brokersIn(RestorePlan plan) {
    return plan.getTopicsList().stream()
        .filter(topic -> topic.getName().equals(newName))
        .flatMap(topic -> topic.getPartitions(replica.getPartition()).getReplicasList().stream())
        .map(ReplicaImage::getBroker)
        .toList();
  }

  CapturedReplica replica() {
    return replica.build();
  }

  long entryCount() {
    return entries.stream().mapToLong(range -> range.end() - range.first()).sum();
  }

  List<RecordFile> compactedFiles() {
    return compactedFiles;
  }

  /** Visits the entries in order, after skipping a number of them. */
  void forEachEntry(long skip, EntryVisitor visitor) throws IOException, InterruptedException {
    long toSkip = skip;
    for (Range whole : entries) {
      var range = new Range(Math.min(whole.end(), whole.first() + toSkip), whole.end());
      toSkip -= range.first() - whole.first();
      long next = range.first();
      if (range.contains(next) && fillers.containsKey(next)) {
        visitor.visit(next, fillers.get(next).duplicate());
      }
      for (RecordFile file : files.stream().filter(each -> each.range().overlaps(range)).toList()) {
        List<ByteBuffer> batches = directory.readRecords(file);
        for (; range.contains(next) && file.range().contains(next); next++) {
          visitor.visit(next, batches.get((int) (next - file.range().first())));
        }
      }
    }
  }
}
