package io.millrace.client.internal.queue;

import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.LeaseLostException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.SessionLock;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.queue.Settler.Item;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueListRequest;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The records that one consumer has leased.
 *
 * <pre>
 *   Receiver --add--&gt; buffered --take--&gt; taken --settle--&gt; unsent --flush--&gt; Settler
 * </pre>
 *
 * <p>A record uses one credit until its settlement is sent or its lease ends. Leases are extended
 * when a third of their time has passed. After the extension limit, a buffered record is released
 * and a taken one is left to expire.
 *
 * <p>Thread-safe. The application is never called under the lock.
 */
final class QueueSession {

  private static final Logger LOG = LoggerFactory.getLogger(QueueSession.class);

  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(2);
  private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long MAX_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
  private static final long MIN_CLOSE_MILLIS = 2_000;
  private static final long POSTPONE_MILLIS = 5_000;
  private static final long MAX_BUFFERED_BYTES = 32 << 20;

  private final ClientContext context;
  private final QueueConsumerConfig config;
  private final long maxExtensionNanos;
  private final RateLimitedLog log;
  private final SessionLock lock = new SessionLock();
  private final Condition available = lock.newCondition();
  private final Condition requestFinished = lock.newCondition();
  private final ArrayDeque<Delivery> buffered = new ArrayDeque<>();
  private final Set<Delivery> taken = new HashSet<>();
  private final List<Item> unsent = new ArrayList<>();

  // Set once the queue's definition has arrived.
  private Settler settler;
  private Receiver receiver;
  private long leaseNanos;

  private long bufferedBytes;

  /** Whether the application is taking records. If not, none are requested. */
  private boolean demand;

  private boolean woken;
  private volatile boolean closing;
  private boolean closed;
  private volatile MillraceException lookupError;
  private volatile MillraceException fatalError;

  QueueSession(ClientContext context, QueueConsumerConfig config, Duration maxExtension) {
    this.context = context;
    this.config = config;
    this.maxExtensionNanos = maxExtension.toNanos();
    this.log = new RateLimitedLog(LOG, config.queue(), context.callbacks());
    lookUp(Deadline.after(context.config().unknownTopicMillis()));
  }

  /** An unknown queue is retried for a moment, because a broker may not have learned of it yet. */
  private void lookUp(Deadline grace) {
    var request = QueueListRequest.newBuilder().setQueue(config.queue());
    context
        .requests()
        .toAnyBroker(
            Api.QUEUE_LIST,
            context.newDeadline(),
            ctx -> request.setContext(ctx).build(),
            response -> lock.get(() -> start(response)))
        .exceptionally(
            failure -> {
              lookupError = (MillraceException) failure;
              boolean mayAppear =
                  lookupError.code() == ErrorCode.UNKNOWN_QUEUE && grace.remainingMillis() > 0;
              if (RequestDriver.isPermanent(lookupError) && !mayAppear) {
                fail(failure);
              } else if (!closing) {
                context.schedule(() -> lookUp(grace), RETRY_NANOS);
              }
              return null;
            });
  }

  private Void start(QueueListResponse response) {
    QueueInfo queue = response.getQueues(0);
    context.metadata().advanceIndex(response.getContext().getMetadataIndex());
    context.metadata().track(queue.getTopic());
    context.metadata().refreshSoon();
    leaseNanos = TimeUnit.MILLISECONDS.toNanos(queue.getSettings().getLeaseMillis());
    settler = new Settler(context, queue, this::onSettled);
    receiver = new Receiver(context, this, queue, settler);
    checkLeases();
    return null;
  }

  // Receiving

  /** Returns how many more records may be leased. */
  int credit() {
    return lock.get(
        () ->
            demand && !closing && bufferedBytes < MAX_BUFFERED_BYTES
                ? config.prefetch() - buffered.size() - taken.size() - unsent.size()
                : 0);
  }

  /** Returns the number of records that are received, and settled, together. */
  int batchSize() {
    return (config.prefetch() + Receiver.PIPELINE_DEPTH - 1) / Receiver.PIPELINE_DEPTH;
  }

  private void receiveSoon() {
    if (receiver != null) {
      context.schedule(receiver::send, 0);
    }
  }

