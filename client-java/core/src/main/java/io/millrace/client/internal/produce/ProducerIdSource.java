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
 * Requests a producer id before the first batch, and again after the id is fenced. Retrying is
 * harmless, because the id in a lost response is never used. Runs on the sender thread.
 */
final class ProducerIdSource {

  private final Sender sender;
  private final MetadataCache metadata;
  private final Backoff backoff;
  private long id = SequenceState.NO_PRODUCER_ID;
  private boolean inFlight;
  private int failures;
  private long notBeforeNanos;
  private String failure = "";

  ProducerIdSource(Sender sender, MetadataCache metadata, Backoff backoff) {
    this.sender = sender;
    this.metadata = metadata;
    this.backoff = backoff;
  }

  /** Returns the id, or NO_PRODUCER_ID. */
  long get() {
    return id;
  }

  /** Returns why the last request failed, or an empty string. */
  String failure() {
    return failure;
  }

  void invalidate(long fenced) {
    if (id == fenced) {
      id = SequenceState.NO_PRODUCER_ID;
    }
  }

  /** Returns the time at which to call again. */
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
            Deadline.after(sender.config.requestTimeout().toMillis()),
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
        sender.scheduler.failUnsent(e);
      }
    }
  }
}
