package io.millrace.client.internal.queue;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.LeaseLostException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Counters;
import io.millrace.client.internal.engine.Engine;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.engine.RecordSource;
import io.millrace.client.internal.engine.Session;
import io.millrace.client.internal.engine.Stall;
import io.millrace.client.internal.engine.StallMonitor;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.queue.Isolation.Stage;
import io.millrace.client.internal.queue.Settler.Item;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueListRequest;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Condition;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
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
 * when a third of their time has passed. A record that waits for a poll is released instead.
 *
 * <p>The session keeps the lease of a taken record alive even if the application never settles it.
 * When a poller's time is up, the session fails the attempt, and a handler has its timeout. So a
 * lease expires at the leader only if the consumer has vanished, and only that can make a record a
 * suspect.
 *
 * <p>The prefetch is only an upper limit. The session leases what the application is waiting for,
 * plus a {@link ReadAhead}. A record that may be crashing consumers bypasses the buffer and gets an
 * {@link Isolation}.
 *
 * <p>The leader keeps the failed records and schedules their retries. So the session applies the
 * retry budget to what it asks for, rather than to what it holds.
 *
 * <p>The methods of the two interfaces state whether they require the lock. The others take it
 * themselves, unless they say otherwise. The application is never called under the lock.
 */
final class QueueSession implements RecordSource<Delivery>, Session {

  private static final Logger LOG = LoggerFactory.getLogger(QueueSession.class);

  /** Leaves it to the {@link ReadAhead} to decide, unless the jobs take only microseconds. */
  static final int DEFAULT_PREFETCH = 4096;

  /** The longest that a settlement waits for an earlier one, whose leader may be unavailable. */
  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

  private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long MISSING_RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long MAX_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
  private static final long MIN_CLOSE_MILLIS = 2_000;
  private static final long SUSPECT_POSTPONE_MILLIS = 1_000;
  private static final long FIRST_DRAIN_NANOS = TimeUnit.SECONDS.toNanos(5);

  /** For waits that use no attempt. The queue's own backoff only grows with the attempts. */
  private static final Backoff BACKOFF = new Backoff(100, 5_000);

  /** How long a failure is remembered without another. That spans the default backoffs. */
  private static final long FAILURE_MEMORY_NANOS = TimeUnit.SECONDS.toNanos(40);

  /** Failures that have ended sooner than this were passing, and are no stall. */
  private static final long MIN_FAILING_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** How many redeliveries a request may lease, and for how long it may wait under that limit. */
  record RetryLimit(int records, long millis) {}

  /** The failures in a partition since this consumer has last finished one of its records. */
  private record Failing(Unfinished work, long lastNanos) {}

  final Engine<Delivery> engine;

  private final ClientContext context;
  private final RunningJobs running;
  private final QueueConsumerConfig config;
  private final int prefetch;
  private final int batchSize;
  private final boolean polled;
  private final Counters counters = new Counters();
  private final StallMonitor monitor;
  final RateLimitedLog log;
  private final SessionLock lock = new SessionLock();
  private final Condition requestFinished = lock.newCondition();
  private final DeliveryBuffer buffered = new DeliveryBuffer();
  private final ReadAhead readAhead;
  private final AtomicBoolean receiveScheduled = new AtomicBoolean();
  private final Set<Delivery> taken = new HashSet<>();
  private final List<Item> unsent = new ArrayList<>();
  private final Map<Integer, Failing> failing = new HashMap<>();
  private final UnavailableJobs unavailable = new UnavailableJobs();
  private final Set<Delivery> hung = new HashSet<>();
  private final CompletableFuture<Void> failed = new CompletableFuture<>();

  /** Wakes a thread that waits for records. Called under the lock. */
  private Runnable onAvailable = () -> {};

  // Set when the queue's definition arrives, and replaced if the queue is created again.
  private @Nullable Settler settler;
  private @Nullable Receiver receiver;

  private boolean ordered;
  private int maxAttempts;

  private long leaseNanos;

  /** Counts the changes of {@link #leaseNanos}, each of which replaces the timer of the checks. */
  private int leaseVersion;

