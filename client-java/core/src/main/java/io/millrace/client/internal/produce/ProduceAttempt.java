package io.millrace.client.internal.produce;

import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.ProduceResponse;
import io.netty.buffer.ByteBuf;
import java.util.List;

/** An in-flight produce request. Passes its result from the event loop to the sender thread. */
final class ProduceAttempt implements ResponseHandler<ProduceResponse> {

  final int broker;
  final List<ProducerBatch> batches;
  final long sentNanos;
  private final Sender sender;

  ProduceAttempt(int broker, List<ProducerBatch> batches, long sentNanos, Sender sender) {
    this.broker = broker;
    this.batches = batches;
    this.sentNanos = sentNanos;
    this.sender = sender;
  }

  @Override
  public void onResponse(ProduceResponse response, ByteBuf payload) {
    boolean acknowledged =
        response.getResultsList().stream().allMatch(result -> result.getError().getCode() == 0);
    complete(acknowledged, () -> sender.outcomes.onResponse(this, response));
  }

  @Override
  public void onFailure(MillraceException failure) {
    complete(false, () -> sender.outcomes.onFailure(this, failure));
  }

  /** A send must end within its delivery timeout, however slow the network is. */
  @Override
  public long deadlineNanos() {
    return batches.stream().mapToLong(sender::deliveryDeadlineNanos).min().orElseThrow();
  }

  private void complete(boolean acknowledged, Runnable outcome) {
    sender.post(
        () -> {
          sender.requests.completed(this, acknowledged);
          outcome.run();
        });
  }
}
