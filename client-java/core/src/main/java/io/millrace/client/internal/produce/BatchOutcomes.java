package io.millrace.client.internal.produce;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.DeliveryTimeoutException;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.LeaderHint;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.ProduceResult;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Decides whether a batch is acknowledged, retried or failed after each produce attempt. Runs on
 * the sender thread; the futures complete on the callback thread.
 */
final class BatchOutcomes {

  private static final Logger LOG = LoggerFactory.getLogger(BatchOutcomes.class);

  /** How long the broker that answers a metadata request may be behind a partition leader. */
  private static final long METADATA_LAG_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** Number of retries without backoff after a leader change or a sequence gap. */
  private static final int QUICK_RETRIES = 2;

  private final Sender sender;
  private final MetadataCache metadata;
  private final Backoff backoff;

  BatchOutcomes(Sender sender, MetadataCache metadata, Backoff backoff) {
    this.sender = sender;
    this.metadata = metadata;
    this.backoff = backoff;
  }

  void onResponse(ProduceAttempt attempt, ProduceResponse response) {
    int throttleMillis = response.getContext().getThrottleMillis();
    sender.scheduler.throttle(attempt.broker, throttleMillis);
    if (response.getResultsCount() != attempt.batches.size()) {
      String text =
          "broker %s returned %s results for %s batches"
              .formatted(attempt.broker, response.getResultsCount(), attempt.batches.size());
      for (ProducerBatch batch : attempt.batches) {
        attemptFailed(attempt, batch, ErrorCode.OUTCOME_UNKNOWN, text, null, 0);
      }
      return;
    }
    for (int i = 0; i < attempt.batches.size(); i++) {
      ProducerBatch batch = attempt.batches.get(i);
      ProduceResult result = response.getResults(i);
      ErrorInfo error = result.getError();
      if (error.getCode() == 0) {
        acknowledged(batch, result);
      } else {
        attemptFailed(
            attempt,
            batch,
            ErrorCode.of(error.getCode()),
            error.getText(),
            error.hasLeader() ? error.getLeader() : null,
            throttleMillis);
      }
    }
  }

  void onFailure(ProduceAttempt attempt, MillraceException failure) {
    int throttleMillis = failure instanceof BrokerErrorException e ? e.throttleMillis() : 0;
    for (ProducerBatch batch : attempt.batches) {
      attemptFailed(attempt, batch, failure.code(), failure.getMessage(), null, throttleMillis);
    }
  }

  /** Completes a batch. A success counts even if its attempt was abandoned earlier. */
  private void acknowledged(ProducerBatch batch, ProduceResult result) {
    if (batch.completed) {
      return;
    }
    FsyncPolicy fsync = Conversions.fsync(result.getFsync());
    batch.complete(result.getBaseOffset(), result.getTerm(), fsync, result.getDuplicate());
    batch.completed = true;
    batch.queue.state.acknowledged(batch);
  }

  private void attemptFailed(
      ProduceAttempt attempt,
      ProducerBatch batch,
      ErrorCode code,
      String text,
      @Nullable LeaderHint hintOrNull,
      int throttleMillis) {
    if (batch.attempt != attempt || batch.completed) {
      return;
    }
    SequenceState queue = batch.queue.state;
    boolean maybeStored = code.outcome() == Outcome.UNKNOWN;
    if (code == ErrorCode.CLIENT_CLOSED) {
      fail(batch, new ClientClosedException("the client is closed", outcome(batch)));
      return;
    }
    boolean full = code == ErrorCode.PARTITION_FULL || code == ErrorCode.DISK_FULL;
    if (full ? sender.failsWhenFull : !isRetriable(code) && !mayHaveOutdatedChecks(batch, code)) {
      batch.maybeStored |= maybeStored;
      if (code == ErrorCode.PRODUCER_FENCED) {
        queue.producerFenced();
        sender.producerId.invalidate(queue.producerId());
      }

      fail(batch, terminal(batch, code, text));
      return;
    }
    boolean gap = code == ErrorCode.OUT_OF_ORDER_SEQUENCE || code == ErrorCode.UNKNOWN_PRODUCER;
    boolean resumed = queue.resumes(batch);
    queue.failed(batch, maybeStored, gap, text);
    if (code == ErrorCode.STALE_PARTITION_COUNT) {
      queue.neverStored(batch);
    }
    boolean quick = gap && !resumed && queue.resumes(batch);
    if (!gap && !isBackpressure(code)) {
      queue.suspectLeader(attempt.broker);
      if (hintOrNull == null) {
        metadata.refreshSoon();
      } else {
        quick |= applyLeaderHint(batch.queue, hintOrNull);
      }
    }
    if (!(quick && queue.failures() <= QUICK_RETRIES)) {
      long wait =
          Math.max(
              backoff.nanos(Math.max(0, queue.failures() - 1)),
              TimeUnit.MILLISECONDS.toNanos(throttleMillis));
      queue.waitUntil(Ticks.now() + wait);
    }
    LOG.debug("Retrying {} from sequence {}: {} {}", batch.queue, batch.sequence, code, text);
  }

  /**
   * Abandons an attempt to an unresponsive former leader, so that the batch goes to the new one.
   */
  void leaderMoved(ProducerBatch batch, int newLeader) {
    int oldLeader = requireNonNull(batch.attempt).broker;
    batch.queue.state.failed(
        batch,
        true,
        false,
        "broker " + oldLeader + " did not respond; broker " + newLeader + " is now the leader");
  }

