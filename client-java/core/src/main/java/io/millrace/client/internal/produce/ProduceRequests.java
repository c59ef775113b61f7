package io.millrace.client.internal.produce;

import static java.util.Objects.requireNonNull;

import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Combines the batches for one broker into a produce request, with at most one batch per partition.
 * A broker responds only when all batches are done, so a partition that is retrying gets its own
 * request. Runs on the sender thread.
 */
final class ProduceRequests {

  /** A larger request would only delay the acknowledgement of its first batches. */
  static final int MAX_REQUEST_BYTES = 1 << 20;

  /** The part of the broker's frame limit that is reserved for headers. */
  private static final int HEADER_RESERVE_BYTES = 64 << 10;

  private static final class OpenRequest {
    final BrokerAddress address;
    List<ProducerBatch> batches = new ArrayList<>();
    int bytes;

    OpenRequest(BrokerAddress address) {
      this.address = address;
    }
  }

  private final Sender sender;
  private final ClientContext context;
  private final ProducerConfig config;
  private final Map<Integer, OpenRequest> open = new HashMap<>();
  private final Map<Integer, ProduceAttempt> latest = new HashMap<>();
  private final Map<Integer, SendWindow> windows = new HashMap<>();

  ProduceRequests(Sender sender, ClientContext context, ProducerConfig config) {
    this.sender = sender;
    this.context = context;
    this.config = config;
  }

  void add(int broker, BrokerAddress address, ProducerBatch batch, long now) {
    if (batch.queue.state.isRetrying()) {
      send(broker, address, List.of(batch), now);
      return;
    }
    if (!batch.queue.isFull(batch)) {
      window(broker).sent(batch, now);
    }
    OpenRequest request = open.computeIfAbsent(broker, b -> new OpenRequest(address));
    if (!request.batches.isEmpty() && request.bytes + batch.bytes() > limit(address)) {
      send(broker, address, request.batches, now);
      request.batches = new ArrayList<>();
      request.bytes = 0;
    }
    request.batches.add(batch);
    request.bytes += batch.bytes();
  }

  private int limit(BrokerAddress address) {
    int brokerLimit = context.connections().maxFrameBytes(address);
    return brokerLimit == 0
        ? MAX_REQUEST_BYTES
        : Math.min(MAX_REQUEST_BYTES, brokerLimit - HEADER_RESERVE_BYTES);
  }

  /** Returns true while the latest request to the broker is in flight. */
  boolean awaitsResponse(int broker) {
    return latest.containsKey(broker);
  }

  SendWindow window(int broker) {
    return windows.computeIfAbsent(broker, b -> new SendWindow());
  }

  /** Ends an attempt. It is {@code acknowledged} if the broker has stored all of its batches. */
  void completed(ProduceAttempt attempt, boolean acknowledged) {
    long now = Ticks.now();
    SendWindow window = window(attempt.broker);
    for (ProducerBatch batch : attempt.batches) {
      if (acknowledged) {
        window.acknowledged(batch, now - attempt.sentNanos, now);
      } else {
        window.ended(batch);
      }
    }
    latest.remove(attempt.broker, attempt);
  }

  void sendAll(long now) {
    open.forEach((broker, request) -> send(broker, request.address, request.batches, now));
    open.clear();
  }

  private void send(int broker, BrokerAddress address, List<ProducerBatch> batches, long now) {
    long timeout = config.requestTimeout().toMillis();
    ByteBuffer[] payload = new ByteBuffer[batches.size()];
    ProduceRequest.Builder request = ProduceRequest.newBuilder();
    ProduceAttempt attempt = new ProduceAttempt(broker, batches, now, sender);
    latest.put(broker, attempt);
    for (int i = 0; i < payload.length; i++) {
      ProducerBatch batch = batches.get(i);
      SequenceState state = batch.queue.state;
      payload[i] = requireNonNull(batch.built).duplicate();
      request.addBatches(
          ProduceBatch.newBuilder()
              .setTopicId(batch.queue.topicId)
              .setPartition(batch.queue.partition)
              .setPartitionCount(batch.queue.partitionCount)
              .setSize(batch.bytes())
              .setCrc(BatchHeader.crc(batch.built, 0))
              .setResume(state.resumes(batch)));
      if (state.transaction() != null) {
        request.setTransactionalId(state.transaction().getId());
      }
      if (batch.maybeStored) {
        // Lets the broker detect a retry that is too old to deduplicate.
        request
            .getBatchesBuilder(i)
            .getRetryBuilder()
            .setAgeMillis(TimeUnit.NANOSECONDS.toMillis(now - batch.createdNanos))
            .setCreatedMillis(batch.createdMillis);
      }
      state.sent(batch, attempt);
      long left = TimeUnit.NANOSECONDS.toMillis(sender.deliveryDeadlineNanos(batch) - now);
      timeout = Math.max(1, Math.min(timeout, left));
    }
    request.setContext(context.metadata().context(timeout));
    context
        .connections()
        .send(
            address,
            broker,
            Api.PRODUCE,
            request.build(),
            Unpooled.wrappedBuffer(payload),
            timeout,
            attempt);
  }
}
