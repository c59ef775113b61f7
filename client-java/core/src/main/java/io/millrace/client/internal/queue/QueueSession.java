package io.millrace.client.internal.queue;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.LeaseLostException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.Counters;
import io.millrace.client.internal.group.SessionLock;
import io.millrace.client.internal.handle.Failure;
import io.millrace.client.internal.handle.Slowdown;
import io.millrace.client.internal.handle.Stall;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.queue.Isolation.Stage;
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
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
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
 * when a third of their time has passed. After the extension limit, a buffered record is released.
 *
 * <p>The session keeps the lease of a taken record alive even if the application never settles it.
 * When the application's time is up, the session fails the attempt. So a lease expires at the
 * leader only if the consumer has vanished, and only that can make a record a suspect.
 *
 * <p>The prefetch is only an upper limit. The session leases what the application is waiting for,
 * plus a {@link ReadAhead}. A record that may be crashing consumers bypasses the buffer and gets an
 * {@link Isolation}.
 *
 * <p>Thread-safe. The application is never called under the lock.
 */
final class QueueSession {

  private static final Logger LOG = LoggerFactory.getLogger(QueueSession.class);

  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(2);
  private static final long RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long MISSING_RETRY_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long MAX_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(500);
  private static final long MIN_CLOSE_MILLIS = 2_000;
  private static final long POSTPONE_MILLIS = 5_000;
  private static final long SUSPECT_POSTPONE_MILLIS = 1_000;
  private static final long FIRST_DRAIN_NANOS = TimeUnit.SECONDS.toNanos(5);
  private static final long MAX_BUFFERED_BYTES = 32 << 20;

  private final ClientContext context;
  private final RunningJobs running;
  private final QueueConsumerConfig config;
  private final long maxExtensionNanos;
  private final int prefetch;
  private final boolean fillsBatches;
  private final Slowdown slowdown = new Slowdown();
  private final Counters counters = new Counters();
  private final RateLimitedLog stallLog;
  final RateLimitedLog log;
  private final SessionLock lock = new SessionLock();
  private final Condition available = lock.newCondition();
  private final Condition requestFinished = lock.newCondition();
  private final DeliveryBuffer buffered = new DeliveryBuffer();
  private final ReadAhead readAhead;
  private final AtomicBoolean receiveScheduled = new AtomicBoolean();
  private final Set<Delivery> taken = new HashSet<>();
  private final List<Item> unsent = new ArrayList<>();

  // Set when the queue's definition arrives, and replaced if the queue is created again.
  private @Nullable Settler settler;
  private @Nullable Receiver receiver;

  @SuppressWarnings("NullAway.Init") // Set by start.
  private QueueSettings settings;

  private long leaseNanos;

  /** Counts the changes of {@link #leaseNanos}, each of which replaces the timer of the checks. */
  private int leaseVersion;

  /** Null unless this consumer holds a suspect. */
  private @Nullable Isolation isolation;

  /** How long an isolation may wait for the running jobs. */
  private long drainNanos = FIRST_DRAIN_NANOS;

  /** Suspects are left to other processes until this time. */
  private long noIsolationUntilNanos;

  /** The number of records that blocked calls of {@link #take} are waiting for. */
  private long awaited;

  /** The number of records that the last call asked for, if it returned none. */
  private int unmet;

  private long maxUnsettled;
  private boolean stallLogged;
  private boolean woken;
  private boolean paused;
  private volatile boolean closing;
  private boolean closed;

  /** Even a close without a timeout waits until this time for the last settlements. */
  private long minCloseDeadlineNanos;

  private volatile @Nullable MillraceException lookupError;
  private volatile @Nullable MillraceException fatalError;