  /** Null unless this consumer holds a suspect. */
  private @Nullable Isolation isolation;

  /** How long an isolation may wait for the running jobs. */
  private long drainNanos = FIRST_DRAIN_NANOS;

  /** Suspects are left to other processes until this time. */
  private long noIsolationUntilNanos;

  /** The number of records that the application could start now. */
  private long demand;

  private long takenBytes;

  private long maxUnsettled;
  private volatile boolean closing;
  private boolean closed;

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
    this.prefetch = prefetch;
    this.batchSize = batchSize;
    this.polled = polled;
    this.running = running;
    this.context = context;
    this.config = config;
    this.readAhead = new ReadAhead(prefetch);
    this.log = newLog();
    this.engine = new Engine<>(this, counters, newLog(), BACKOFF);
    this.monitor = new StallMonitor(engine, config.handlerTimeout(), newLog());
  }

  private RateLimitedLog newLog() {
    return new RateLimitedLog(LOG, "Queue " + config.queue(), context.callbacks());
  }

  /** Looks up the queue and begins to receive. Called once. */
  void start(Runnable onAvailable) {
    this.onAvailable = onAvailable;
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
    } else if (!closing) {
      context.schedule(() -> lookUp(grace), RETRY_NANOS);
    }
  }

  private void awaitQueue(MillraceException error) {
    if (lookupError == null || lookupError.code() != error.code()) {
      LOG.warn("Queue {} does not exist; waiting until it is created", config.queue());
    }
    lookupError = error;
    if (!closing) {
      context.schedule(() -> lookUp(Deadline.NONE), MISSING_RETRY_NANOS);
    }
  }

  /** Handles the error that has stopped the receiver. */
  void onReceiverStopped(MillraceException error) {
    if (error.code() == ErrorCode.UNKNOWN_QUEUE && config.waitForQueue()) {
      lock.run(this::releaseUntaken);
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
    settler = new Settler(context, queue, this::onSettled);
    receiver = new Receiver(context, this, queue, settler);
    ordered = queue.getSettings().getOrdered();
    setLease(queue.getSettings().getLeaseMillis());
    if (first) {
      checkPace();
      checkStalls();
    }
    return null;
  }

  // Receiving

  /**
   * Returns how many more records may be requested.
   *
   * @param requested the records that the requests in flight may lease
   * @param expected the part of those that is not overdue
   */
  int credit(int requested, int expected) {
    return lock.get(
        () -> {
          if (closing
              || engine.isPaused()
              || isolation != null
              || Isolation.pauses(running)
              || isAtByteLimit()) {
            return 0;
          }
          int held = buffered.size() + taken.size() + unsent.size();
          long wanted = Math.min(demand, prefetch) + readAhead.limit() - buffered.size();
          if (engine.isHeldBack()) {
            wanted = Math.min(demand, batchSize) - buffered.size(); // For the next call only.
          }
          return (int) Math.min(prefetch - held - requested, wanted - expected);
        });
  }

  private boolean isAtByteLimit() {
    return buffered.bytes() + (polled ? 0 : takenBytes) >= config.prefetchBytes();
  }

  RetryLimit retryLimit() {
    return lock.get(
        () -> {
          // While all calls are limited, retries compete with first attempts when they are taken.
          Lane lane = unavailable.laneOfRedeliveries();
          long records = (long) (engine.isHeldBack() ? 1 : engine.allowance(lane)) * batchSize;
          long millis = TimeUnit.NANOSECONDS.toMillis(engine.startNanos(lane) - Ticks.now()) + 1;
          return new RetryLimit(
              (int) Math.min(records, prefetch), records > 0 ? Long.MAX_VALUE : millis);
        });
  }

  /** Sets how many records the application could start now. Requires the lock. */
  void setDemand(long records) {
    if (records > demand && (readAhead.limit() < prefetch || engine.isHeldBack())) {
      receiveSoon(); // Otherwise the credit does not depend on the demand.
    }
    demand = records;
  }

  /** Returns the number of records that are received together. */
  int recordsPerRequest() {
    return perRequest(prefetch);
  }

  private static int perRequest(int records) {
    return (records + Receiver.PIPELINE_DEPTH - 1) / Receiver.PIPELINE_DEPTH;
  }

  private void receiveSoon() {
    if (receiver != null && !receiveScheduled.getAndSet(true)) {
      context.schedule(
          () -> {
            receiveScheduled.set(false);
            requireNonNull(receiver).send();
          },
          0);
    }
  }

  /** Buffers newly leased records, or returns false if the consumer is closing or paused. */
  boolean add(List<Delivery> deliveries, QueueReceiveResponse response) {
    long now = Ticks.now();
    return lock.get(
        () -> {
          if (closing || engine.isPaused()) {
            return false;
          }
          setLease(response.getLeaseMillis());
          maxAttempts = response.getMaxAttempts();
          for (Delivery delivery : deliveries) {
            delivery.sinceNanos = now;
            delivery.expiresNanos = now + leaseNanos;
            // The earlier attempts of a batch's record may have been used by its batch.
            delivery.failedAlone = batchSize == 1 ? delivery.count > 1 : delivery.lastAttempt;
            unavailable.recall(delivery, config.queue());
            if (isolation != null) {
              enqueue(delivery, Settler.RELEASE);
            } else if (delivery.isRetry() && running.hung.contains(delivery.job(config.queue()))) {
              enqueue(delivery, Settler.releaseAfter(BACKOFF.maxMillis()));
            } else if (response.getSuspect()) {
              beginIsolation(delivery);
            } else {
              buffered.add(delivery);
            }
          }
          onAvailable.run();
          maxUnsettled = Math.max(maxUnsettled, buffered.size() + taken.size());
          return true;
        });
  }

  @Override
  public List<Delivery> take(int max) {
    List<Delivery> deliveries = new ArrayList<>(Math.min(max, buffered.size()));
    if (isolation != null) {
      advanceIsolation(deliveries);
    }
    if (Ticks.now() < nextTakeNanos(max)) {
      return deliveries;
    }
    if (isAtByteLimit()) {
      receiveSoon();
    }
    while (deliveries.size() < max
        && !buffered.isEmpty()
        && (deliveries.isEmpty() || mayJoin(deliveries.get(0), buffered.peek()))) {
      handOver(buffered.removeNext(), deliveries);
    }
    return deliveries;
  }

  /** A batch has either retries or new records, so that a bad record fails only one new batch. */
  private boolean mayJoin(Delivery first, Delivery next) {
    return !first.lastAttempt && !next.lastAttempt && (polled || first.isRetry() == next.isRetry());
  }

  @Override
  public long nextTakeNanos(int max) {
    if (buffered.isEmpty() || Isolation.pauses(running)) {
      return Ticks.NEVER;
    }
    return Math.max(engine.startNanos(Lane.NEW), batchDueNanos(max));
  }

  private long batchDueNanos(int max) {
    Delivery first = buffered.peek();
    boolean full =
        buffered.size() >= max || buffered.size() + taken.size() >= prefetch || isAtByteLimit();
    if (batchSize == 1 || full || first.isRetry()) {
      return 0;
    }
    // The backlog of a few ordered keys never fills a batch, so its time in the queue counts too.
    long ageMillis = System.currentTimeMillis() - first.record.timestampMillis();
    return ordered && ageMillis >= config.batchWait().toMillis()
        ? 0
        : first.sinceNanos + config.batchWait().toNanos();
  }

  private void handOver(Delivery delivery, List<Delivery> deliveries) {
    long now = Ticks.now();
    if (now < delivery.expiresNanos) {
      delivery.sinceNanos = now;
      delivery.deadlineNanos = polled ? now + leaseNanos : Ticks.NEVER;
      taken.add(delivery);
      takenBytes += delivery.bytes();
      running.add(1);
      deliveries.add(delivery);
    } else {
      enqueue(delivery, Settler.RELEASE); // Another consumer may have it already.
    }
  }

  /** Gives back the records that a busy application will not reach soon. */
  private void checkPace() {
    if (closing) {
      return;
    }
    boolean busy = demand == 0 || engine.isHeldBack() || Isolation.pauses(running);
    readAhead.intervalEnded(busy);
    if (busy && buffered.size() > readAhead.limit()) {
      // Keeping the most urgent records instead would take every turn of a low priority away again.
      long now = Ticks.now();
      buffered.all().stream()
          .sorted(Comparator.comparingLong(delivery -> delivery.sinceNanos))
          .skip(readAhead.limit())
          .filter(delivery -> now - delivery.sinceNanos >= ReadAhead.INTERVAL_NANOS)
          .forEach(this::releaseUntaken);
    }
    if (isolation != null || !buffered.isEmpty()) {
      onAvailable.run(); // Another consumer of this client may have stopped being in the way.
    }
    context.schedule(() -> lock.run(this::checkPace), ReadAhead.INTERVAL_NANOS);
  }

  /** Gives back the records that the application has not seen. Requires the lock. */
  void releaseUntaken() {
    untaken().forEach(this::releaseUntaken);
  }

  // Suspects

  private void beginIsolation(Delivery suspect) {
    List<Delivery> waiting = untaken();
    isolation = Ticks.now() < noIsolationUntilNanos ? null : Isolation.tryBegin(suspect, running);
    if (isolation == null) {
      enqueue(suspect, Settler.releaseAfter(SUSPECT_POSTPONE_MILLIS));
    } else {
      waiting.forEach(this::releaseUntaken);
    }
  }

  /** Takes the next step of the isolation for an application thread that asks for records. */
  private void advanceIsolation(List<Delivery> deliveries) {
    Delivery suspect = requireNonNull(isolation).suspect;
    if (suspect.settled) {
      return;
    }
    if (isolation.stage == Stage.DRAINING && running.isEmpty()) {
      drainNanos = FIRST_DRAIN_NANOS;
      isolation.stage = Stage.ANNOUNCING;
      enqueue(suspect, Settler.isolation(TimeUnit.NANOSECONDS.toMillis(leaseNanos)));
    } else if (isolation.stage == Stage.READY) {
      isolation.stage = Stage.RUNNING;
      handOver(suspect, deliveries);
    }
  }

  /** Handles the outcome of a settlement, which may be what the isolation is waiting for. */
  private void updateIsolation(List<Item> items, @Nullable MillraceException error) {
    if (isolation == null) {
      return;
    }
    onAvailable.run();
    Item item = items.get(0); // A suspect has a lease of its own, and so a settlement of its own.
    if (item.delivery() != isolation.suspect) {
      return;
    }
    if (!Settler.keepsLease(item.action())) {
      endIsolation();
    } else if (item.action().getAction() == SettleAction.SETTLE_ISOLATE) {
      if (error == null) {
        isolation.stage = Stage.READY;
      } else {
        release(List.of(isolation.suspect));
      }
    }
  }

  /**
   * Gives up a drain that takes too long. Otherwise, one job of an hour would keep all other
   * workers idle. The next try may take twice as long, so that a client with only long jobs
   * succeeds too.
   */
  private void checkIsolation(long now) {
    Delivery suspect = requireNonNull(isolation).suspect;
    if (suspect.hasExpired(now)) {
      endIsolation();
    } else if (isolation.stage == Stage.DRAINING && now - suspect.sinceNanos > drainNanos) {
      noIsolationUntilNanos = now + drainNanos;
      drainNanos *= 2;
      release(List.of(suspect));
    }
  }

  private void endIsolation() {
    requireNonNull(isolation).end();
    isolation = null;
    receiveSoon();
  }

  // Settling

  /** Settles or extends a record for the application. */
  CompletableFuture<Void> settle(Delivery delivery, Settlement action) {
    return lock.get(
        () -> {
          if (closed) {
            return CompletableFuture.failedFuture(context.closedError("consumer"));
          }
          if (delivery.timedOut) {
            String message = "the lease of " + delivery + " has ended; settle or extend it sooner";
            return CompletableFuture.failedFuture(
                new LeaseLostException(message, Outcome.NOT_DONE));
          }
          if (delivery.settled) {
            throw new IllegalStateException(delivery + " is already settled");
          }
          // An application that chooses the delays of its retries sets its own pace.
          if (action.getAction() == SettleAction.SETTLE_RETRY && !action.hasMillis()) {
            engine.attemptFailed(delivery);
            noteFailure(delivery, "retry() was called");
          }
          return enqueue(delivery, action);
        });
  }

  /** Extends a lease, and moves a polling application's deadline to {@code millis} from now. */
  CompletableFuture<Void> extend(Delivery delivery, long millis) {
    return lock.get(
        () -> {
          if (polled) {
            delivery.deadlineNanos = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(millis);
          }
          return settle(
              delivery,
              Settler.extension(Math.max(millis, TimeUnit.NANOSECONDS.toMillis(leaseNanos))));
        });
  }

  /** Another consumer may have done a job whose lease has ended, and the next with its key too. */
  @Override
  public boolean mayRun(Delivery delivery) {
    return !closing && (delivery.settled || Ticks.now() < delivery.expiresNanos);
  }

  @Override
  public int maxAttempts() {
    return maxAttempts;
  }

  @Override
  public void succeeded(List<Delivery> deliveries) {
    settleByDefault(deliveries, Settler.ACK);
  }

  @Override
  public void retry(List<Delivery> deliveries, Failure failure) {
    noteFailure(deliveries.get(0), failure.status());
    settleByDefault(deliveries, Settler.failure(SettleAction.SETTLE_RETRY, failure.reason(), ""));
  }

  @Override
  public void defer(List<Delivery> deliveries, Failure failure, long delayNanos) {
    deliveries.forEach(delivery -> unavailable.remember(delivery, config.queue()));
    noteFailure(deliveries.get(0), failure.status());
    settleByDefault(deliveries, Settler.releaseAfter(TimeUnit.NANOSECONDS.toMillis(delayNanos)));
  }

  /** The leader has the last word on the attempts, because it does not count those of a crash. */
  @Override
  public void giveUp(Delivery delivery, Failure failure) {
    log.warn(Engine.describe(delivery, delivery.count), failure.cause());
    boolean permanent = failure.kind() == FailureKind.PERMANENT;
    var action = permanent ? SettleAction.SETTLE_REJECT : SettleAction.SETTLE_RETRY;
    String stack = FailureHeaders.stackOf(failure.cause());
    settleByDefault(List.of(delivery), Settler.failure(action, failure.reason(), stack));
  }

  @Override
  public void release(List<Delivery> deliveries) {
    settleByDefault(deliveries, Settler.RELEASE);
  }

  /** Returns the records of a call that does not end. Requires the lock. */
  void abandon(List<Delivery> deliveries, boolean counts) {
    hung.addAll(deliveries);
    deliveries.forEach(delivery -> running.hung.add(delivery.job(config.queue())));
    settleByDefault(deliveries, counts ? Settler.RETRY : Settler.ABANDON);
  }

  @Override
  public void workerFinished(List<Delivery> deliveries, long elapsedNanos) {
    for (int i = 0; i < deliveries.size() && !hung.isEmpty(); i++) {
      if (hung.remove(deliveries.get(i))) {
        running.hung.remove(deliveries.get(i).job(config.queue()));
      }
    }
  }

  /** Settles the records that the application has not settled. */
  private void settleByDefault(List<Delivery> deliveries, Settlement action) {
    for (Delivery delivery : deliveries) {
      if (!delivery.settled && !closed) {
        enqueue(delivery, action);
      }
    }
  }

  private CompletableFuture<Void> enqueue(Delivery delivery, Settlement action) {
    if (Settler.keepsLease(action)) {
      delivery.extending = true;
    } else {
      delivery.settled = true;
      if (removeTaken(delivery)) {
        countOutcome(delivery, action);
        readAhead.jobFinished(Ticks.now() - delivery.sinceNanos);
      }
    }
    var item = new Item(delivery, action, context.callbacks().newFuture());
    unsent.add(item);
    if (requireNonNull(settler).isIdle()
        || unsent.size() >= perRequest(prefetch)
        || (buffered.isEmpty() && taken.isEmpty())) {
      flush();
    } else if (unsent.size() == 1) {
      context.schedule(() -> lock.run(() -> flushIfOldest(item)), LINGER_NANOS);
    }
    return item.result();
  }

  private boolean removeTaken(Delivery delivery) {
    boolean removed = taken.remove(delivery);
    if (removed) {
      takenBytes -= delivery.bytes();
      running.add(-1);
    }
    if (removed && polled) {
      engine.callEnded(delivery);
    }
    return removed;
  }

  private void countOutcome(Delivery delivery, Settlement action) {
    boolean acked = action.getAction() == SettleAction.SETTLE_ACK;
    boolean rejected = action.getAction() == SettleAction.SETTLE_REJECT;
    boolean retried = action.getAction() == SettleAction.SETTLE_RETRY;
    boolean dead = rejected || (retried && (delivery.lastAttempt || maxAttempts == 1));
    counters.handled += acked ? 1 : 0;
    counters.deadLetters += dead ? 1 : 0;
    counters.failed += rejected || retried ? 1 : 0;
    // A dead letter ends the failures only if no other record has failed since its last attempt.
    Failing latest = failing.get(delivery.record.partition());
    if (acked || (dead && latest != null && latest.work.offset() == delivery.record.offset())) {
      failing.remove(delivery.record.partition());
    }
    if (acked && polled) {
      engine.succeeded(List.of(delivery));
    }
  }

  private void flushIfOldest(Item item) {
    if (!unsent.isEmpty() && unsent.get(0) == item) {
      flush();
    }
  }

  private void flush() {
    List<Item> items = List.copyOf(unsent);
    unsent.clear(); // First, because a settlement that fails at once leads back here.
    requireNonNull(settler).send(items);
    receiveSoon();
  }

  private void onSettled(List<Item> items, long sentNanos, @Nullable MillraceException error) {
    if (!items.isEmpty()) {
      Settlement action = items.get(0).action();
      if (Settler.keepsLease(action)) {
        long expiresNanos = sentNanos + TimeUnit.MILLISECONDS.toNanos(action.getMillis());
        lock.run(() -> items.forEach(item -> onExtended(item.delivery(), expiresNanos, error)));
      } else if (error != null) {
        log.warn("failed to settle " + items.get(0).delivery() + ": " + error.getMessage(), null);
      }
      lock.run(() -> updateIsolation(items, error));
      context.callbacks().execute(() -> complete(items, error));
    }
    onRequestFinished();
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

  // Leases

  /** Follows the queue's lease, which can be altered while this consumer runs. */
  private void setLease(long millis) {
    long nanos = TimeUnit.MILLISECONDS.toNanos(millis);
    if (nanos != leaseNanos) {
      leaseNanos = nanos;
      checkLeases(++leaseVersion);
    }
  }

  private void checkLeases(int version) {
    if (closed || version != leaseVersion) {
      return;
    }
    long now = Ticks.now();
    taken.stream().filter(each -> each.hasExpired(now)).toList().forEach(this::removeTaken);
    taken.stream().filter(each -> now >= each.deadlineNanos).toList().forEach(this::timeOut);
    if (isolation != null) {
      checkIsolation(now);
    }
    Settlement extension = Settler.extension(TimeUnit.NANOSECONDS.toMillis(leaseNanos));
    List<Delivery> due =
        Stream.concat(untaken().stream(), taken.stream())
            .filter(each -> !each.extending && each.expiresNanos - now < leaseNanos * 2 / 3)
            .toList();
    for (Delivery delivery : due) {
      if ((!polled || taken.contains(delivery)) && now < delivery.expiresNanos) {
        enqueue(delivery, extension);
      } else if (!taken.contains(delivery)) {
        demand = polled ? 0 : demand; // The application has stopped polling.
        readAhead.reset();
        releaseUntaken(delivery);
      }
    }
    receiveSoon();
    context.schedule(
        () -> lock.run(() -> checkLeases(version)), Math.min(leaseNanos / 10, MAX_CHECK_NANOS));
  }

  private void timeOut(Delivery delivery) {
    String reason = "the lease expired before the record was settled";
    log.warn(Engine.describe(delivery, delivery.count) + ": " + reason, null);
    engine.attemptFailed(delivery);
    noteFailure(delivery, reason);
    delivery.timedOut = true;
    enqueue(delivery, Settler.failure(SettleAction.SETTLE_RETRY, reason, ""));
  }

  private static void onExtended(
      Delivery delivery, long expiresNanos, @Nullable MillraceException error) {
    delivery.extending = false;
    if (error == null) {
      delivery.expiresNanos = expiresNanos;
    } else if (error instanceof LeaseLostException && error.outcome() == Outcome.NOT_DONE) {
      delivery.expiresNanos = 0;
    }
  }

  /** Returns the leased records that the application has not seen. */
  private List<Delivery> untaken() {
    if (isolation == null) {
      return buffered.all();
    }
    boolean waits = isolation.stage != Stage.RUNNING && !isolation.suspect.settled;
    return waits ? List.of(isolation.suspect) : List.of();
  }

  private void releaseUntaken(Delivery delivery) {
    if (isolation == null || delivery != isolation.suspect) {
      buffered.remove(delivery);
    }
    enqueue(delivery, Settler.RELEASE);
  }

  // Status

  private void noteFailure(Delivery delivery, String reason) {
    long now = Ticks.now();
    Failing earlier = failing.get(delivery.record.partition());
    long sinceNanos = earlier == null ? now : earlier.work.sinceNanos();
    failing.put(
        delivery.record.partition(), new Failing(delivery.unfinished(sinceNanos, reason), now));
  }

  /**
   * Another consumer may have finished a record that has failed here. So the failures of a
   * partition count only up to the latest one, and are forgotten when they stop.
   */
  @Override
  public Stream<Unfinished> unfinished() {
    long now = Ticks.now();
    failing.values().removeIf(each -> now - each.lastNanos > FAILURE_MEMORY_NANOS);
    return Stream.concat(
        failing.values().stream()
            .filter(each -> each.lastNanos - each.work.sinceNanos() >= MIN_FAILING_NANOS)
            .map(Failing::work),
        Stream.concat(taken.stream(), hung.stream())
            .map(delivery -> delivery.unfinished(delivery.sinceNanos, null)));
  }

  private void checkStalls() {
    if (!closing) {
      monitor.check();
      context.schedule(() -> lock.run(this::checkStalls), StallMonitor.CHECK_NANOS);
    }
  }

  ConsumerStats stats() {
    return lock.get(() -> counters.snapshot(0, buffered.size() + taken.size(), maxUnsettled));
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
    if (closing && cause instanceof MillraceException) {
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
    if (closing) {
      checkNotFailed();
      throw context.closedError("consumer");
    }
  }

  boolean isClosing() {
    return closing;
  }

  @Override
  public void beginClose() {
    lock.run(
        () -> {
          if (!closing && receiver != null) {
            context.connections().execute(receiver::cancel);
          }
          closing = true;
          releaseUntaken();
          onAvailable.run();
        });
  }

  /**
   * Gives up the remaining records.
   *
   * <p>One of these records may be the reason for the close: its job threw out of a polling loop,
   * or called {@code System.exit}. A plain release would let it stop consumers forever.
   */
  @Override
  public void drain(long timeoutMillis) {
    lock.run(
        () -> {
          if (closed) {
            return;
          }
          closed = true;
          minCloseDeadlineNanos = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(MIN_CLOSE_MILLIS);
          if (settler != null) {
            List.copyOf(taken).forEach(delivery -> enqueue(delivery, Settler.ABANDON));
            flush();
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
          if (!unsent.isEmpty() && requireNonNull(settler).isIdle()) {
            flush();
          }
          requestFinished.signalAll();
        });
  }
}
