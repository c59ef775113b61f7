package io.millrace.tools.records;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.errors.PostponedException;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * The handler of {@code consume --group} and {@code --queue}. It simulates work, prints each
 * record, and signals when the run should end. Thread-safe.
 */
final class PrintingHandler implements RecordHandler<byte[], byte[]> {
  private static final long CHECK_MILLIS = 200;

  /**
   * The simulated work and the conditions that end the run.
   *
   * @param workNanos the processing time of each record
   * @param failShare the fraction of attempts that fail, from 0 to 1
   * @param maxRecords the number of records to print, or 0 for no limit
   * @param idle the maximum time without progress, or zero for no limit
   */
  record Behaviour(long workNanos, double failShare, long maxRecords, Duration idle) {}

  /** The failure of an attempt that {@code --fail-rate} has chosen. */
  static final class SimulatedFailure extends RuntimeException {
    private static final long serialVersionUID = 1L;

    SimulatedFailure() {
      super("failed by --fail-rate");
    }
  }

  private final RecordFormat format;
  private final PrintStream out;
  private final Behaviour behaviour;
  private final AtomicLong begun = new AtomicLong();
  private final AtomicLong written = new AtomicLong();
  private final CountDownLatch stop = new CountDownLatch(1);
  private final AtomicInteger handling = new AtomicInteger();
  private volatile @Nullable Throwable failure;

  PrintingHandler(RecordFormat format, PrintStream out, Behaviour behaviour) {
    this.format = format;
    this.out = out;
    this.behaviour = behaviour;
  }

  @Override
  public void handle(ConsumerRecord<byte[], byte[]> record) throws IOException {
    handle(record, null);
  }

  void handle(ConsumerRecord<byte[], byte[]> record, @Nullable Integer deliveryCount)
      throws IOException {
    handling.incrementAndGet();
    try {
      work(record, deliveryCount);
    } finally {
      handling.decrementAndGet();
    }
  }

  private void work(ConsumerRecord<byte[], byte[]> record, @Nullable Integer deliveryCount)
      throws IOException {
    if (behaviour.maxRecords() > 0 && begun.incrementAndGet() > behaviour.maxRecords()) {
      throw new PostponedException("--count is reached");
    }
    if (behaviour.workNanos() > 0) {
      LockSupport.parkNanos(behaviour.workNanos());
    }
    if (behaviour.failShare() > 0
        && ThreadLocalRandom.current().nextDouble() < behaviour.failShare()) {
      begun.decrementAndGet();
      throw new SimulatedFailure();
    }
    synchronized (out) {
      format.write(record, deliveryCount, out);
      if (out.checkError()) {
        // The pipe was closed, for example by head(1), or the disk is full.
        stop.countDown();
        throw new PostponedException("the output cannot be written");
      }
    }
    if (behaviour.maxRecords() > 0 && written.incrementAndGet() >= behaviour.maxRecords()) {
      stop.countDown();
    }
  }

  boolean simulatesWork() {
    return behaviour.workNanos() > 0 || behaviour.failShare() > 0;
  }

  /**
   * Prints records with a single flush, and returns those that were certainly written. For use by
   * one thread, instead of {@link #handle}.
   */
  List<ConsumerRecord<byte[], byte[]>> printAll(List<ConsumerRecord<byte[], byte[]>> records)
      throws IOException {
    long remaining =
        behaviour.maxRecords() == 0 ? Long.MAX_VALUE : behaviour.maxRecords() - written.get();
    var printed = records.subList(0, (int) Math.min(records.size(), remaining));
    handling.incrementAndGet();
    try {
      for (var record : printed) {
        format.write(record, null, out);
      }
      boolean failed = out.checkError();
      if (failed || printed.size() == remaining) {
        stop();
      }
      written.addAndGet(printed.size());
      return failed ? List.of() : printed;
    } finally {
      handling.decrementAndGet();
    }
  }

  boolean isStopped() {
    return stop.getCount() == 0;
  }

  void stop() {
    stop.countDown();
  }

  /** Ends the run with an error. */
  void fail(Throwable error) {
    failure = error;
    stop();
  }

  void checkNotFailed() {
    if (failure != null) {
      throw new CommandException("cannot consume: %s", failure.getMessage());
    }
  }

  /** Waits for a moment, and returns whether the run should end. */
  boolean awaitStop() throws InterruptedException {
    return stop.await(CHECK_MILLIS, TimeUnit.MILLISECONDS);
  }

  boolean isBusy() {
    return handling.get() > 0;
  }

  boolean exceedsTimeout(long idleNanos) {
    return !behaviour.idle().isZero() && idleNanos >= behaviour.idle().toNanos();
  }
}
