package io.millrace.tools.records;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;

/**
 * Runs {@code consume --group}: a subscription whose handler prints each record. {@link #stop} may
 * be called from any thread.
 */
final class GroupConsumeRun {
  private static final long CHECK_MILLIS = 200;
  private static final long HEALTH_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(10);

  /** The minimum wait for a first partition. It outlasts the session of a crashed predecessor. */
  private static final long ASSIGNMENT_WAIT_NANOS = TimeUnit.SECONDS.toNanos(15);

  /**
   * The simulated work and the conditions that end the run.
   *
   * @param workNanos the processing time of each record
   * @param failShare the fraction of attempts that fail, from 0 to 1
   * @param maxRecords the number of records to print, or 0 for no limit
   * @param idle the maximum time without progress, or zero for no limit
   */
  record Behaviour(long workNanos, double failShare, long maxRecords, Duration idle) {}

  private final MillraceClient client;
  private final ConsumerConfig config;
  private final RecordFormat format;
  private final PrintStream out;
  private final Behaviour behaviour;
  private final AtomicLong begun = new AtomicLong();
  private final AtomicLong written = new AtomicLong();
  private final CountDownLatch stop = new CountDownLatch(1);
  private final AtomicInteger handling = new AtomicInteger();
  private final long startNanos = System.nanoTime();
  private volatile Throwable failure;

  GroupConsumeRun(
      MillraceClient client,
      ConsumerConfig.Builder config,
      RecordFormat format,
      PrintStream out,
      Behaviour behaviour) {
    this.client = client;
    this.config = config.errorListener(this::onError).build();
    this.format = format;
    this.out = out;
    this.behaviour = behaviour;
  }

  /** Consumes until a limit is reached or the run is stopped. Throws if it could not consume. */
  ConsumerStats run(Progress progress) throws InterruptedException {
    Subscription subscription = client.subscribe(config, this::handle);
    try {
      monitor(subscription, progress);
    } finally {
      progress.clear();
      // With --ack none, the records in flight never finish.
      subscription.close(config.ackMode() == AckMode.MANUAL ? Duration.ZERO : CLOSE_TIMEOUT);
    }
    subscription.awaitTermination();
    if (failure != null) {
      throw new CommandException("cannot consume: %s", failure.getMessage());
    }
    return subscription.stats();
  }

  private void onError(Throwable error) {
    failure = error;
    stop();
  }

  private void monitor(Subscription subscription, Progress progress) throws InterruptedException {
    long activeNanos = startNanos;
    long healthNanos = startNanos;
    long finished = 0;
    boolean assigned = false;
    String shownHealth = "";
    ConsumerStats shownStats = null;
    while (!stop.await(CHECK_MILLIS, TimeUnit.MILLISECONDS)) {
      long now = System.nanoTime();
      ConsumerStats stats = subscription.stats();
      if (finished(stats) != finished || (!assigned && !subscription.assignment().isEmpty())) {
        assigned = true;
        finished = finished(stats);
        activeNanos = now;
      }
      long idleNanos = handling.get() > 0 ? 0 : now - activeNanos;
      boolean timedOut = !behaviour.idle().isZero() && idleNanos >= behaviour.idle().toNanos();
      if (timedOut && assigned) {
        return;
      }
      if (timedOut && idleNanos >= ASSIGNMENT_WAIT_NANOS) {
        throw new CommandException("no partition was assigned: %s", subscription.health());
      }
      if (Math.min(idleNanos, now - healthNanos) >= HEALTH_INTERVAL_NANOS) {
        healthNanos = now;
        String health = subscription.health();
        if (!health.equals(shownHealth)) {
          shownHealth = health;
          progress.step(health);
        }
      }
      if (progress.due() && !stats.equals(shownStats)) {
        shownStats = stats;
        progress.show(summary(stats));
      }
    }
  }

  private static long finished(ConsumerStats stats) {
    return stats.handled() + stats.deadLetters() + stats.dropped();
  }

  String summary(ConsumerStats stats) {
    double seconds = Math.max((System.nanoTime() - startNanos) / 1e9, 1e-3);
    StringBuilder text =
        new StringBuilder(Formats.count(stats.handled(), "record"))
            .append(" handled, ")
            .append(Formats.count(Math.round(stats.handled() / seconds)))
            .append(" records/s");
    add(text, stats.failed(), "failed attempts");
    add(text, stats.deadLetters(), "dead letters");
    add(text, stats.recordsLost(), "deleted by retention");
    add(text, stats.staleResults(), "handled after the partition was lost");
    return text.append(", ").append(stats.unacknowledged()).append(" unacknowledged").toString();
  }

  private static void add(StringBuilder text, long count, String label) {
    if (count > 0) {
      text.append(", ").append(Formats.count(count)).append(' ').append(label);
    }
  }

  private void handle(ConsumerRecord<byte[], byte[]> record) throws IOException {
    handling.incrementAndGet();
    try {
      work(record);
    } finally {
      handling.decrementAndGet();
    }
  }

  private void work(ConsumerRecord<byte[], byte[]> record) throws IOException {
    if (behaviour.maxRecords() > 0 && begun.incrementAndGet() > behaviour.maxRecords()) {
      throw new PostponedException("--max is reached");
    }
    if (behaviour.workNanos() > 0) {
      LockSupport.parkNanos(behaviour.workNanos());
    }
    if (behaviour.failShare() > 0
        && ThreadLocalRandom.current().nextDouble() < behaviour.failShare()) {
      begun.decrementAndGet();
      throw new RetryableFailureException("failed by --fail-rate");
    }
    synchronized (out) {
      format.write(record, out);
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

  void stop() {
    stop.countDown();
  }
}
