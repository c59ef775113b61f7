package io.millrace.tools.fault;

import io.millrace.common.Outcome;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.stream.Stream;

/**
 * Compares the outcomes of sends with the records that are read back, and counts each {@link
 * Violation}.
 *
 * <p>The records of each key are numbered 0, 1, 2 and so on. An acknowledged record must be stored
 * exactly once, a rejected one never, and one with an unknown outcome at most once. A record may be
 * read before its outcome arrives. Verified records are forgotten, so memory use depends only on
 * how far the reader lags. Thread-safe.
 */
public final class LoadVerifier {
  private static final int MAX_EXAMPLES = 20;

  /**
   * A snapshot of the verification.
   *
   * @param unknownAppeared records with an unknown outcome that were read back
   * @param unread acknowledged records that the reader has not reached yet
   * @param readToEnd whether every partition was read up to its final high watermark
   */
  public record Counts(
      long sent,
      long acked,
      long rejected,
      long unknown,
      long unknownAppeared,
      long read,
      long unread,
      boolean readToEnd,
      Map<Violation, Long> violations) {
    public long inFlight() {
      return sent - acked - rejected - unknown;
    }

    /** Returns the number of records with an unknown outcome that are known to be absent. */
    public long unknownAbsent() {
      return readToEnd ? unknown - unknownAppeared : 0;
    }

    public long unknownUnchecked() {
      return unknown - unknownAppeared - unknownAbsent();
    }

    public long violations(Violation violation) {
      return violations.getOrDefault(violation, 0L);
    }

    /** Returns whether records were acknowledged, all were checked, and nothing was wrong. */
    public boolean isVerified() {
      return violations.isEmpty() && readToEnd && unread == 0 && inFlight() == 0 && acked > 0;
    }

    /** Returns whether the records are verified, or a violation explains why they are not. */
    public boolean isConclusive() {
      return isVerified() || !violations.isEmpty();
    }

    /** Describes the result in one line. */
    public String verdict() {
      if (isVerified()) {
        return "ok: every acknowledged record is stored once, at its offset, in order";
      }
      if (!violations.isEmpty()) {
        var text = new StringJoiner("; ", "VIOLATED: ", "");
        violations.forEach(
            (kind, count) -> text.add(count + " " + kind + " (" + kind.description() + ")"));
        return text.toString();
      }
      if (acked == 0) {
        return "FAILED: no record was acknowledged";
      }
      return String.format(
          "INCOMPLETE: no violation so far, %d in flight, %d unread%s",
          inFlight(), unread, readToEnd ? "" : "; the end of the topic was not reached");
    }
  }

  private record RecordId(int key, long number) {
    @Override
    public String toString() {
      return "key " + key + " record " + number;
    }
  }

  private record Position(int partition, long offset) {
    @Override
    public String toString() {
      return "partition " + partition + " offset " + offset;
    }
  }

  /** A record that still lacks its outcome or has not been read. */
  private static final class Pending {
    boolean hasOutcome;
    Position ackedAt;
    Position readAt;
  }

  private static final class KeyState {
    final SequenceRanges rejected = new SequenceRanges();
    long nextNumber;
    long highestRead = -1;
  }

  private final Map<Integer, KeyState> keys = new HashMap<>();
  private final Map<RecordId, Pending> pending = new LinkedHashMap<>();
  private final Map<Integer, Long> nextOffsets = new HashMap<>();
  private final Set<Integer> readToEnd = new HashSet<>();
  private final Map<Violation, Long> violations = new EnumMap<>(Violation.class);
  private final List<String> examples = new ArrayList<>();
  private long sent;
  private long acked;
  private long rejected;
  private long unknown;
  private long unknownAppeared;
  private long read;

  /** Registers the next record of a key as sent, and returns its number. */
  public synchronized long send(int key) {
    long number = keys.computeIfAbsent(key, k -> new KeyState()).nextNumber++;
    pending.put(new RecordId(key, number), new Pending());
    sent++;
    return number;
  }

  public synchronized void acked(int key, long number, int partition, long offset) {
    var id = new RecordId(key, number);
    complete(id).ackedAt = new Position(partition, offset);
    acked++;
    settle(id);
  }

  /** Records a failed send. Only the outcome {@code NOT_DONE} promises that it was not stored. */
  public synchronized void failed(int key, long number, Outcome outcome) {
    var id = new RecordId(key, number);
    Pending record = complete(id);
    if (outcome != Outcome.NOT_DONE) {
      unknown++;
      settle(id);
      return;
    }
    rejected++;
    pending.remove(id);
    if (record.readAt == null) {
      keys.get(key).rejected.add(number);
    } else {
      report(Violation.ABORTED, id + " at " + record.readAt);
    }
  }

