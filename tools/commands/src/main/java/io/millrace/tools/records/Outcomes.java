package io.millrace.tools.records;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Waits;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.BiConsumer;

/** Counts the outcomes of sends, and groups the failures by error. Thread-safe. */
public final class Outcomes {
  /**
   * The records that failed with the same error code and outcome.
   *
   * @param firstRecord position of the first of them in send order, starting at 1
   */
  public record Failure(
      ErrorCode code, Outcome outcome, long records, long firstRecord, String text) {
    private Failure plus(Failure other) {
      Failure first = firstRecord <= other.firstRecord ? this : other;
      return new Failure(code, outcome, records + other.records, first.firstRecord, first.text);
    }
  }

  private record Kind(ErrorCode code, Outcome outcome) {}

  private final AtomicLong sent = new AtomicLong();
  private final LongAdder done = new LongAdder();
  private final Map<Kind, Failure> failures = new ConcurrentHashMap<>();

  /**
   * Counts a send. The callback runs before its outcome is counted, so its effects are visible once
   * {@link #inFlight} is zero.
   */
  public <T> void track(CompletableFuture<T> send, BiConsumer<T, Throwable> callback) {
    long number = sent.incrementAndGet();
    send.whenComplete(
        (ack, error) -> {
          callback.accept(ack, error);
          if (error == null) {
            done.increment();
          } else {
            addFailure(number, error);
          }
        });
  }

  private void addFailure(long number, Throwable error) {
    ErrorCode code = error instanceof MillraceException e ? e.code() : ErrorCode.SERVER_ERROR;
    var failure =
        new Failure(code, outcomeOf(error), 1, number, String.valueOf(error.getMessage()));
    failures.merge(new Kind(code, failure.outcome()), failure, Failure::plus);
  }

  /** Returns the outcome that an error reports, or unknown if it reports none. */
  public static Outcome outcomeOf(Throwable error) {
    return error instanceof MillraceException e ? e.outcome() : Outcome.UNKNOWN;
  }

  public long sent() {
    return sent.get();
  }

  public long done() {
    return done.sum();
  }

  public long notDone() {
    return count(Outcome.NOT_DONE);
  }

  public long unknown() {
    return count(Outcome.UNKNOWN);
  }

  public long failed() {
    return failures.values().stream().mapToLong(Failure::records).sum();
  }

  public long inFlight() {
    return sent() - done() - failed();
  }

  private long count(Outcome outcome) {
    return failures().stream()
        .filter(f -> f.outcome() == outcome)
        .mapToLong(Failure::records)
        .sum();
  }

  /** Waits for all outcomes. A producer's flush can return before the callbacks have run. */
  public void awaitAll(Duration timeout) throws InterruptedException {
    if (!Waits.until(timeout, () -> inFlight() == 0)) {
      throw new CommandException("no response for %,d records (outcome unknown)", inFlight());
    }
  }

  /** Returns the failures in the order of their first records. */
  public List<Failure> failures() {
    return failures.values().stream().sorted(Comparator.comparing(Failure::firstRecord)).toList();
  }

  public Rows failureRows() {
    var rows = Rows.of("error", "outcome", "records", "firstRecord", "text");
    failures()
        .forEach(f -> rows.add(f.code(), f.outcome(), f.records(), f.firstRecord(), f.text()));
    return rows;
  }

  @Override
  public String toString() {
    return String.format(
        Locale.ROOT, "%,d acked, %,d not stored, %,d unknown", done(), notDone(), unknown());
  }
}
