package io.millrace.client.internal.queue;

import com.google.protobuf.ByteString;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.errors.LeaseLostException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueSettleRequest;
import io.millrace.protocol.message.QueueSettleResponse;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * Sends settlements to the partition leaders. Records of one lease that get the same action become
 * one settlement with offset ranges, so acknowledging a thousand records usually takes a few bytes.
 *
 * <p>While a request is in flight, further settlements wait for each other. Those are guarded by
 * the session's lock. {@link #cancel} and {@link #isIdle} are thread-safe.
 */
final class Settler {

  static final Settlement ACK = action(SettleAction.SETTLE_ACK).build();
  static final Settlement RETRY = action(SettleAction.SETTLE_RETRY).build();
  static final Settlement RELEASE = action(SettleAction.SETTLE_RELEASE).build();
  static final Settlement ABANDON = action(SettleAction.SETTLE_ABANDON).build();

  /** Keeps a request within the frame limit even if every settlement has a stack trace. */
  private static final int MAX_PER_REQUEST = 64;

  /** The longest that a settlement waits for an earlier one, whose leader may be unavailable. */
  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

  /** An action for one record. The settlement names neither the lease nor the offset. */
  record Item(Delivery delivery, Settlement action, CompletableFuture<Void> result) {}

  /** Receives the outcome of items with the same action, on the event loop. */
  interface Listener {
    void onResult(List<Item> items, long sentNanos, @Nullable MillraceException errorOrNull);
  }

  private record Key(int partition, long lease, Settlement action) {}

  private record Batch(Key key, List<Item> items) {}

  /** Called under the lock when settlements have been sent, which frees their credit. */
  Runnable onFlush = () -> {};

  private final ClientContext context;
  private final QueueInfo queue;
  private final SessionLock lock;
  private final Listener listener;
  private final Runnable onRequestFinished;
  private final List<Item> unsent = new ArrayList<>();
  private final AtomicInteger inFlight = new AtomicInteger();

  Settler(
      ClientContext context,
      QueueInfo queue,
      SessionLock lock,
      Listener listener,
      Runnable onRequestFinished) {
    this.context = context;
    this.queue = queue;
    this.lock = lock;
    this.listener = listener;
    this.onRequestFinished = onRequestFinished;
  }

  private static Settlement.Builder action(SettleAction action) {
    return Settlement.newBuilder().setAction(action);
  }

  static Settlement extension(long millis) {
    return action(SettleAction.SETTLE_EXTEND).setMillis(millis).build();
  }

  static Settlement isolation(long millis) {
    return action(SettleAction.SETTLE_ISOLATE).setMillis(millis).build();
  }

  static Settlement releaseAfter(long millis) {
    return action(SettleAction.SETTLE_RELEASE).setMillis(millis).build();
  }

  /** Returns whether the consumer still holds the record after this action. */
  static boolean keepsLease(Settlement action) {
    return action.getAction() == SettleAction.SETTLE_EXTEND
        || action.getAction() == SettleAction.SETTLE_ISOLATE;
  }

  static Settlement failure(SettleAction action, String reason, String stack) {
    int length = Math.min(reason.length(), FailureHeaders.MAX_REASON_CHARS);
    return action(action).setReason(reason.substring(0, length)).setStack(stack).build();
  }

  /** Sends a settlement soon, and at once if {@code maxUnsent} are then waiting. */
  void add(Item item, int maxUnsent) {
    unsent.add(item);
    if (isIdle() || unsent.size() >= maxUnsent) {
      flush();
    } else if (unsent.size() == 1) {
      context.schedule(() -> lock.run(() -> flushIfOldest(item)), LINGER_NANOS);
    }
  }

  int unsent() {
    return unsent.size();
  }

  private void flushIfOldest(Item item) {
    if (!unsent.isEmpty() && unsent.get(0) == item) {
      flush();
    }
  }

  void flushIfIdle() {
    if (!unsent.isEmpty() && isIdle()) {
      flush();
    }
  }

