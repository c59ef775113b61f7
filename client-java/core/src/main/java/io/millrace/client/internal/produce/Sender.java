package io.millrace.client.internal.produce;

import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionRef;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/**
 * A producer's background thread. It assigns sequences, compresses batches, groups them by leader
 * and handles the responses.
 *
 * <p>The thread owns all sequence state, so that state needs no locks. Other threads communicate
 * with it through queues and wake it up. It blocks only to wait for the next event or timer.
 */
final class Sender implements Runnable {

  private static final long MAX_SLEEP_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** Interval between metadata refreshes while a topic or leader is missing. */
  private static final long METADATA_RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  final ProducerConfig config;
  final MemoryBudget budget;
  final FailureLog failures;
  final Map<String, TopicRoute> routes;
  final RecordAppender appender;
  final BatchOutcomes outcomes;
  final ProducerIdSource producerId;
  final ProduceRequests requests;
  final BatchScheduler scheduler;

  private final ClientContext context;
  private final MetadataCache metadata;
  private final long deliveryTimeoutNanos;
  private final RouteResolver topics;
  private final Thread thread;

  private final ConcurrentLinkedQueue<Runnable> events = new ConcurrentLinkedQueue<>();
  private final ConcurrentLinkedQueue<PartitionQueue> newQueues = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean woken = new AtomicBoolean();
  private volatile long sleepsUntilNanos = Ticks.NEVER;

  /** Set before {@link #finish} fails the remaining records, so that no new record slips in. */
  private volatile boolean finished;

  /** Whether a batch fails at a full partition or disk, instead of waiting for space. */
  volatile boolean failsWhenFull;

  /** The current or latest transaction. Null unless the producer is transactional. */
  private volatile @Nullable TransactionRef transaction;

  // Sender thread only.
  private final List<FlushTicket> flushes = new ArrayList<>();
  private long flushNanos = -1;
  private long nextMetadataNanos;
  private boolean stop;

  /** A flush that waits for all records sent up to a point in time. */
  private record FlushTicket(long untilNanos, CountDownLatch completed) {}

  Sender(
      ClientContext context,
      ProducerConfig config,
      MemoryBudget budget,
      Map<String, TopicRoute> routes,
      String name) {
    this.context = context;
    this.config = config;
    this.metadata = context.metadata();
    this.budget = budget;
    this.failures = new FailureLog(context);
    this.routes = routes;
    this.deliveryTimeoutNanos = config.deliveryTimeout().toNanos();
    Backoff backoff =
        new Backoff(config.retryBackoff().toMillis(), config.retryBackoffMax().toMillis());
    // Each part reads fields of this sender in its constructor, so the order matters.
    this.outcomes = new BatchOutcomes(this, metadata, backoff);
    this.producerId = new ProducerIdSource(this, metadata, backoff);
    this.requests = new ProduceRequests(this, context, config);
    this.scheduler = new BatchScheduler(context, config, outcomes, requests, producerId);
    this.appender = new RecordAppender(this, context);
    this.topics = new RouteResolver(this, metadata);
    this.thread = new Thread(this, name);
    thread.setDaemon(true);
  }

  void start() {
    thread.start();
  }

  ClientClosedException closedError() {
    return context.closedError("producer");
  }

  boolean isFinished() {
    return finished;
  }

  long deliveryDeadlineNanos(ProducerBatch batch) {
    return batch.createdNanos + deliveryTimeoutNanos;
  }

  // Called from any thread.

  void post(Runnable event) {
    events.add(event);
    wake();
  }

  void wake() {
    if (woken.compareAndSet(false, true)) {
      LockSupport.unpark(thread);
    }
  }

  /** Adds a queue that has become active. The caller then calls {@link #batchDue}. */
  void register(PartitionQueue queue) {
    newQueues.add(queue);
  }

  /** Adds a route that needs to be resolved. */
  void register(TopicRoute route) {
    post(() -> topics.add(route));
  }

  /** Wakes the sender if it would sleep past the given time. */
  void batchDue(long dueNanos) {
    if (dueNanos < sleepsUntilNanos) {
      wake();
    }
  }

  /** See {@link BatchScheduler#endLinger}. */
  void endLinger() {
    long now = Ticks.now();
    post(() -> scheduler.endLinger(now));
  }

