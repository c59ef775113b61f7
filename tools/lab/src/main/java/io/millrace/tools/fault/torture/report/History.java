package io.millrace.tools.fault.torture.report;

import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.records.Outcomes;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** The operations and faults of a run. Times are seconds since its start. Thread-safe. */
public final class History {

  /** The operation whose latency the report draws. */
  public static final String PRODUCE = "produce";

  /** How an operation ended. {@code FAIL} promises that it had no effect. */
  public enum Status {
    OK,
    FAIL,
    UNKNOWN
  }

  record Operation(String name, String details, double invoked, double completed, Status status) {
    long millis() {
      return Math.round((completed - invoked) * 1000);
    }
  }

  /** The time during which a fault was active. An active fault ends at infinity. */
  record Band(Fault fault, int broker, double start, double end) {}

  /** The result of a call. The value is null unless the status is {@code OK}. */
  public record Result<T>(Status status, T value) {
    public boolean isOk() {
      return status == Status.OK;
    }
  }

  private final LongSupplier nanoClock;
  private final long startNanos;
  private final Instant startTime = Instant.now().truncatedTo(ChronoUnit.MILLIS);
  private final List<Operation> operations = new ArrayList<>();
  private final List<Band> bands = new ArrayList<>();

  public History() {
    this(System::nanoTime);
  }

  /** Creates a history that starts now on a monotonic clock, in nanoseconds. */
  public History(LongSupplier nanoClock) {
    this.nanoClock = nanoClock;
    this.startNanos = nanoClock.getAsLong();
  }

  /** Invokes an operation, waits for it and records it. Throws if the client never completes it. */
  public <T> Result<T> call(String name, Object arguments, Supplier<Future<T>> operation)
      throws InterruptedException {
    long invoked = nanoClock.getAsLong();
    try {
      T value = Calls.await(operation.get(), TestCluster.RECOVERY_TIMEOUT);
      return new Result<>(completed(name, arguments + " -> " + value, invoked, null), value);
    } catch (MillraceException e) {
      return new Result<>(completed(name, arguments.toString(), invoked, e), null);
    }
  }

  /** Repeats an idempotent operation that must eventually succeed on a healthy cluster. */
  public <T> T retry(String name, Object arguments, Supplier<Future<T>> operation)
      throws InterruptedException {
    var result = new AtomicReference<Result<T>>();
    Waits.until(
        TestCluster.RECOVERY_TIMEOUT,
        200,
        () -> {
          result.set(call(name, arguments, operation));
          return result.get().isOk();
        });
    if (!result.get().isOk()) {
      throw new CommandException("%s %s keeps failing", name, arguments);
    }
    return result.get().value();
  }

  /** Records an operation that has just ended. The error is null if it succeeded. */
  public synchronized Status completed(
      String name, String details, long invokedNanos, Throwable error) {
    Status status = Status.OK;
    if (error != null) {
      status = Outcomes.outcomeOf(error) == Outcome.NOT_DONE ? Status.FAIL : Status.UNKNOWN;
    }
    String text = error == null ? details : details + " -> " + abbreviate(error.getMessage());
    double invoked = (invokedNanos - startNanos) / 1e9;
    operations.add(new Operation(name, text, invoked, seconds(), status));
    return status;
  }

  /** An error may quote a huge field of the request. */
  private static String abbreviate(String message) {
    return String.format("%.1000s", message);
  }

  public synchronized void faultStarted(Fault fault, int broker) {
    bands.add(new Band(fault, broker, seconds(), Double.POSITIVE_INFINITY));
    completed("fault", fault + " " + broker, nanoClock.getAsLong(), null);
  }

  public synchronized void faultsEnded() {
    bands.replaceAll(
        band -> new Band(band.fault, band.broker, band.start, Math.min(band.end, seconds())));
    completed("heal", "", nanoClock.getAsLong(), null);
  }

  /** Returns whether a fault was active at any time in the interval. */
  public synchronized boolean wasActive(Fault fault, double from, double to) {
    return bands.stream()
        .anyMatch(band -> band.fault == fault && band.start <= to && band.end >= from);
  }

  public double seconds() {
    return (nanoClock.getAsLong() - startNanos) / 1e9;
  }

  public synchronized Report report(List<String> violations) {
    return new Report(
        startTime, seconds(), List.copyOf(operations), List.copyOf(bands), violations);
  }
}
