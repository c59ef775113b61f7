package io.millrace.tools.records;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import java.time.Duration;
import java.util.concurrent.TimeUnit;

/** Runs {@code consume --group}: a subscription whose handler prints each record. */
final class GroupConsumeRun {
  private static final long HEALTH_INTERVAL_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(10);

  /** The minimum wait for a first partition. It outlasts the session of a crashed predecessor. */
  private static final long ASSIGNMENT_WAIT_NANOS = TimeUnit.SECONDS.toNanos(15);

  private final MillraceClient client;
  private final ConsumerConfig config;
  private final PrintingHandler handler;
  private final long startNanos = System.nanoTime();

  GroupConsumeRun(MillraceClient client, ConsumerConfig.Builder config, PrintingHandler handler) {
    this.client = client;
    this.config = config.errorListener(handler::fail).build();
    this.handler = handler;
  }

  /** Consumes until a limit is reached or the run is stopped. Throws if it could not consume. */
  ConsumerStats run(Progress progress) throws InterruptedException {
    Subscription subscription = client.subscribe(config, handler);
    try {
      monitor(subscription, progress);
    } finally {
      progress.clear();
      // With --ack none, the records in flight never finish.
      subscription.close(config.ackMode() == AckMode.MANUAL ? Duration.ZERO : CLOSE_TIMEOUT);
    }
    subscription.awaitTermination();
    handler.checkNotFailed();
    return subscription.stats();
  }

  private void monitor(Subscription subscription, Progress progress) throws InterruptedException {
    long activeNanos = startNanos;
    long healthNanos = startNanos;
    long finished = 0;
    boolean assigned = false;
    String shownHealth = "";
    ConsumerStats shownStats = null;
    while (!handler.awaitStop()) {
      long now = System.nanoTime();
      ConsumerStats stats = subscription.stats();
      if (finished(stats) != finished || (!assigned && !subscription.assignment().isEmpty())) {
        assigned = true;
        finished = finished(stats);
        activeNanos = now;
      }
      long idleNanos = handler.isBusy() ? 0 : now - activeNanos;
      boolean timedOut = handler.exceedsTimeout(idleNanos);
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
}