  void flush() {
    Map<Key, Batch> batches = new LinkedHashMap<>();
    for (Item item : unsent) {
      var key = new Key(item.delivery().record.partition(), item.delivery().lease, item.action());
      batches.computeIfAbsent(key, k -> new Batch(k, new ArrayList<>())).items().add(item);
    }
    unsent.clear(); // First, because a settlement that fails at once leads back here.
    submit(List.copyOf(batches.values()));
    onFlush.run();
  }

  /** Ends a receive request and releases any records that it has leased. */
  void cancel(QueueReceiveRequest receive) {
    submit(
        receive.getPartitionsList().stream()
            .map(p -> new Batch(new Key(p, receive.getLease(), RELEASE), List.of()))
            .toList());
  }

  boolean isIdle() {
    return inFlight.get() == 0;
  }

  private void submit(List<Batch> batches) {
    inFlight.addAndGet(batches.size());
    for (int from = 0; from < batches.size(); from += MAX_PER_REQUEST) {
      // The driver combines only calls that share a format instance.
      PartitionCall.Format<Settlement, ?, ErrorInfo> format =
          new PartitionCall.Format<>(
              Api.QUEUE_SETTLE, this::request, QueueSettleResponse::getResultsList, error -> error);
      List<Batch> part = batches.subList(from, Math.min(batches.size(), from + MAX_PER_REQUEST));
      context.requests().submit(part.stream().map(batch -> new SettleCall(format, batch)).toList());
    }
  }

  private QueueSettleRequest request(RequestContext ctx, List<Settlement> settlements) {
    return QueueSettleRequest.newBuilder()
        .setContext(ctx)
        .setQueue(queue.getName())
        .setQueueId(queue.getId())
        .addAllSettlements(settlements)
        .build();
  }

  /** Merges offsets in any order into ascending, disjoint ranges. */
  static List<OffsetRange> ranges(LongStream offsets) {
    long[] sorted = offsets.sorted().toArray();
    List<OffsetRange> ranges = new ArrayList<>();
    int first = 0;
    for (int i = 0; i < sorted.length; i++) {
      if (i + 1 == sorted.length || sorted[i + 1] > sorted[i] + 1) {
        ranges.add(OffsetRange.newBuilder().setFirst(sorted[first]).setEnd(sorted[i] + 1).build());
        first = i + 1;
      }
    }
    return ranges;
  }

  private final class SettleCall extends PartitionCall<Settlement, ErrorInfo> {
    private final Key key;
    private final List<Item> items;
    private long sentNanos;

    SettleCall(PartitionCall.Format<Settlement, ?, ErrorInfo> format, Batch batch) {
      super(
          format,
          new TopicPartition(queue.getTopic(), batch.key().partition()),
          null,
          context.newDeadline());
      this.key = batch.key();
      this.items = batch.items();
    }

    @Override
    protected Settlement entry(ByteString topicId) {
      sentNanos = Ticks.now();
      return key.action().toBuilder()
          .setPartition(key.partition())
          .setLease(key.lease())
          .addAllOffsets(ranges(items.stream().mapToLong(item -> item.delivery().record.offset())))
          .build();
    }

    @Override
    protected void onSuccess(ErrorInfo none) {
      finish(items, null);
    }

    @Override
    protected void onFailure(MillraceException error) {
      if (error.code() != ErrorCode.LEASE_LOST || items.isEmpty()) {
        finish(items, error);
      } else if (items.size() > 1 && error.outcome() == Outcome.NOT_DONE) {
        // A settlement fails as a whole, but some of its records may have a longer lease.
        submit(items.stream().map(item -> new Batch(key, List.of(item))).toList());
        finish(List.of(), null);
      } else {
        String message =
            "the lease of " + items.get(0).delivery() + " has ended; settle or extend it sooner";
        finish(items, new LeaseLostException(message, error.outcome()));
      }
    }

    private void finish(List<Item> finished, @Nullable MillraceException error) {
      inFlight.decrementAndGet();
      if (!finished.isEmpty()) {
        listener.onResult(finished, sentNanos, error);
        context.callbacks().execute(() -> complete(finished, error));
      }
      onRequestFinished.run();
    }
  }

  private static void complete(List<Item> items, @Nullable MillraceException error) {
    for (Item item : items) {
      if (error == null) {
        item.result().complete(null);
      } else {
        item.result().completeExceptionally(error);
      }
    }
  }
}