  /**
   * @param fillsBatches whether {@link #take} serves a batch handler
   */
  QueueSession(
      ClientContext context,
      RunningJobs running,
      QueueConsumerConfig config,
      int prefetch,
      Duration maxExtension,
      boolean fillsBatches) {
    this.prefetch = prefetch;
    this.fillsBatches = fillsBatches;
    this.running = running;
    this.context = context;
    this.config = config;
    this.maxExtensionNanos = maxExtension.toNanos();
    this.readAhead = new ReadAhead(prefetch);
    this.log = new RateLimitedLog(LOG, config.queue(), context.callbacks());
    this.stallLog = new RateLimitedLog(LOG, config.queue(), context.callbacks());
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
      lock.run(() -> untaken().forEach(this::releaseUntaken));
      awaitQueue(error);
    } else {
      fail(error);
    }
  }

  private Void start(QueueListResponse response) {
    QueueInfo queue = response.getQueues(0);
    context.metadata().track(queue.getTopic());
    context.metadata().refreshSoon();
    boolean first = receiver == null;
    lookupError = null;
    settler = new Settler(context, queue, this::onSettled);
    receiver = new Receiver(context, this, queue, settler);
    settings = queue.getSettings();
    setLease(settings.getLeaseMillis());
    if (first) {
      checkPace();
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
              || paused
              || isolation != null
              || Isolation.pauses(running)
              || buffered.bytes() >= MAX_BUFFERED_BYTES) {
            return 0;
          }
          int held = buffered.size() + taken.size() + unsent.size();
          long demand = Math.min(Math.max(awaited, unmet), slowdown.isActive() ? 1 : prefetch);
          long wanted = demand + readAhead.limit() - buffered.size();
          return (int) Math.min(prefetch - held - requested, wanted - expected);
        });
  }

  /** Returns the number of records that are received, and settled, together. */
  int recordsPerRequest() {
    return (prefetch + Receiver.PIPELINE_DEPTH - 1) / Receiver.PIPELINE_DEPTH;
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
  boolean add(List<Delivery> deliveries, long leaseMillis, boolean suspect) {
    long now = Ticks.now();
    return lock.get(
        () -> {
          if (closing || paused) {
            return false;
          }
          setLease(leaseMillis);
          for (Delivery delivery : deliveries) {
            delivery.sinceNanos = now;
            delivery.expiresNanos = now + leaseNanos;
            if (isolation != null) {
              enqueue(delivery, Settler.RELEASE);
            } else if (suspect) {
              beginIsolation(delivery);
            } else {
              buffered.add(delivery);
              available.signal();
            }
          }
          maxUnsettled = Math.max(maxUnsettled, buffered.size() + taken.size());
          return true;
        });
  }

  /**
   * Waits for records. Returns none at the deadline, or after a wakeup, an interrupt or a close.
   */
  List<Delivery> take(int max, long deadlineNanos) {
    return lock.get(
        () -> {
          List<Delivery> deliveries = takeAvailable(max);
          if (deliveries.isEmpty()) {
            awaited += max;
            if (readAhead.limit() < prefetch) {
              receiveSoon(); // Otherwise the credit does not depend on this call.
            }
            while (deliveries.isEmpty() && mayWait(deadlineNanos)) {
              lock.await(available, Math.min(deadlineNanos, nextTakeNanos(max)));
              deliveries = takeAvailable(max);
            }
            awaited -= max;
          }
          unmet = deliveries.isEmpty() ? max : 0;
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

  private List<Delivery> takeAvailable(int max) {
    List<Delivery> deliveries = new ArrayList<>(Math.min(max, buffered.size()));
    if (isolation != null) {
      advanceIsolation(deliveries);
    }
    long now = Ticks.now();
    if (now < nextTakeNanos(max)) {
      return deliveries;
    }
    int size = slowdown.allowance(max, now);
    slowdown.started(now);
    if (buffered.bytes() >= MAX_BUFFERED_BYTES) {
      receiveSoon();
    }
    while (deliveries.size() < size && !buffered.isEmpty()) {
      if (!deliveries.isEmpty() && (runsAlone(deliveries.get(0)) || runsAlone(buffered.peek()))) {
        break;
      }
      handOver(buffered.removeNext(), deliveries);
    }
    return deliveries;
  }

  /** Returns when buffered records may be taken, unless something changes before that. */
  private long nextTakeNanos(int max) {
    if (buffered.isEmpty() || Isolation.pauses(running)) {
      return Ticks.NEVER;
    }
    boolean full = buffered.size() >= max || buffered.bytes() >= MAX_BUFFERED_BYTES;
    if (!fillsBatches || full || slowdown.isActive() || runsAlone(buffered.peek())) {
      return slowdown.nextStartNanos();
    }
    Delivery first = buffered.peek();
    // The backlog of a few ordered keys never fills a batch, so its time in the queue counts too.
    long ageMillis = System.currentTimeMillis() - first.record.timestampMillis();
    return settings.getOrdered() && ageMillis >= config.batchWait().toMillis()
        ? 0
        : first.sinceNanos + config.batchWait().toNanos();
  }

  /** A batch handler gets every retry alone, so that a bad record fails only one batch. */
  private boolean runsAlone(Delivery delivery) {
    return delivery.lastAttempt || (fillsBatches && delivery.count > 1);
  }

  private void handOver(Delivery delivery, List<Delivery> deliveries) {
    long now = Ticks.now();
    if (now < delivery.expiresNanos) {
      delivery.sinceNanos = now;
      delivery.deadlineNanos = now + Math.max(leaseNanos, maxExtensionNanos);
      counters.retriedInPlace += delivery.count > 1 ? 1 : 0;
      taken.add(delivery);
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
    logStall();
    boolean busy = (awaited == 0 && unmet == 0) || slowdown.isActive() || Isolation.pauses(running);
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
      available.signalAll(); // Another consumer of this client may have stopped being in the way.
    }
    context.schedule(() -> lock.run(this::checkPace), ReadAhead.INTERVAL_NANOS);
  }

  /** Stops leasing. A request in flight may still lease records, which {@link #add} rejects. */
  void pause() {
    lock.run(
        () -> {
          paused = true;
          untaken().forEach(this::releaseUntaken);
        });
  }

  void resume() {
    lock.run(
        () -> {
          paused = false;
          receiveSoon();
        });
  }

  void wakeup() {
    lock.run(
        () -> {
          woken = true;
          available.signal();
        });
  }

  // Suspects

  private void beginIsolation(Delivery suspect) {
    List<Delivery> waiting = untaken();
    isolation = Ticks.now() < noIsolationUntilNanos ? null : Isolation.tryBegin(suspect, running);
    if (isolation == null) {
      enqueue(suspect, Settler.releaseAfter(SUSPECT_POSTPONE_MILLIS));
    } else {
      waiting.forEach(this::releaseUntaken);
      available.signal();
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
    available.signal();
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
        settleByDefault(isolation.suspect, Settler.RELEASE);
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
      settleByDefault(suspect, Settler.RELEASE);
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
          return enqueue(delivery, action);
        });
  }

  /**
   * Moves the attempt's deadline to {@code millis} from now. A handler keeps its maxLeaseExtension
   * if that ends later.
   */
  CompletableFuture<Void> extend(Delivery delivery, long millis) {
    return lock.get(
        () -> {
          delivery.deadlineNanos =
              Math.max(
                  Ticks.now() + TimeUnit.MILLISECONDS.toNanos(millis),
                  delivery.sinceNanos + maxExtensionNanos);
          return settle(
              delivery,
              Settler.extension(Math.max(millis, TimeUnit.NANOSECONDS.toMillis(leaseNanos))));
        });
  }

  /** Returns the records that are unsettled and still leased. */
  List<Delivery> stillHeld(List<Delivery> deliveries) {
    long now = Ticks.now();
    return lock.get(
        () ->
            deliveries.stream().filter(each -> !each.settled && now < each.expiresNanos).toList());
  }

  void settleByDefault(List<Delivery> deliveries, Settlement action) {
    lock.run(() -> deliveries.forEach(delivery -> settleByDefault(delivery, action)));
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
  void settleFailed(Delivery delivery, Failure failure) {
    FailureKind kind = failure.kind();
    Throwable cause = failure.cause();
    if (kind == FailureKind.POSTPONED) {
      String reason = failure.reason();
      lock.run(() -> slowdown.postponed(delivery.toString(), reason, Ticks.now()));
      settleByDefault(delivery, Settler.releaseAfter(POSTPONE_MILLIS));
      return;
    }
    warn("failed to process " + delivery + " (attempt " + delivery.count + ")", cause);
    var action =
        kind == FailureKind.PERMANENT ? SettleAction.SETTLE_REJECT : SettleAction.SETTLE_RETRY;
    settleByDefault(
        delivery, Settler.failure(action, failure.reason(), FailureHeaders.stackOf(cause)));
  }

  private CompletableFuture<Void> enqueue(Delivery delivery, Settlement action) {
    if (Settler.keepsLease(action)) {
      delivery.extending = true;
    } else {
      delivery.settled = true;
      if (taken.remove(delivery)) {
        running.add(-1);
        countOutcome(delivery, action);
        readAhead.jobFinished(Ticks.now() - delivery.sinceNanos);
      }
    }
    var item = new Item(delivery, action, context.callbacks().newFuture());
    unsent.add(item);
    if (unsent.size() >= recordsPerRequest() || (buffered.isEmpty() && taken.isEmpty())) {
      flush();
    } else if (unsent.size() == 1) {
      context.schedule(() -> lock.run(() -> flushIfOldest(item)), LINGER_NANOS);
    }
    return item.result();
  }

  private void countOutcome(Delivery delivery, Settlement action) {
    boolean rejected = action.getAction() == SettleAction.SETTLE_REJECT;
    if (action.getAction() == SettleAction.SETTLE_ACK) {
      counters.handled++;
      slowdown.succeeded(1);
    } else if (rejected || action.getAction() == SettleAction.SETTLE_RETRY) {
      boolean dead = rejected || delivery.lastAttempt || settings.getMaxAttempts() == 1;
      counters.failed++;
      counters.deadLetters += dead ? 1 : 0;
      if (!action.hasMillis()) { // An application that chooses the delays sets its own pace.
        String reason = action.getReason().isEmpty() ? "retry() was called" : action.getReason();
        slowdown.failed(delivery.count == 1, !dead, reason, Ticks.now());
      }
    }
  }

  private void flushIfOldest(Item item) {
    if (!unsent.isEmpty() && unsent.get(0) == item) {
      flush();
    }
  }

  private void flush() {
    requireNonNull(settler).send(unsent);
    unsent.clear();
    receiveSoon();
  }

  private void onSettled(List<Item> items, long sentNanos, @Nullable MillraceException error) {
    if (!items.isEmpty()) {
      Settlement action = items.get(0).action();
      if (Settler.keepsLease(action)) {
        long expiresNanos = sentNanos + TimeUnit.MILLISECONDS.toNanos(action.getMillis());
        lock.run(() -> items.forEach(item -> onExtended(item.delivery(), expiresNanos, error)));
      } else if (error != null) {
        warn("failed to settle " + items.get(0).delivery() + ": " + error.getMessage(), null);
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
    int before = taken.size();
    taken.removeIf(delivery -> delivery.hasExpired(now));
    running.add(taken.size() - before);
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
      boolean wanted =
          taken.contains(delivery)
              || now - delivery.sinceNanos
                  < maxExtensionNanos + (fillsBatches ? config.batchWait().toNanos() : 0);
      if (wanted && now < delivery.expiresNanos) {
        enqueue(delivery, extension);
      } else if (!taken.contains(delivery)) {
        unmet = 0;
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
    warn("failed to process %s (attempt %d): %s".formatted(delivery, delivery.count, reason), null);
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

  // Errors and shutdown

  void warn(String message, @Nullable Throwable cause) {
    log.warn(message, cause);
  }

  boolean isAtFullSpeed() {
    return lock.get(() -> !closing && !paused && !slowdown.isActive());
  }

  ConsumerStats stats() {
    return lock.get(
        () -> counters.snapshot(0, buffered.size() + taken.size(), maxUnsettled, slowdown.count()));
  }

  Optional<String> problem() {
    return Optional.ofNullable(fatalError)
        .or(this::lastError)
        .map(MillraceException::getMessage)
        .or(() -> lock.get(() -> slowdown.stall(Ticks.now())).map(Stall::reason));
  }

  private void logStall() {
    Optional<Stall> stall = slowdown.stall(Ticks.now());
    if (stall.isPresent() && !stallLogged) {
      stallLog.warn(stall.get().reason(), null);
    }
    stallLogged = stall.isPresent();
  }

  Optional<MillraceException> lastError() {
    return lock.get(
        () ->
            receiver == null || lookupError != null
                ? Optional.ofNullable(lookupError)
                : receiver.lastError());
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
          untaken().forEach(this::releaseUntaken);
          available.signalAll();
        });
  }

  /**
   * Gives up the remaining records.
   *
   * <p>One of these records may be the reason for the close: its job threw out of a polling loop,
   * or called {@code System.exit}. A plain release would let it stop consumers forever.
   */
  void abandonTaken() {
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
  void finishClose(long timeoutMillis) {
    abandonTaken();
    long requested = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    lock.run(
        () -> {
          long deadline = Math.max(requested, minCloseDeadlineNanos);
          while (settler != null
              && !(requireNonNull(receiver).isIdle() && settler.isIdle())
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
