package io.millrace.tools.records;

import io.millrace.client.MillraceClient;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.RetryableFailureException;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Stopwatch;
import java.io.IOException;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.atomic.LongAdder;
import java.util.function.Supplier;

/** Runs {@code consume --queue}. A record counts only once its ack is confirmed. */
final class QueueConsumeRun {
  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(10);
  private static final Duration OUTAGE_NOTICE = Duration.ofSeconds(10);

  /** How long an error may outlast {@code --timeout}. A change of leader takes less. */
  private static final Duration OUTAGE_GRACE = Duration.ofSeconds(5);

  /** The time that a partition gets after an error to deliver what it has. */
  private static final Duration RECOVERY_WAIT = Duration.ofSeconds(1);

  private final PrintingHandler handler;
  private final Progress progress;
  private final Outcomes acks = new Outcomes();
  private final LongAdder failedAttempts = new LongAdder();
  private volatile Stopwatch idle = Stopwatch.start();

  QueueConsumeRun(PrintingHandler handler, Progress progress) {
    this.handler = handler;
    this.progress = progress;
  }

  /** Consumes until the handler ends the run. Throws if it could not consume or acknowledge. */
  void run(MillraceClient client, QueueConsumerConfig.Builder config) throws InterruptedException {
    QueueSubscription subscription =
        client.subscribeQueue(config.errorListener(handler::fail).build(), this::handle);
    try {
      monitor(subscription::lastError);
    } finally {
      progress.clear();
      subscription.close(CLOSE_TIMEOUT);
    }
    handler.checkNotFailed();
    acks.awaitAll(CLOSE_TIMEOUT);
    progress.step(summary());
    if (acks.failed() > 0) {
      throw new CommandException(
          "%s may be redelivered: %s",
          Formats.count(acks.failed(), "printed record"), acks.failures().get(0).text());
    }
  }

  private void handle(QueueRecord<byte[], byte[]> record) throws IOException {
    try {
      handler.handle(record.record(), record.deliveryCount());
      acks.track(record.ack(), (done, error) -> {});
    } catch (PostponedException runIsEnding) {
      record.release();
    } catch (RetryableFailureException e) {
      failedAttempts.increment();
      throw e;
    } finally {
      idle = Stopwatch.start();
    }
  }

  /**
   * Shows progress until the run ends. An outage must not look like an empty queue, so it fails a
   * run that times out. But a leader that happens to move at that moment is not an outage.
   */
  void monitor(Supplier<Optional<MillraceException>> lastError) throws InterruptedException {
    String shown = "";
    Stopwatch sinceError = null;
    while (!handler.awaitStop()) {
      Optional<MillraceException> error = lastError.get();
      long idleNanos = handler.isBusy() ? 0 : idle.nanos();
      if (error.isPresent()) {
        sinceError = Stopwatch.start();
        if (handler.exceedsTimeout(idleNanos - OUTAGE_GRACE.toNanos())) {
          handler.fail(error.get());
          return;
        }
      } else if (handler.exceedsTimeout(idleNanos)
          && (sinceError == null || sinceError.hasElapsed(RECOVERY_WAIT))) {
        return;
      }
      String status =
          error.isPresent() && idle.hasElapsed(OUTAGE_NOTICE)
              ? "retrying: " + error.get().getMessage()
              : "so far: " + summary();
      if (!status.equals(shown) && progress.due()) {
        shown = status;
        progress.show("%s", status);
      }
    }
  }

  private String summary() {
    String text = Formats.count(acks.done(), "record") + " acknowledged";
    long failed = failedAttempts.sum();
    return failed == 0 ? text : text + ", " + Formats.count(failed, "failed attempt");
  }
}
