package io.millrace.client.internal.queue;

import static java.util.Objects.requireNonNull;

import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Session;
import io.millrace.client.internal.engine.Stall;
import io.millrace.client.internal.engine.StallMonitor;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueListRequest;
import io.millrace.protocol.message.QueueListResponse;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The life of one queue consumer: it looks up the queue, connects a {@link QueueSource} to the
 * leaders, reports problems, and closes.
 *
 * <p>The methods of {@link Session} state whether they require the lock. The others take it
 * themselves.
 */
final class QueueSession implements Session {

  private static final Logger LOG = LoggerFactory.getLogger(QueueSession.class);

  private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long MISSING_RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long MIN_CLOSE_MILLIS = 2_000;

  final QueueSource source;

  private final ClientContext context;
  private final QueueConsumerConfig config;
  private final StallMonitor monitor;
  private final SessionLock lock = new SessionLock();
  private final Condition requestFinished = lock.newCondition();
  private final CompletableFuture<Void> failed = new CompletableFuture<>();

  // Set when the queue's definition arrives, and replaced if the queue is created again.
  private @Nullable Settler settler;
  private @Nullable Receiver receiver;

  /** Even a close without a timeout waits until this time for the last settlements. */
  private long minCloseDeadlineNanos;

  private volatile @Nullable MillraceException lookupError;
  private volatile @Nullable MillraceException fatalError;

  /**
   * @param batchSize the most records in one call of the handler
   * @param polled whether the application polls, and so settles each record itself
   */
  QueueSession(
      ClientContext context,
      RunningJobs running,
      QueueConsumerConfig config,
      int prefetch,
      int batchSize,
      boolean polled) {
    this.context = context;
    this.config = config;
    this.source = new QueueSource(context, lock, running, config, prefetch, batchSize, polled);
    this.monitor = new StallMonitor(source.engine, config.handlerTimeout(), source.newLog());
  }

  /** Looks up the queue and begins to receive. Called once. */
  void start(Runnable onAvailable) {
    source.onAvailable = onAvailable;
    lookUp(Deadline.after(context.config().unknownTopicMillis()));
  }

  @Override
  public SessionLock lock() {
    return lock;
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
            response -> lock.get(() -> onQueueFound(response)))
        .exceptionally(
            failure -> {
              onLookupFailed((MillraceException) failure, grace);
              return null;
            });
  }

  private void onLookupFailed(MillraceException error, Deadline grace) {
    boolean unknown = error.code() == ErrorCode.UNKNOWN_QUEUE;
    if (unknown && config.waitForQueue()) {
      awaitQueue(error);
      return;
    }
    lookupError = error;
    if (RequestDriver.isPermanent(error) && !(unknown && grace.remainingMillis() > 0)) {
      fail(error);
    } else if (!source.isClosing()) {
      context.schedule(() -> lookUp(grace), RETRY_NANOS);
    }
  }

  private void awaitQueue(MillraceException error) {
    if (lookupError == null || lookupError.code() != error.code()) {
      LOG.warn("Queue {} does not exist; waiting until it is created", config.queue());
    }
    lookupError = error;
    if (!source.isClosing()) {
      context.schedule(() -> lookUp(Deadline.NONE), MISSING_RETRY_NANOS);
    }
  }

  /** Handles the error that has stopped the receiver. */
  void onReceiverStopped(MillraceException error) {
    if (error.code() == ErrorCode.UNKNOWN_QUEUE && config.waitForQueue()) {
      lock.run(source::releaseUntaken);
      awaitQueue(error);
    } else {
      fail(error);
    }
  }

  private Void onQueueFound(QueueListResponse response) {
    QueueInfo queue = response.getQueues(0);
    context.metadata().track(queue.getTopic());
    context.metadata().refreshSoon();
    boolean first = receiver == null;
    lookupError = null;
    settler = new Settler(context, queue, lock, source::onSettled, this::onRequestFinished);
    receiver = new Receiver(context, this, queue, settler);
    source.connect(queue, settler, receiver::sendSoon);
    if (first) {
      checkStalls();
    }
    return null;
  }

  // Status

  private void checkStalls() {
    if (!source.isClosing()) {
      monitor.check();
      context.schedule(() -> lock.run(this::checkStalls), StallMonitor.CHECK_NANOS);
    }
  }

  Optional<String> problem() {
    return Optional.ofNullable(fatalError)
        .or(this::lastError)
        .map(MillraceException::getMessage)
        .or(() -> lock.get(monitor::stalls).stream().findFirst().map(Stall::reason));
  }

  Optional<MillraceException> lastError() {
    return lock.get(
        () ->
            receiver == null || lookupError != null
                ? Optional.ofNullable(lookupError)
                : receiver.lastError());
  }

  // Errors and shutdown

  @Override
  public void fail(Throwable cause) {
    if (source.isClosing() && cause instanceof MillraceException) {
      return;
    }
    MillraceException error = Session.errorOf(cause);
    fatalError = error;
    beginClose();
    LOG.error(
        "Queue {}: the consumer has stopped after a fatal error: {}",
        config.queue(),
        error.getMessage(),
        error.getCause());
    context.callbacks().execute(() -> config.errorListener().onError(error));
    context.reportError(error);
    failed.complete(null);
  }

  @Override
  public CompletionStage<Void> whenStopped() {
    return failed;
  }

  @Override
  public void checkNotFailed() {
    if (fatalError != null) {
      throw fatalError;
    }
    if (context.errors().hasFailed()) {
      throw context.closedError("client");
    }
  }

  void checkOpen() {
    if (source.isClosing()) {
      checkNotFailed();
      throw context.closedError("consumer");
    }
  }

  @Override
  public void beginClose() {
    lock.run(
        () -> {
          if (!source.isClosing() && receiver != null) {
            context.connections().execute(receiver::cancel);
          }
          source.beginClose();
        });
  }

  @Override
  public void drain(long timeoutMillis) {
    lock.run(
        () -> {
          if (minCloseDeadlineNanos == 0) {
            minCloseDeadlineNanos = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(MIN_CLOSE_MILLIS);
            source.close();
          }
        });
  }

  /** Gives up the remaining records, and waits until the leaders have confirmed all settlements. */
  @Override
  public void finishClose(long timeoutMillis) {
    drain(timeoutMillis);
    long requested = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    lock.run(
        () -> {
          long deadline = Math.max(requested, minCloseDeadlineNanos);
          lock.awaitUntil(requestFinished, this::isIdle, deadline);
        });
  }

  /** Returns whether no request that leases or settles records is in flight. Requires the lock. */
  private boolean isIdle() {
    return settler == null || (requireNonNull(receiver).isIdle() && settler.isIdle());
  }

  void onRequestFinished() {
    lock.run(
        () -> {
          requireNonNull(settler).flushIfIdle();
          requestFinished.signalAll();
        });
  }
}
