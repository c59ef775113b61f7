package io.millrace.simulation.cluster;

import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.FetchResult;
import io.millrace.simulation.Feature;
import io.millrace.tools.fault.Violation;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.LongSupplier;

/**
 * What a partition must contain, by all that its clients have sent and seen. Every ack and every
 * read of every workload is checked against it, so any features can share the partition.
 *
 * <p>A reader must get each record as it was sent, at the one offset that it has. For each offset
 * that it does not get, there must be a reason:
 *
 * <pre>
 * in any topic      its transaction has aborted, or a client has deleted it
 * with retention    it is below the log start, and older than the retention time
 * with compaction   its key has a later committed record, or it is an old tombstone
 * </pre>
 */
final class PartitionModel {

  /** Log time, by which records age, is written only about once a second. */
  private static final double TOMBSTONE_TOLERANCE_SECONDS = 1;

  final Topic topic;
  final int number;

  /** All that was sent, stored or not. */
  final List<Write> writes = new ArrayList<>();

  private final Run run;
  private final NavigableMap<Long, Write> stored = new TreeMap<>();

  /** When a reader first skipped each offset. The ack that explains it may come later. */
  private final Map<Long, Double> skipped = new TreeMap<>();

  private long stableEnd;
  private long logStart;
  private long deletedBefore;

  PartitionModel(Run run, Topic topic, int number) {
    this.run = run;
    this.topic = topic;
    this.number = number;
  }

  /** Returns the offset after the last record that is known to be stored. */
  long end() {
    return stored.isEmpty() ? 0 : stored.lastKey() + 1;
  }

  /** Returns the offset after the last record that is known to be readable. */
  long stableEnd() {
    return stableEnd;
  }

  long logStart() {
    return logStart;
  }

  void acknowledged(Write write, long offset) {
    place(write, offset);
    write.acknowledged = Math.min(write.acknowledged, run.history.seconds());
    if (!topic.has(Feature.TRANSACTIONS)) {
      stableEnd = Math.max(stableEnd, offset + 1);
    }
  }

  private void place(Write write, long offset) {
    if (write.mayBeRerouted && write.offset == -1 && write.partition != this) {
      write.partition.writes.remove(write);
      write.partition = this;
      writes.add(write);
    }
    run.checker.check(
        write.partition == this && offset >= 0,
        Violation.MISPLACED,
        "%s is at offset %d of %s",
        write,
        offset,
        this);
    run.checker.check(
        write.offset == -1 || write.offset == offset,
        Violation.DUPLICATED,
        "%s is also at offset %d",
        write,
        offset);
    write.offset = offset;
    Write first = stored.computeIfAbsent(offset, absent -> write);
    run.checker.check(first == write, Violation.LOST, "%s has replaced %s", write, first);
  }

  /** Checks a record that a reader or a worker has received. */
  Write received(RecordView record) {
    Write write = Write.of(run, record);
    place(write, record.offset());
    run.checker.check(
        Arrays.equals(record.key(), Write.keyBytes(write.key))
            && Arrays.equals(record.value(), write.value()),
        Violation.CHANGED,
        "%s has other bytes than were sent",
        write);
    write.transaction.resolve(true, "was read", write);
    return write;
  }

  /** Checks the response to a fetch, and returns its records. */
  List<Write> fetched(long position, Client.Fetched fetched) {
    FetchResult result = fetched.result();
    checkLogStart(result.getLogStartOffset());
    if (result.getRecordsLost() > 0) {
      return List.of();
    }
    run.checker.check(
        fetched.next() <= Math.max(position, result.getHighWatermark()),
        Violation.PHANTOM,
        "a fetch of %s reaches offset %d, beyond its high watermark",
        this,
        fetched.next());
    List<Write> received = new ArrayList<>();
    long next = position;
    for (RecordView record : fetched.records()) {
      run.checker.check(
          record.offset() >= next,
          Violation.REREAD,
          "a fetch of %s goes back to offset %d",
          this,
          record.offset());
      skip(next, record.offset(), received);
      received.add(received(record));
      next = record.offset() + 1;
      stableEnd = Math.max(stableEnd, next);
    }
    skip(next, fetched.next(), received);
    return received;
  }

  private void skip(long from, long end, List<Write> receivedBefore) {
    for (long offset = from; offset < end; offset++) {
      skipped.putIfAbsent(offset, run.history.seconds());
      Write write = stored.get(offset);
      if (write != null && write.valueBytes == Write.TOMBSTONE && write.transaction.isCommitted()) {
        run.checker.check(
            receivedBefore.stream().noneMatch(earlier -> earlier.key == write.key),
            Violation.LOST,
            "the tombstone %s is gone, but an earlier record of its key is not",
            write);
      }
    }
  }

  private void checkLogStart(long start) {
    long from = Math.min(start, Math.max(logStart, deletedBefore));
    for (Write write : stored.subMap(from, start).values()) {
      double age = run.history.seconds() - write.sent;
      boolean isOld = age >= Topic.RETENTION_SECONDS || !run.faults.isTimeKnowable();
      if (!(topic.has(Feature.RETENTION) && isOld)) {
        skipped.putIfAbsent(write.offset, run.history.seconds());
      }
    }
    logStart = Math.max(logStart, start);
  }

  /** Notes that a client is about to delete the records below an offset. */
  void deleting(long before) {
    deletedBefore = Math.max(deletedBefore, before);
  }

  /** Looks up {@code latest}, which must be above all that was readable before the lookup. */
  long checkLatest(LongSupplier lookup) {
    long known = stableEnd;
    long latest = lookup.getAsLong();
    run.checker.check(
        latest >= known,
        Violation.STALE,
        "latest of %s was %d after it had reached %d",
        this,
        latest,
        known);
    stableEnd = Math.max(stableEnd, latest);
    return latest;
  }

  /** Judges the offsets that readers have skipped. No ack may be outstanding. */
  void verifySkipped() {
    skipped.forEach(
        (offset, time) -> {
          Write write = stored.get(offset);
          if (write != null && !mayBeCompacted(write, time)) {
            write.transaction.resolve(
                false, String.format(Locale.ROOT, "was missing at %.3f s", time), write);
          }
        });
    long unknown = skipped.keySet().stream().filter(offset -> !stored.containsKey(offset)).count();
    long unacknowledged = writes.stream().filter(write -> write.offset == -1).count();
    run.checker.check(
        unknown <= unacknowledged,
        Violation.GAP,
        "%s has %d offsets without a record",
        this,
        unknown);
  }

  boolean mayBeCompacted(Write write, double time) {
    if (!topic.has(Feature.COMPACTION)) {
      return false;
    }
    boolean isOld =
        time - write.sent >= Topic.TOMBSTONE_SECONDS - TOMBSTONE_TOLERANCE_SECONDS
            || !run.faults.isTimeKnowable();
    return (write.valueBytes == Write.TOMBSTONE && isOld)
        || writes.stream()
            .filter(other -> other.offset > write.offset || other.offset == -1)
            .anyMatch(
                later -> later.key == write.key && later.transaction.mayHaveCommittedBy(time));
  }

  /** Goes back to what a backup has of this partition. */
  void rollBack(Backup backup) {
    writes.forEach(write -> write.transaction.rollBack(backup, write));
    writes.removeIf(write -> !backup.mayHave(write));
    stored.values().removeIf(write -> !backup.mayHave(write));
    skipped.clear();
    deletedBefore = Math.min(deletedBefore, backup.endOf(this));
    stableEnd = 0;
    logStart = 0;
  }

  @Override
  public String toString() {
    return topic.name + "-" + number;
  }
}
