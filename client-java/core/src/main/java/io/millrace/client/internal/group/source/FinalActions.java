package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.internal.engine.Engine;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.Stall;
import io.millrace.client.internal.group.GroupErrors;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Applies the final action of the {@link FailurePolicy} to records that have no attempts left. A
 * dead-lettered record is acknowledged only after its copy is. Guarded by the session lock.
 */
final class FinalActions {

  private static final Logger LOG = LoggerFactory.getLogger(FinalActions.class);
  private static final Backoff PUBLISH_BACKOFF = new Backoff(100, 5_000);

  /** The approximate heap usage of a dead letter without its stack trace and reason. */
  private static final int LETTER_BYTES = 1_024;

  private record DeadLetter(
      PendingRecord source, String topic, FailureHeaders headers, long bytes, Runnable onDone) {}

  /** Stops the member for the final action STOP. */
  Consumer<Throwable> stop;

  private final GroupSession session;
  private final ConsumerConfig config;
  private final FailurePublisher publisher;
  private final Map<PendingRecord, Stall> stalled = new LinkedHashMap<>();
  private final RateLimitedLog actionLog;
  private final RateLimitedLog stallLog;
  private long waitingBytes;

  FinalActions(GroupSession session, FailurePublisher publisher) {
    this.session = session;
    this.stop = session::fail;
    this.config = session.config();
    this.publisher = publisher;
    this.actionLog = session.newLog();
    this.stallLog = session.newLog();
  }

  /** Calls {@code onDone} under the lock when the next record with the same key may run. */
  void apply(PendingRecord record, Failure failure, Runnable onDone) {
    record.givenUp = true;
    String summary = Engine.describe(record, Math.max(1, record.failures));
    switch (config.failurePolicy().finalAction()) {
      case DEAD_LETTER -> deadLetter(record, failure, onDone);
      case STOP ->
          stop.accept(
              new IllegalStateException(
                  summary + ", and the final action is STOP: " + failure.reason(),
                  failure.cause()));
      case DROP -> {
        drop(record, summary, failure.cause());
        onDone.run();
      }
    }
  }

  private void deadLetter(PendingRecord source, Failure failure, Runnable onDone) {
    ConsumerRecord<?, ?> record = source.record();
    String topic = ConsumerConfig.deadLetterTopic(record.topic(), config.group());
    String reason = FailureHeaders.reasonOf(failure.cause());
    actionLog.warn(
        "moving " + source + " to dead-letter topic " + topic + ": " + reason, failure.cause());
    String stack = FailureHeaders.stackOf(failure.cause());
    long nowMillis = System.currentTimeMillis();
    long failingNanos = Math.max(0, Ticks.now() - source.failingSinceNanos);
    var headers =
        new FailureHeaders(
            record.topic(),
            record.partition(),
            record.offset(),
            record.timestampMillis(),
            config.group(),
            Math.max(1, source.failures),
            failure.kind(),
            reason,
            stack,
            nowMillis - TimeUnit.NANOSECONDS.toMillis(failingNanos),
            nowMillis);
    long bytes = LETTER_BYTES + reason.length() + stack.length();
    source.addBytes(bytes);
    waitingBytes += bytes;
    publish(new DeadLetter(source, topic, headers, bytes, onDone), 0);
  }

  private void publish(DeadLetter letter, int retries) {
    SessionLock lock = session.lock();
    lock.defer(
        () ->
            publisher.send(
                letter.topic(),
                letter.source(),
                letter.headers(),
                error -> lock.run(() -> onPublished(letter, retries, error))));
  }

  private void onPublished(DeadLetter letter, int retries, Throwable error) {
    PendingRecord source = letter.source();
    if (error == null) {
      session.counters().deadLetters++;
      session.acknowledge(source);
    } else if (config.ackMode() != AckMode.AT_MOST_ONCE && !source.partition().isActive()) {
      session.abandon(source);
    } else if (session.isStopped()) {
      drop(source, "failed to dead-letter " + source, error);
    } else {
      retryOrStop(letter, retries, error);
      return;
    }
    stalled.remove(source);
    waitingBytes -= letter.bytes();
    letter.onDone().run();
  }

  private void retryOrStop(DeadLetter letter, int retries, Throwable error) {
    String reason =
        letter.source() + " cannot be copied to " + letter.topic() + ": " + error.getMessage();
    if (error instanceof MillraceException e && !GroupErrors.isFatal(e)) {
      Stall earlier = stalled.get(letter.source());
      stalled.put(
          letter.source(), new Stall(earlier == null ? Ticks.now() : earlier.sinceNanos(), reason));
      stallLog.warn(reason + "; retrying", null);
      session.schedule(() -> publish(letter, retries + 1), PUBLISH_BACKOFF.nanos(retries));
    } else {
      session.fail(new IllegalStateException(reason, error));
    }
  }

  private void drop(PendingRecord record, String summary, Throwable cause) {
    if (!actionLog.warn(summary + "; dropping it", cause)) {
      // Nothing else remains of the record, so the rate limit omits only the stack trace.
      String reason = FailureHeaders.reasonOf(cause);
      session
          .lock()
          .defer(() -> LOG.warn("Group {}: {}; dropping it: {}", config.group(), summary, reason));
    }
    session.counters().dropped++;
    session.acknowledge(record);
  }

  /** Returns how much memory the unwritten dead letters take, beyond that of their records. */
  long waitingBytes() {
    return waitingBytes;
  }

  /** Describes the oldest dead letter that cannot be written. */
  Optional<Stall> stall() {
    return stalled.values().stream().findFirst();
  }
}