  private Pending complete(RecordId id) {
    Pending record = pending.get(id);
    if (record == null || record.hasOutcome) {
      throw new IllegalStateException(id + " was completed twice");
    }
    record.hasOutcome = true;
    return record;
  }

  /** Sets the offset at which the reading of a partition starts. */
  public synchronized void startsAt(int partition, long offset) {
    nextOffsets.put(partition, offset);
  }

  /** Registers an intact record that was read back. */
  public synchronized void read(int key, long number, int partition, long offset) {
    if (!advance(partition, offset)) {
      return;
    }
    read++;
    var id = new RecordId(key, number);
    var position = new Position(partition, offset);
    KeyState state = keys.get(key);
    if (state == null || number >= state.nextNumber) {
      report(Violation.PHANTOM, id + " at " + position);
      return;
    }
    state.highestRead = Math.max(state.highestRead, number);
    Pending record = pending.get(id);
    if (state.rejected.contains(number)) {
      report(Violation.ABORTED, id + " at " + position);
    } else if (record == null || record.readAt != null) {
      report(Violation.DUPLICATED, id + " again at " + position);
    } else {
      if (number < state.highestRead) {
        report(Violation.REORDERED, id + " at " + position + ", after record " + state.highestRead);
      }
      record.readAt = position;
      settle(id);
    }
  }

  /** Registers a record of another producer. Only its offset is checked. */
  synchronized void skipped(int partition, long offset) {
    advance(partition, offset);
  }

  synchronized void changed(int partition, long offset, String details) {
    if (advance(partition, offset)) {
      read++;
      report(Violation.CHANGED, details + " at " + new Position(partition, offset));
    }
  }

  synchronized void unreadable(String details) {
    report(Violation.UNREADABLE, details);
  }

  /** Marks a partition as read up to the high watermark that it had after the last outcome. */
  public synchronized void readToEnd(int partition) {
    readToEnd.add(partition);
  }

  /** Returns the offset after the last record that was read from a partition. */
  public synchronized long nextOffset(int partition) {
    return nextOffsets.get(partition);
  }

  /** Checks that offsets are consecutive. Returns false if this offset was already passed. */
  private boolean advance(int partition, long offset) {
    long expected = nextOffset(partition);
    if (offset != expected) {
      Violation violation = offset < expected ? Violation.REREAD : Violation.GAP;
      report(violation, new Position(partition, offset) + ", expected " + expected);
    }
    nextOffsets.put(partition, Math.max(expected, offset + 1));
    return offset >= expected;
  }

  private void settle(RecordId id) {
    Pending record = pending.get(id);
    if (!record.hasOutcome || record.readAt == null) {
      return;
    }
    pending.remove(id);
    if (record.ackedAt == null) {
      unknownAppeared++;
    } else if (!record.ackedAt.equals(record.readAt)) {
      report(Violation.MISPLACED, id + " at " + record.readAt + ", acked at " + record.ackedAt);
    }
  }

  private void report(Violation violation, String details) {
    violations.merge(violation, 1L, Long::sum);
    if (examples.size() < MAX_EXAMPLES) {
      examples.add(violation + ": " + details);
    }
  }

  /** Evaluated on demand, because a record that turns up later is misplaced rather than lost. */
  private boolean isLost(Pending record) {
    Position ack = record.ackedAt;
    return ack != null
        && (readToEnd.contains(ack.partition())
            || ack.offset() < nextOffsets.getOrDefault(ack.partition(), 0L));
  }

  public synchronized Counts counts() {
    long lost = pending.values().stream().filter(this::isLost).count();
    long unread = pending.values().stream().filter(record -> record.ackedAt != null).count() - lost;
    var all = new EnumMap<>(violations);
    if (lost > 0) {
      all.put(Violation.LOST, lost);
    }
    boolean allRead = readToEnd.containsAll(nextOffsets.keySet());
    return new Counts(sent, acked, rejected, unknown, unknownAppeared, read, unread, allRead, all);
  }

  /** Describes the first violations. */
  public synchronized List<String> examples() {
    Stream<String> lost =
        pending.entrySet().stream()
            .filter(entry -> isLost(entry.getValue()))
            .map(entry -> "LOST: " + entry.getKey() + ", acked at " + entry.getValue().ackedAt);
    return Stream.concat(examples.stream(), lost.limit(MAX_EXAMPLES)).toList();
  }

  synchronized int pendingCount() {
    return pending.size();
  }
}