  /** Buffers newly leased records, or returns false if the consumer is closing. */
  boolean add(List<Delivery> deliveries) {
    long now = Ticks.now();
    return lock.get(
        () -> {
          if (closing) {
            return false;
          }
          for (Delivery delivery : deliveries) {
            delivery.sinceNanos = now;
            delivery.expiresNanos = now + leaseNanos;
            bufferedBytes += delivery.bytes();
            buffered.add(delivery);
            available.signal();
          }
          return true;
        });
  }

  /**
   * Waits for records. Returns none at the deadline, or after a wakeup, an interrupt or a close.
   */
  List<Delivery> take(int max, long deadlineNanos) {
    return lock.get(
        () -> {
          List<Delivery> deliveries = takeBuffered(max);
          while (deliveries.isEmpty() && mayWait(deadlineNanos)) {
            lock.await(available, deadlineNanos);
            deliveries = takeBuffered(max);
          }
          woken = false;
          return deliveries;
        });
  }

  private boolean mayWait(long deadlineNanos) {
    return !woken
        && !closing
        && Ticks.now() < deadlineNanos
        && !Thread.currentThread().isInterrupted();
  }

  private List<Delivery> takeBuffered(int max) {
    if (!demand || bufferedBytes >= MAX_BUFFERED_BYTES) {
      demand = true;
      receiveSoon();
    }
    long now = Ticks.now();
    List<Delivery> deliveries = new ArrayList<>(Math.min(max, buffered.size()));
    while (deliveries.size() < max && !buffered.isEmpty()) {
      Delivery delivery = buffered.poll();
      bufferedBytes -= delivery.bytes();
      if (now < delivery.expiresNanos) {
        delivery.sinceNanos = now;
        taken.add(delivery);
        deliveries.add(delivery);
      } else {
        enqueue(delivery, Settler.RELEASE); // Another consumer may have it already.
      }
    }
    return deliveries;
  }

  void wakeup() {
    lock.run(
        () -> {
          woken = true;
          available.signal();
        });
  }

  // Settling

  /** Settles or extends a record for the application. */
  CompletableFuture<Void> settle(Delivery delivery, Settlement action) {
    return lock.get(
        () -> {
          if (closed) {
            return CompletableFuture.failedFuture(context.closedError("consumer"));
          }
          if (delivery.settled) {
            throw new IllegalStateException(delivery + " is already settled");
          }
          return enqueue(delivery, action);
        });
  }

  /** Settles a record unless the application has done so. */
  void settleByDefault(Delivery delivery, Settlement action) {
    lock.run(
        () -> {
          if (!delivery.settled && !closed) {
            enqueue(delivery, action);
          }
        });
  }

  /** Settles a record whose serde or handler has thrown. */
  void settleFailed(Delivery delivery, Exception cause) {
    FailureKind kind = FailureKind.of(cause);
    if (kind == FailureKind.POSTPONED) {
      settleByDefault(delivery, Settler.RELEASE.toBuilder().setMillis(POSTPONE_MILLIS).build());
      return;
    }
    warn("failed to process " + delivery + " (attempt " + delivery.count + ")", cause);
    var action =
        kind == FailureKind.PERMANENT ? SettleAction.SETTLE_REJECT : SettleAction.SETTLE_RETRY;
    settleByDefault(
        delivery,
        Settler.failure(action, FailureHeaders.reasonOf(cause), FailureHeaders.stackOf(cause)));
  }

  private CompletableFuture<Void> enqueue(Delivery delivery, Settlement action) {
    if (action.getAction() == SettleAction.SETTLE_EXTEND) {
      delivery.extending = true;
    } else {
      delivery.settled = true;
      taken.remove(delivery);
    }
    var item = new Item(delivery, action, context.callbacks().newFuture());
    unsent.add(item);
    if (unsent.size() >= batchSize() || (buffered.isEmpty() && taken.isEmpty())) {
      flush();
    } else if (unsent.size() == 1) {
      context.schedule(() -> lock.run(() -> flushIfOldest(item)), LINGER_NANOS);
    }
    return item.result();
  }

  private void flushIfOldest(Item item) {
    if (!unsent.isEmpty() && unsent.get(0) == item) {
      flush();
    }
  }

  private void flush() {
    settler.send(unsent);
    unsent.clear();
    receiveSoon();
  }

  private void onSettled(List<Item> items, long sentNanos, MillraceException error) {
    if (!items.isEmpty()) {
      Settlement action = items.get(0).action();
      if (action.getAction() == SettleAction.SETTLE_EXTEND) {
        long expiresNanos = sentNanos + TimeUnit.MILLISECONDS.toNanos(action.getMillis());
        lock.run(() -> items.forEach(item -> onExtended(item.delivery(), expiresNanos, error)));
      } else if (error != null) {
        warn("failed to settle " + items.get(0).delivery() + ": " + error.getMessage(), null);
      }
      context.callbacks().execute(() -> complete(items, error));
    }
    onRequestFinished();
  }