  CountDownLatch flush() {
    CountDownLatch completed = new CountDownLatch(1);
    long now = Ticks.now();
    post(
        () -> {
          flushes.add(new FlushTicket(now, completed));
          flushNanos = Math.max(flushNanos, now);
        });
    return completed;
  }

  @Nullable TransactionRef transaction() {
    return transaction;
  }

  void beginTransaction(TransactionRef next) {
    transaction = next;
  }

  /** Retires all routes and fails their records, so that the next transaction gets new ones. */
  void endTransaction(MillraceException reason) {
    List<TopicRoute> ended = List.copyOf(routes.values());
    post(() -> ended.forEach(route -> outcomes.failAll(route, outcome -> reason)));
    if (!finished) { // An exiting sender may miss the event, and then needs to find the routes.
      routes.clear();
    }
  }

  /** Asks the thread to fail the remaining records and exit. */
  void stop() {
    post(() -> stop = true);
  }

  boolean join(long millis) throws InterruptedException {
    thread.join(millis);
    return !thread.isAlive();
  }

  // Called only from the sender thread.

  @Override
  public void run() {
    Runnable wakeup = this::wake;
    metadata.addListener(wakeup);
    context.connections().addWritableListener(wakeup);
    context.errors().run(this::loop);
    metadata.removeListener(wakeup);
    context.connections().removeWritableListener(wakeup);
    context.errors().run(this::finish);
  }

  private void loop() {
    while (!stop && !context.errors().hasFailed()) {
      woken.set(false);
      sleepsUntilNanos = Ticks.NEVER;
      sleep(step());
    }
  }

  /**
   * Parks the thread. No wakeup is lost: {@code sleepsUntilNanos} is NEVER during a step, so every
   * batch created in the meantime sets {@code woken}.
   */
  private void sleep(long untilNanos) {
    long until = Math.min(untilNanos, Ticks.now() + MAX_SLEEP_NANOS);
    sleepsUntilNanos = until;
    if (stop || !newQueues.isEmpty() || !events.isEmpty()) {
      return;
    }
    long nanos = until - Ticks.now();
    if (nanos > 0 && !woken.get()) {
      LockSupport.parkNanos(this, nanos);
    }
  }

  /** Does all work that is due and returns the time of the next step. */
  private long step() {
    runEvents();
    long now = Ticks.now();
    topics.resolve(now);
    for (PartitionQueue queue = newQueues.poll(); queue != null; queue = newQueues.poll()) {
      scheduler.add(queue);
      topics.checkAgain();
    }
    topics.checkTopics(scheduler.active());
    boolean needsId = transaction == null && !scheduler.active().isEmpty();
    long next = needsId ? producerId.requestIfMissing(now) : Ticks.NEVER;
    next = Math.min(next, scheduler.runOnce(now, flushNanos));
    scheduler.removeIdle();
    completeFlushes();
    if (scheduler.needsMetadata() || !topics.allResolved()) {
      next = Math.min(next, requestMetadata(now));
    }
    return next;
  }

  private void runEvents() {
    for (Runnable event = events.poll(); event != null; event = events.poll()) {
      event.run();
    }
  }

  private long requestMetadata(long now) {
    if (now >= nextMetadataNanos) {
      nextMetadataNanos = now + METADATA_RETRY_NANOS;
      metadata.refreshSoon();
    }
    return nextMetadataNanos;
  }

  private void completeFlushes() {
    if (flushes.isEmpty()) {
      return;
    }
    long oldestPending = Math.min(scheduler.oldestNanos(), topics.oldestNanos());
    flushes.removeIf(
        ticket -> {
          boolean done = ticket.untilNanos() < oldestPending;
          if (done) {
            ticket.completed().countDown();
          }
          return done;
        });
  }

  /** Fails every remaining record, so that no future is left incomplete. */
  private void finish() {
    finished = true;
    FatalErrorHandler errors = context.errors();
    errors.run(this::runEvents);
    for (TopicRoute route : List.copyOf(routes.values())) {
      String message = "the producer was closed while sending to topic '" + route.topic + "'";
      outcomes.failAll(route, outcome -> errors.closedError(message, outcome));
    }
    flushes.forEach(ticket -> ticket.completed().countDown());
  }
}
