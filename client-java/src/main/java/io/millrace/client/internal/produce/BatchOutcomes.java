package io.millrace.client.internal.produce;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.DeliveryTimeoutException;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.CallbackExecutor;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.LeaderHint;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.ProduceResult;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What follows from the end of an attempt, and how batches end.
 *
 * <p>Threads: the sender's. Futures are completed by the callback thread.
 */
final class BatchOutcomes {

  private static final Logger LOG = LoggerFactory.getLogger(BatchOutcomes.class);

  /** So often a new leader or a gap is answered without a wait; then the back-off begins. */
  private static final int QUICK_RETRIES = 2;

  private final Sender sender;
  private final MetadataCache metadata;
  private final CallbackExecutor callbacks;
  private final Backoff backoff;
  private final long deliveryTimeoutMillis;

  BatchOutcomes(
      Sender sender,
      MetadataCache metadata,
      CallbackExecutor callbacks,
      Backoff backoff,
      long deliveryTimeoutMillis) {
    this.sender = sender;
    this.metadata = metadata;
    this.callbacks = callbacks;
    this.backoff = backoff;
    this.deliveryTimeoutMillis = deliveryTimeoutMillis;
  }

  void onResponse(ProduceAttempt attempt, ProduceResponse response) {
    int throttleMillis = response.getContext().getThrottleMillis();
    sender.scheduler().throttle(attempt.broker, throttleMillis);
    if (response.getResultsCount() != attempt.batches.size()) {
      String text =
          "broker "
              + attempt.broker
              + " gave "
              + response.getResultsCount()
              + " results for "
              + attempt.batches.size()
              + " batches";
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

  /** True for any attempt, also one that was given up: stored is stored. */
  private void acknowledged(ProducerBatch batch, ProduceResult result) {
    if (batch.completed) {
      return;
    }
    FsyncPolicy fsync = FsyncPolicy.of(result.getFsync());
    // First: should memory be short for it, the batch is still undecided, and is sent again.
    callbacks.execute(
        () ->
            batch.complete(result.getBaseOffset(), result.getTerm(), fsync, result.getDuplicate()));
    batch.completed = true;
    batch.queue.state.acknowledged(batch);
  }

  private void attemptFailed(
      ProduceAttempt attempt,
      ProducerBatch batch,
      ErrorCode code,
      String text,
      LeaderHint hintOrNull,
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
    if (!isRetriable(code)) {
      batch.maybeStored |= maybeStored;
      if (code == ErrorCode.PRODUCER_FENCED) {
        queue.producerFenced();
        sender.producerId().invalidate(queue.producerId());
      }
      fail(batch, terminal(batch, code, text));
      return;
    }
    boolean gap = code == ErrorCode.OUT_OF_ORDER_SEQUENCE || code == ErrorCode.UNKNOWN_PRODUCER;
    boolean resumed = queue.resumes(batch);
    queue.failed(batch, maybeStored, gap, text);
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
    LOG.debug(
        "{}-{} batch at sequence {} is sent again: {} {}",
        batch.queue.topic(),
        batch.queue.partition(),
        batch.sequence,
        code,
        text);
  }

  /**
   * The batch is under way to a broker that does not lead any more and does not answer. It is sent
   * to the new leader; should the old one still answer that it is stored, that counts.
   */
  void leaderMoved(ProducerBatch batch, int newLeader) {
    int oldLeader = batch.attempt.broker;
    batch.queue.state.failed(
        batch,
        true,
        false,
        "broker " + oldLeader + " did not answer; broker " + newLeader + " leads now");
  }

  /**
   * Neither an answer nor a timeout was heard of, for instance because memory was short when it
   * came. It would never be, and the partition would stop.
   */
  void lost(ProducerBatch batch) {
    int broker = batch.attempt.broker;
    LOG.warn("nothing was heard of a batch for {}, sent to broker {}", partition(batch), broker);
    attemptFailed(
        batch.attempt,
        batch,
        ErrorCode.REQUEST_TIMEOUT,
        "nothing was heard of broker " + broker,
        null,
        0);
  }

  /** A batch that cannot be put together, for example for want of a codec's library. */
  void unbuildable(ProducerBatch batch, Throwable cause) {
    fail(
        batch,
        new RequestFailedException(
            ErrorCode.INVALID_BATCH,
            "the batch cannot be built: " + cause,
            Outcome.NOT_DONE,
            cause));
  }

  /** True when another leader is known now than before. */
  private boolean applyLeaderHint(PartitionQueue queue, LeaderHint hint) {
    int before = sender.scheduler().leader(queue);
    metadata.leaderHint(queue.topic(), queue.topicId(), queue.partition(), hint);
    int after = sender.scheduler().leader(queue);
    if (after == before) {
      metadata.refreshSoon();
    }
    return after != before;
  }

  /**
   * A topic or partition that one broker does not know may only be new to it; whether it is gone is
   * for the metadata to say.
   */
  /** Only a leader says so: looking for another one would not help. */
  private static boolean isBackpressure(ErrorCode code) {
    return code == ErrorCode.THROTTLED
        || code == ErrorCode.DISK_FULL
        || code == ErrorCode.PARTITION_FULL;
  }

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
    String full =
        (text == null || text.isBlank() ? code.advice() : text)
            + " ("
            + records(batch)
            + " for "
            + partition(batch)
            + ")";
    if (code == ErrorCode.RECORD_TOO_LARGE && !batch.maybeStored) {
      return new RecordTooLargeException(full);
    }
    Outcome outcome = batch.maybeStored ? Outcome.UNKNOWN : code.outcome();
    return new RequestFailedException(code, full, outcome, null);
  }

  /**
   * The delivery timeout is over for a batch that is not under way. What people need stands first,
   * up to the first semicolon.
   */
  void expired(ProducerBatch batch) {
    String within = " within " + deliveryTimeoutMillis + " ms";
    String were = batch.recordCount() == 1 ? " was" : " were";
    String text;
    if (batch.maybeStored) {
      text =
          records(batch)
              + " for "
              + partition(batch)
              + were
              + " sent, but not acknowledged"
              + within;
    } else if (metadata.view().broker(sender.scheduler().leader(batch.queue)) == null) {
      text =
          "no leader for "
              + partition(batch)
              + within
              + "; "
              + records(batch)
              + were
              + " not stored";
    } else {
      text =
          records(batch) + " for " + partition(batch) + were + " not taken by any leader" + within;
    }
    String last = batch.queue.state.lastFailure();
    fail(
        batch,
        new DeliveryTimeoutException(
            batch.maybeStored, last.isEmpty() ? text : text + "; last: " + last));
  }

  private static String records(ProducerBatch batch) {
    return batch.recordCount() + (batch.recordCount() == 1 ? " record" : " records");
  }

  private static String partition(ProducerBatch batch) {
    return batch.queue.topic() + "-" + batch.queue.partition();
  }

  void topicDeleted(ProducerBatch batch, String text) {
    fail(
        batch,
        new UnknownTopicException(
            ErrorCode.UNKNOWN_TOPIC, batch.queue.topic(), text, outcome(batch)));
  }

  void closed(ProducerBatch batch) {
    Outcome outcome = outcome(batch);
    fail(
        batch,
        new ClientClosedException(
            "the producer was closed before "
                + records(batch)
                + " for "
                + partition(batch)
                + (batch.recordCount() == 1 ? " was" : " were")
                + (outcome == Outcome.UNKNOWN ? " acknowledged" : " sent"),
            outcome));
  }

  private void fail(ProducerBatch batch, MillraceException failure) {
    if (batch.completed) {
      return;
    }
    callbacks.execute(() -> batch.fail(failure));
    batch.completed = true;
    if (batch.built != null) {
      batch.queue.state.failedPermanently(batch, failure.getMessage());
    }
  }

  void failWaiting(TopicRoute.Waiting waiting, MemoryBudget budget, MillraceException failure) {
    callbacks.execute(
        () -> {
          waiting.future().completeExceptionally(failure);
          budget.release(waiting.memoryBytes());
        });
  }
}