  private static void complete(List<Item> items, MillraceException error) {
    for (Item item : items) {
      if (error == null) {
        item.result().complete(null);
      } else {
        item.result().completeExceptionally(error);
      }
    }
  }

  // Leases

  private void checkLeases() {
    if (closed) {
      return;
    }
    long now = Ticks.now();
    taken.removeIf(delivery -> now >= delivery.expiresNanos && !delivery.extending);
    Settlement extension = Settler.extension(TimeUnit.NANOSECONDS.toMillis(leaseNanos));
    List<Delivery> due =
        Stream.concat(buffered.stream(), taken.stream())
            .filter(each -> !each.extending && each.expiresNanos - now < leaseNanos * 2 / 3)
            .toList();
    for (Delivery delivery : due) {
      if (now - delivery.sinceNanos < maxExtensionNanos && now < delivery.expiresNanos) {
        enqueue(delivery, extension);
      } else if (!taken.contains(delivery)) {
        demand = false;
        releaseBuffered(delivery);
      }
    }
    receiveSoon();
    context.schedule(() -> lock.run(this::checkLeases), Math.min(leaseNanos / 10, MAX_CHECK_NANOS));
  }

  private static void onExtended(Delivery delivery, long expiresNanos, MillraceException error) {
    delivery.extending = false;
    if (error == null) {
      delivery.expiresNanos = expiresNanos;
    } else if (error instanceof LeaseLostException && error.outcome() == Outcome.NOT_DONE) {
      delivery.expiresNanos = 0;
    }
  }

  private void releaseBuffered(Delivery delivery) {
    buffered.remove(delivery);
    bufferedBytes -= delivery.bytes();
    enqueue(delivery, Settler.RELEASE);
  }

  // Errors and shutdown

  void warn(String message, Throwable cause) {
    log.warn(message, cause);
  }

  Optional<MillraceException> lastError() {
    return lock.get(
        () -> receiver == null ? Optional.ofNullable(lookupError) : receiver.lastError());
  }

  /** Stops delivery permanently and reports the cause. */
  void fail(Throwable cause) {
    if (closing && cause instanceof MillraceException) {
      return;
    }
    MillraceException error =
        cause instanceof MillraceException e
            ? e
            : new ClientClosedException(
                "the consumer stopped after a fatal error: " + cause, Outcome.NOT_DONE, cause);
    fatalError = error;
    beginClose();
    LOG.error(
        "Queue {}: the consumer has stopped after a fatal error: {}",
        config.queue(),
        error.getMessage(),
        error.getCause());
    context.callbacks().execute(() -> config.errorListener().onError(error));
    context.reportError(error);
  }

  void checkNotFailed() {
    if (fatalError != null) {
      throw fatalError;
    }
    if (context.errors().hasFailed()) {
      throw context.closedError("client");
    }
  }

  void checkOpen() {
    if (closing) {
      checkNotFailed();
      throw context.closedError("consumer");
    }
  }

  boolean isClosing() {
    return closing;
  }

  /** Stops receiving and releases the records that the application has not taken. */
  void beginClose() {
    lock.run(
        () -> {
          if (!closing && receiver != null) {
            context.connections().execute(receiver::cancel);
          }
          closing = true;
          List.copyOf(buffered).forEach(this::releaseBuffered);
          available.signalAll();
        });
  }

  /** Releases the remaining records and waits until the leaders have confirmed all settlements. */
  void finishClose(long timeoutMillis) {
    long deadline =
        Ticks.now() + TimeUnit.MILLISECONDS.toNanos(Math.max(timeoutMillis, MIN_CLOSE_MILLIS));
    lock.run(
        () -> {
          closed = true;
          if (settler == null) {
            return;
          }
          List.copyOf(taken).forEach(delivery -> enqueue(delivery, Settler.RELEASE));
          flush();
          while (!(receiver.isIdle() && settler.isIdle())
              && Ticks.now() < deadline
              && !Thread.currentThread().isInterrupted()) {
            lock.await(requestFinished, deadline);
          }
        });
  }

  void onRequestFinished() {
    lock.run(requestFinished::signalAll);
  }
}
