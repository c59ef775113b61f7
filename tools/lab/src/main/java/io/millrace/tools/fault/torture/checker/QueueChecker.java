package io.millrace.tools.fault.torture.checker;

import io.millrace.client.admin.QueueSpec;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.report.History;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.BiPredicate;
import java.util.stream.Collectors;

/**
 * Checks the deliveries of one queue after a run. Times are those of the {@link History}.
 *
 * <p>A delivery alone proves little, because its lease may have ended while the response was on its
 * way. But a leader accepts an extension, retry, release or rejection only under a live lease. Such
 * a confirmation proves that the worker held the record from its arrival until the call began. An
 * extension also promises the record for a further time. An ack proves nothing about the lease,
 * since repeating it succeeds. Thread-safe.
 */
public final class QueueChecker {

  private static final double NEVER = Double.POSITIVE_INFINITY;

  /** Allows for rounding and for drift between the wall clock and the history's clock. */
  private static final double CLOCK_TOLERANCE = 0.05;

  public enum Action {
    EXTEND,
    ACK,
    RETRY,
    RELEASE,
    REJECT
  }

  public record RecordId(int partition, long offset) {
    @Override
    public String toString() {
      return "offset " + offset + " of partition " + partition;
    }
  }

  /** One delivery of a record to a worker. */
  public static final class Lease {
    private final RecordId id;
    private final String key;
    private final double due;
    private final double received;
    private double provenUntil = -NEVER;
    private double promisedUntil = -NEVER;

    /** The settlement, unless there is none or it certainly failed. */
    private Action settlement;

    private double settled = NEVER;
    private double ackConfirmed = NEVER;

    /** If another job killed the worker, when that was, and this delivery's number. */
    private double killed = NEVER;

    private int killedAttempt;

    private Lease(RecordId id, String key, double due, double received) {
      this.id = id;
      this.key = key;
      this.due = due;
      this.received = received;
    }

    @Override
    public String toString() {
      return String.format(Locale.ROOT, "%s (received at %.3f s)", id, received);
    }
  }

  private final QueueSpec queue;
  private final Checker checker;
  private final BiPredicate<Double, Double> clocksSkewed;
  private final Map<RecordId, List<Lease>> leases =
      new TreeMap<>(
          Comparator.comparingInt(RecordId::partition).thenComparingLong(RecordId::offset));

  /** The number of attempts that each dead letter reports. */
  private final Map<RecordId, Integer> deadLetters = new HashMap<>();

  /**
   * Creates a checker for a queue that starts at offset 0.
   *
   * @param clocksSkewed whether a broker's clock was wrong at any time in an interval. Delays may
   *     then end early.
   */
  public QueueChecker(QueueSpec queue, Checker checker, BiPredicate<Double, Double> clocksSkewed) {
    this.queue = queue;
    this.checker = checker;
    this.clocksSkewed = clocksSkewed;
  }

  public synchronized Lease received(RecordId id, String key, double due, double time) {
    var lease = new Lease(id, key, due, time);
    leases.computeIfAbsent(id, absent -> new ArrayList<>()).add(lease);
    return lease;
  }

  /** Registers a call before it is made. Extensions must ask for the queue's lease time. */
  public synchronized void invoked(Lease lease, Action action, double time) {
    if (action != Action.EXTEND) {
      lease.settlement = action;
      lease.settled = time;
    }
  }

  public synchronized void completed(
      Lease lease, Action action, History.Status status, double invoked, double time) {
    if (status == History.Status.FAIL && action != Action.EXTEND) {
      lease.settlement = null;
    } else if (status == History.Status.OK && action == Action.ACK) {
      lease.ackConfirmed = time;
    } else if (status == History.Status.OK) {
      lease.provenUntil = Math.max(lease.provenUntil, invoked);
      if (action == Action.EXTEND) {
        lease.promisedUntil = invoked + queue.lease().toMillis() / 1000.0 - CLOCK_TOLERANCE;
      }
    }
  }

  /**
   * Withdraws what the confirmations of a lease have proven. A share consumer names a record only
   * by its offset. If it receives the record again, they may have been for that later lease.
   */
  public synchronized void retractProof(Lease lease) {
    lease.provenUntil = -NEVER;
    lease.promisedUntil = -NEVER;
  }

  /** Registers that the worker crashed because of another job, while it had this one. */
  public synchronized void killedByAnother(Lease lease, int attempt, double time) {
    lease.killed = time;
    lease.killedAttempt = attempt;
  }

  public synchronized void deadLettered(RecordId id, int attempts) {
    deadLetters.put(id, attempts);
  }