  /** Returns true if the hint changed the known leader. */
  private boolean applyLeaderHint(PartitionQueue queue, LeaderHint hint) {
    int before = sender.scheduler.leader(queue);
    metadata.leaderHint(queue.topic, queue.topicId, queue.partition, hint);
    int after = sender.scheduler.leader(queue);
    if (after == before) {
      metadata.refreshSoon();
    }
    return after != before;
  }

  /**
   * Returns whether a batch may have been rejected because its topic has changed since the records
   * were checked: it now needs keys, or has a lower size limit. Failing the batch would fail its
   * valid records too. So it is retried until new metadata makes {@link RouteResolver} check each
   * record again.
   */
  private boolean mayHaveOutdatedChecks(ProducerBatch batch, ErrorCode code) {
    boolean keyless = code == ErrorCode.INVALID_BATCH && batch.hasKeylessRecord;
    boolean tooLarge = code == ErrorCode.RECORD_TOO_LARGE;
    if (!(keyless || tooLarge) || batch.recordCount() == 1 || batch.maybeStored) {
      return false;
    }
    batch.invalidSinceNanos = Math.min(batch.invalidSinceNanos, Ticks.now());
    boolean brokersMayDisagree =
        tooLarge && Ticks.now() - batch.invalidSinceNanos < METADATA_LAG_NANOS;
    if (brokersMayDisagree || !metadata.isRefreshedSince(batch.invalidSinceNanos)) {
      return true;
    }
    TopicView topic = metadata.view().topic(batch.queue.topic);
    return topic != null
        && (keyless
            ? topic.requiresKeys()
            : batch.bytes() > topic.maxRecordBytes() + BatchValidator.OVERHEAD_BYTES);
  }

  /** Only a leader returns these errors, so a metadata refresh would not help. */
  private static boolean isBackpressure(ErrorCode code) {
    return code == ErrorCode.THROTTLED
        || code == ErrorCode.CONCURRENT_TRANSACTION
        || code == ErrorCode.DISK_FULL
        || code == ErrorCode.PARTITION_FULL;
  }

  /** A broker may not know a new topic yet. Only the metadata decides that a topic was deleted. */
  private static boolean isRetriable(ErrorCode code) {
    return code.retriable()
        || code == ErrorCode.UNKNOWN_PRODUCER
        || code == ErrorCode.UNKNOWN_TOPIC
        || code == ErrorCode.UNKNOWN_PARTITION;
  }

  private static Outcome outcome(ProducerBatch batch) {
    return batch.maybeStored || batch.inFlight() ? Outcome.UNKNOWN : Outcome.NOT_DONE;
  }

  private static MillraceException terminal(ProducerBatch batch, ErrorCode code, String text) {
    String reason = text.isBlank() ? code.advice() : text;
    String full = "%s (%s for %s)".formatted(reason, records(batch), batch.queue);
    if (code == ErrorCode.RECORD_TOO_LARGE && !batch.maybeStored) {
      return new RecordTooLargeException(full);
    }
    Outcome outcome = batch.maybeStored ? Outcome.UNKNOWN : code.outcome();
    return BrokerErrorException.toPublic(code, full.replace(code + ": ", ""), outcome, null);
  }

  /** Fails a batch whose delivery timeout has passed and that is not in flight. */
  void expired(ProducerBatch batch) {
    boolean hasLeader = metadata.view().broker(sender.scheduler.leader(batch.queue)) != null;
    String problem =
        batch.maybeStored ? "no acknowledgement" : hasLeader ? "no write accepted" : "no leader";
    String message =
        "%s for %s within %s ms; %s %s"
            .formatted(
                problem,
                batch.queue,
                sender.config.deliveryTimeout().toMillis(),
                records(batch),
                batch.maybeStored ? "possibly stored" : "not stored");
    String last = batch.queue.state.lastFailure();
    fail(
        batch,
        new DeliveryTimeoutException(
            batch.maybeStored, last.isEmpty() ? message : message + "; last error: " + last));
  }

  private static String records(ProducerBatch batch) {
    return batch.recordCount() + (batch.recordCount() == 1 ? " record" : " records");
  }

  /**
   * Fails every record of a topic, with an error for the record's outcome, and retires the route.
   */
  void failAll(TopicRoute route, Function<Outcome, MillraceException> error) {
    MillraceException notSent = error.apply(Outcome.NOT_DONE);
    route.retire().forEach(waiting -> failWaiting(waiting, notSent));
    for (PartitionQueue queue : route.queues()) {
      queue.state.takeAll().forEach(batch -> fail(batch, error.apply(outcome(batch))));
      queue.retire().forEach(batch -> fail(batch, notSent));
    }
  }

  void fail(ProducerBatch batch, MillraceException failure) {
    if (batch.completed) {
      return;
    }
    sender.failures.add(batch.queue.topic, batch.recordCount(), failure);
    batch.fail(failure);
    batch.completed = true;
    if (batch.built != null) {
      batch.queue.state.failedPermanently(batch, failure.getMessage());
    }
  }

  void failWaiting(TopicRoute.Waiting waiting, MillraceException failure) {
    sender.failures.add(waiting.record().topic(), 1, failure);
    var future = waiting.future();
    sender.budget.releaseAndComplete(
        waiting.memoryBytes(), () -> future.completeExceptionally(failure));
  }
}
