package io.millrace.tools.records;

import io.millrace.client.MillraceClient;
import io.millrace.client.errors.PostponedException;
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

  private final PrintingHandler handler;
  private final OutageCheck outages;
  private final Progress progress;
  private final Outcomes acks = new Outcomes();
  private final LongAdder failedAttempts = new LongAdder();
  private volatile Stopwatch idle = Stopwatch.start();

  QueueConsumeRun(PrintingHandler handler, OutageCheck outages, Progress progress) {
    this.handler = handler;
    this.outages = outages;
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
    } catch (PrintingHandler.SimulatedFailure e) {
      failedAttempts.increment();
      throw e;
    } finally {
      idle = Stopwatch.start();
    }
  }

  /** Shows progress until the run ends. */
  private void monitor(Supplier<Optional<MillraceException>> lastError)
      throws InterruptedException {
    String shown = "";
    while (!handler.awaitStop()) {
      Optional<MillraceException> error = lastError.get();
      long idleNanos = handler.isBusy() ? 0 : idle.nanos();
      if (outages.isIdle(
          handler.exceedsTimeout(idleNanos), () -> error.map(Throwable::getMessage))) {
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
