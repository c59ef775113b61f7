package io.millrace.client.internal.produce;

import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.InitProducerIdRequest;
import io.millrace.protocol.message.InitProducerIdResponse;

/**
 * The producer's id, asked for when the first batch is there and again after it was fenced. An id
 * that gets lost on the way is never used: asking again is harmless.
 *
 * <p>Threads: the sender's.
 */
final class ProducerIdSource {

  private final Sender sender;
  private final MetadataCache metadata;
  private final Backoff backoff;
  private final long requestTimeoutMillis;
  private long id = SequenceState.NO_PRODUCER_ID;
  private boolean inFlight;
  private int failures;
  private long notBeforeNanos;
  private String failure = "";

  ProducerIdSource(
      Sender sender, MetadataCache metadata, Backoff backoff, long requestTimeoutMillis) {
    this.sender = sender;
    this.metadata = metadata;
    this.backoff = backoff;
    this.requestTimeoutMillis = requestTimeoutMillis;
  }

  /** NO_PRODUCER_ID while there is none. */
  long get() {
    return id;
  }

  /** Why there is none; empty when it is not known. */
  String failure() {
    return failure;
  }

  void invalidate(long fenced) {
    if (id == fenced) {
      id = SequenceState.NO_PRODUCER_ID;
    }
  }

  /** Asks if there is none; returns when to come again. */
  long requestIfMissing(long now) {
    if (id != SequenceState.NO_PRODUCER_ID || inFlight) {
      return Ticks.NEVER;
    }
    if (now < notBeforeNanos) {
      return notBeforeNanos;
    }
    inFlight = true;
    var request = InitProducerIdRequest.newBuilder().setProducerId(SequenceState.NO_PRODUCER_ID);
    metadata
        .requests()
        .toAnyBroker(
            Api.INIT_PRODUCER_ID,
            Deadline.after(requestTimeoutMillis),
            context -> request.setContext(context).build(),
            InitProducerIdResponse::getProducerId)
        .whenComplete((fresh, error) -> sender.post(() -> onResult(fresh, error)));
    return Ticks.NEVER;
  }

  private void onResult(Long fresh, Throwable error) {
    inFlight = false;
    if (error == null) {
      id = fresh;
      failures = 0;
      failure = "";
    } else {
      notBeforeNanos = Ticks.now() + backoff.nanos(failures++);
      failure = "no producer id: " + error.getMessage();
      if (error instanceof MillraceException e && RequestDriver.isPermanent(e)) {
        sender.scheduler().failUnsent(e);
      }
    }
  }
}
