package io.millrace.tools.records;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.Subscription;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;

/**
 * Runs {@code consume --group}. A record must be flushed before it is acknowledged, which costs a
 * subscription one system call per record. So unless the options need a subscription, the run polls
 * and flushes once per poll.
 */
final class GroupConsumeRun {
  private static final long HEALTH_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(1);
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(10);

  /** The minimum wait for a first partition. It outlasts the session of a crashed predecessor. */
  private static final long ASSIGNMENT_WAIT_NANOS = TimeUnit.SECONDS.toNanos(15);

  private final MillraceClient client;
  private final ConsumerConfig config;
  private final PrintingHandler handler;
  private final OutageCheck outages;
  private final boolean polls;
  private final Stopwatch elapsed = Stopwatch.start();

  GroupConsumeRun(
      MillraceClient client,
      ConsumerConfig.Builder config,
      PrintingHandler handler,
      OutageCheck outages) {
    this.client = client;
    ConsumerConfig requested = config.errorListener(handler::fail).build();
    this.polls =
        requested.workers() == 1
            && requested.ackMode() == AckMode.AT_LEAST_ONCE
            && !handler.simulatesWork();
    this.config = polls ? config.ackMode(AckMode.MANUAL).build() : requested;
    this.handler = handler;
    this.outages = outages;
  }

  /** Consumes until a limit is reached or the run is stopped. Throws if it could not consume. */
  ConsumerStats run(Progress progress) throws InterruptedException {
    GroupMember member = polls ? poll(progress) : subscribe(progress);
    handler.checkNotFailed();
    return member.stats();
  }

  private GroupMember poll(Progress progress) throws InterruptedException {
    var consumer = client.consumer(config);
    Future<Void> printer = Threads.start("millrace-printer", () -> printUntilStopped(consumer));
    boolean finished;
    try {
      monitor(consumer, progress);
    } finally {
      progress.clear();
      handler.stop();
      consumer.wakeup();
      finished = Waits.until(CLOSE_TIMEOUT, printer::isDone); // A full pipe blocks the printer.
      consumer.close(CLOSE_TIMEOUT);
    }
    if (finished) {
      Calls.await(printer, Duration.ZERO);
    }
    return consumer;
  }

  private Void printUntilStopped(Consumer<byte[], byte[]> consumer) throws IOException {
    try {
      while (!handler.isStopped()) {
        handler.printAll(consumer.poll(POLL_TIMEOUT)).forEach(consumer::ack);
      }
      return null;
    } finally {
      handler.stop();
    }
  }

  private GroupMember subscribe(Progress progress) throws InterruptedException {
    Subscription subscription = client.subscribe(config, handler);
    try {
      monitor(subscription, progress);
    } finally {
      progress.clear();
      // With --ack none, the records in flight never finish.
      subscription.close(config.ackMode() == AckMode.MANUAL ? Duration.ZERO : CLOSE_TIMEOUT);
    }
    subscription.awaitTermination();
    return subscription;
  }

  private void monitor(GroupMember member, Progress progress) throws InterruptedException {
    long activeNanos = elapsed.startNanos();
    long healthNanos = elapsed.startNanos();
    long finished = 0;
    boolean assigned = false;
    String shownHealth = "";
    ConsumerStats shownStats = null;
    while (!handler.awaitStop()) {
      long now = System.nanoTime();
      ConsumerStats stats = member.stats();
      if (finished(stats) != finished || (!assigned && !member.assignment().isEmpty())) {
        assigned = true;
        finished = finished(stats);
        activeNanos = now;
      }
      long idleNanos = handler.isBusy() ? 0 : now - activeNanos;
      boolean timedOut = handler.exceedsTimeout(idleNanos);
      if (outages.isIdle(timedOut && assigned, member::problem)) {
        return;
      }
      if (timedOut && !assigned && idleNanos >= ASSIGNMENT_WAIT_NANOS) {
        throw new CommandException("no partition was assigned: %s", member.health());
      }
      if (Math.min(idleNanos, now - healthNanos) >= HEALTH_INTERVAL_NANOS) {
        healthNanos = now;
        String health = member.health();
        if (!health.equals(shownHealth)) {
          shownHealth = health;
          progress.step(health);
        }
      }
      if (progress.due() && !stats.equals(shownStats)) {
        shownStats = stats;
        progress.show("so far: " + summary(stats));
      }
    }
  }

  private static long finished(ConsumerStats stats) {
    return stats.handled() + stats.deadLetters() + stats.dropped();
  }

  String summary(ConsumerStats stats) {
    StringBuilder text =
        new StringBuilder(Formats.count(stats.handled(), "record"))
            .append(" handled, ")
            .append(Formats.count(elapsed.rate(stats.handled())))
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
}