  /** Runs all checks on a drained queue, given the high watermark of each partition. */
  public synchronized void verify(List<Long> highWatermarks) {
    List<RecordId> jobs = new ArrayList<>();
    for (int partition = 0; partition < highWatermarks.size(); partition++) {
      for (long offset = 0; offset < highWatermarks.get(partition); offset++) {
        jobs.add(new RecordId(partition, offset));
      }
    }
    verifyJobs(jobs);
  }

  /** Like {@link #verify}, for a queue in which only the given records had to be delivered. */
  public synchronized void verifyJobs(List<RecordId> jobs) {
    jobs.forEach(this::checkFinished);
    leases.values().forEach(this::checkDeliveries);
    if (queue.ordered()) {
      var byKey =
          leases.values().stream()
              .flatMap(List::stream)
              .collect(Collectors.groupingBy(lease -> lease.key));
      byKey.values().forEach(this::checkExclusive);
      byKey.values().forEach(this::checkOrder);
    } else {
      leases.values().forEach(this::checkExclusive);
    }
  }

  private void checkFinished(RecordId id) {
    Integer attempts = deadLetters.get(id);
    if (attempts == null) {
      check(
          first(id, Action.ACK) < NEVER,
          Violation.LOST,
          "%s was neither acked nor dead-lettered",
          id);
    } else {
      check(
          attempts >= queue.maxAttempts() || first(id, Action.REJECT) < NEVER,
          Violation.EARLY,
          "%s was dead-lettered after %d attempts",
          id,
          attempts);
      checkLastAttemptNotEndedByAnotherJob(id, attempts);
    }
  }

  /** Checks that a dead letter's last attempt did not end in a crash that another job caused. */
  private void checkLastAttemptNotEndedByAnotherJob(RecordId id, int attempts) {
    List<Lease> all = leases.getOrDefault(id, List.of());
    Lease last = all.isEmpty() ? null : all.get(all.size() - 1);
    if (last != null && last.killedAttempt == attempts) {
      check(
          last.promisedUntil <= last.killed,
          Violation.EARLY,
          "%s was dead-lettered because another job killed its worker",
          last);
    }
  }

  /** Returns the earliest time at which a settlement of the record can have taken effect. */
  private double first(RecordId id, Action action) {
    return leases.getOrDefault(id, List.of()).stream()
        .filter(lease -> lease.settlement == action)
        .mapToDouble(lease -> lease.settled)
        .min()
        .orElse(NEVER);
  }

  private void checkDeliveries(List<Lease> ofRecord) {
    double acked = ofRecord.stream().mapToDouble(lease -> lease.ackConfirmed).min().orElseThrow();
    for (Lease lease : ofRecord) {
      check(
          lease.provenUntil <= acked,
          Violation.REDELIVERED,
          "%s was leased after its ack at %.3f s",
          lease,
          acked);
      check(
          lease.received >= lease.due - CLOCK_TOLERANCE
              || clocksSkewed.test(lease.received, lease.due),
          Violation.EARLY,
          "%s was due at %.3f s",
          lease,
          lease.due);
    }
  }

  private void checkExclusive(List<Lease> rivals) {
    List<Lease> proven =
        rivals.stream()
            .filter(lease -> lease.provenUntil >= lease.received)
            .sorted(Comparator.comparingDouble(lease -> lease.received))
            .toList();
    for (int i = 1; i < proven.size(); i++) {
      Lease earlier = proven.get(i - 1);
      Lease later = proven.get(i);
      check(
          heldUntil(earlier) <= later.received,
          Violation.SHARED,
          "%s arrived during the lease of %s",
          later,
          earlier);
    }
  }

  private double heldUntil(Lease lease) {
    double promised = Math.min(lease.promisedUntil, lease.settled);
    return Math.max(lease.provenUntil, promised);
  }

  /** Checks that no record of a key arrived while an earlier one was certainly unfinished. */
  private void checkOrder(List<Lease> inOffsetOrder) {
    double blockedUntil = -NEVER;
    for (RecordId id : inOffsetOrder.stream().map(lease -> lease.id).distinct().toList()) {
      Lease first = leases.get(id).get(0);
      check(
          first.received >= blockedUntil,
          Violation.REORDERED,
          "%s overtook an earlier record of key %s",
          first,
          first.key);
      for (Lease lease : leases.get(id)) {
        blockedUntil = Math.max(blockedUntil, lease.provenUntil);
      }
      if (!deadLetters.containsKey(id)) {
        blockedUntil = Math.max(blockedUntil, first(id, Action.ACK));
      }
    }
  }

  private void check(boolean condition, Violation violation, String format, Object... arguments) {
    checker.check(condition, violation, "queue " + queue.name() + ": " + format, arguments);
  }
}
