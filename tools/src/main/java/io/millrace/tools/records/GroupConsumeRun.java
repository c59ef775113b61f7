package io.millrace.tools.records;

import io.millrace.client.consumer.Subscription;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.tools.cli.Formats;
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
 * A member of a group that writes what it handles.
 *
 * <p>Threads: {@link #run} on one thread; the handler on the consumer's workers, which write one
 * after the other; {@link #stop} from any.
 */
final class GroupConsumeRun {
  private static final long LOOK_MILLIS = 200;

  /** So long without a record before anybody is told why. */
  private static final long QUIET_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long TROUBLE_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final long CLOSE_MILLIS = 10_000;

  /**
   * What every call of the handler does, and when to end.
   *
   * @param workNanos it takes so long
   * @param failShare so many of the calls fail, 0 to 1
   * @param maxRecords 0: no limit
   * @param idle longest time in which no record is done with and none is being handled; zero: no
   *     limit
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

  GroupConsumeRun(
      MillraceClient client,
      ConsumerConfig config,
      RecordFormat format,
      PrintStream out,
      Behaviour behaviour) {
    this.client = client;
    this.config = config;
    this.format = format;
    this.out = out;
    this.behaviour = behaviour;
  }

  /** Returns what the consumer has done. */
  ConsumerStats run(Progress progress) throws InterruptedException {
    Subscription consumer = client.subscribe(config, this::handle);
    try {
      long saidNanos = startNanos;
      String said = "";
      ConsumerStats shown = null;
      long done = 0;
      long doneNanos = startNanos;
      while (!stop.await(LOOK_MILLIS, TimeUnit.MILLISECONDS)) {
        long now = System.nanoTime();
        ConsumerStats stats = consumer.stats();
        if (done(stats) != done) {
          done = done(stats);
          doneNanos = now;
        }
        long quiet = handling.get() > 0 ? 0 : now - doneNanos;
        if (!behaviour.idle().isZero() && quiet >= behaviour.idle().toNanos()) {
          break;
        }
        if (quiet >= QUIET_NANOS && now - saidNanos >= TROUBLE_NANOS) {
          saidNanos = now;
          String health = consumer.health();
          if (!health.equals(said)) {
            said = health;
            progress.step(health);
          }
        }
        if (progress.due() && !stats.equals(shown)) {
          shown = stats;
          progress.show(summary(stats));
        }
      }
      progress.clear();
    } finally {
      // What nobody acknowledges is not worth waiting for.
      consumer.close(Duration.ofMillis(config.ackMode() == AckMode.MANUAL ? 0 : CLOSE_MILLIS));
    }
    return consumer.stats();
  }

  /** Records that the group need not think of any more here, whatever became of them. */
  private static long done(ConsumerStats stats) {
    return stats.handled() + stats.toRetryTopics() + stats.deadLetters() + stats.dropped();
  }

  String summary(ConsumerStats stats) {
    double seconds = Math.max((System.nanoTime() - startNanos) / 1e9, 1e-3);
    StringBuilder text =
        new StringBuilder(Formats.count(stats.handled(), "record"))
            .append(" handled, ")
            .append(Formats.count(Math.round(stats.handled() / seconds)))
            .append(" records/s");
    add(text, stats.failed(), "failed calls");
    add(text, stats.toRetryTopics(), "to retry topics");
    add(text, stats.deadLetters(), "dead letters");
    add(text, stats.recordsLost(), "lost by retention");
    add(text, stats.staleResults(), "handled though the partition had gone");
    return text.append(", ").append(stats.unacknowledged()).append(" in hand").toString();
  }

  private static void add(StringBuilder text, long count, String what) {
    if (count > 0) {
      text.append(", ").append(Formats.count(count)).append(' ').append(what);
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
        // The reader of a pipe has seen enough, as head(1) does, or the disk is full.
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
