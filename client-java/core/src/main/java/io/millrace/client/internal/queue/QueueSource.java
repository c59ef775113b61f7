package io.millrace.client.internal.queue;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.LeaseLostException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Engine;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.engine.RecordSource;
import io.millrace.client.internal.queue.Settler.Item;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The records that one consumer has leased.
 *
 * <pre>
 *   Receiver --add--&gt; buffered --take--&gt; taken --settle--&gt; Settler
 * </pre>
 *
 * <p>A record uses one credit until its settlement is sent or its lease ends. Leases are extended
 * when a third of their time has passed. A record that waits for a poll is released instead.
 *
 * <p>The source keeps the lease of a taken record alive even if the application never settles it.
 * When a poller's time is up, the source fails the attempt, and a handler has its timeout. So a
 * lease expires at the leader only if the consumer has vanished, and only that can make a record a
 * suspect.
 *
 * <p>The prefetch is only an upper limit. The source leases what the application is waiting for,
 * plus a {@link ReadAhead}. A record that may be crashing consumers bypasses the buffer and gets an
 * {@link Isolation}.
 *
 * <p>The leader keeps the failed records and schedules their retries. So the source applies the
 * retry budget to what it asks for, rather than to what it holds.
 *
 * <p>The methods of {@link RecordSource} require the session's lock. The others take it themselves,
 * unless they say otherwise. The application is never called under the lock.
 */
final class QueueSource implements RecordSource<Delivery> {

  private static final Logger LOG = LoggerFactory.getLogger(QueueSession.class);

  /** Leaves it to the {@link ReadAhead} to decide, unless the jobs take only microseconds. */
  static final int DEFAULT_PREFETCH = 4096;

  private static final long MAX_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  /** For waits that use no attempt. The queue's own backoff only grows with the attempts. */
  private static final Backoff BACKOFF = new Backoff(100, 5_000);

  /**
   * A job that hangs in this client is given back for as long as it has hung, up to this limit. The
   * leader serves the oldest waiting poll, which may be ours again. The job must return several
   * times within one long poll, or another client's poll could always be renewed before its turn.
   */
  private static final long MAX_PASS_ON_MILLIS = 500;

  /** How many redeliveries a request may lease, and for how long it may wait under that limit. */
  record RetryLimit(int records, long millis) {}

  final Engine<Delivery> engine;
  final RateLimitedLog log;

  /** Wakes a thread that waits for records. Called under the lock. */
  Runnable onAvailable = () -> {};

  private final ClientContext context;
  private final RunningJobs running;
  private final QueueConsumerConfig config;
  private final int prefetch;
  private final int batchSize;
  private final boolean polled;
  private final SessionLock lock;
  private final Outcomes outcomes = new Outcomes();
  private final Isolation isolation;
  private final DeliveryBuffer buffered = new DeliveryBuffer();
  private final ReadAhead readAhead;
  private final Set<Delivery> taken = new HashSet<>();
  private final UnavailableJobs unavailable = new UnavailableJobs();
  private final Set<Delivery> hung = new HashSet<>();

  // Set when the queue's definition arrives, and replaced if the queue is created again.
  private @Nullable Settler settler;
  private Runnable receiveSoon = () -> {};

  private boolean ordered;
  private int maxAttempts;

  private long leaseNanos;

  /** Counts the changes of {@link #leaseNanos}, each of which replaces the timer of the checks. */
  private int leaseVersion;

  /** The number of records that the application could start now. */
  private long demand;

  private long takenBytes;

  private long maxUnsettled;
  private volatile boolean closing;
  private boolean closed;

  QueueSource(
      ClientContext context,
      SessionLock lock,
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
    this.lock = lock;
    this.isolation = new Isolation(running, this::settleByDefault);
    this.engine = new Engine<>(this, outcomes.counters, newLog(), BACKOFF);
  }

  RateLimitedLog newLog() {
    return new RateLimitedLog(LOG, "Queue " + config.queue(), context.callbacks());
  }

  /**
   * Begins to lease from a queue. Requires the lock.
   *
   * @param receiveSoon is called when the {@link #credit} may have grown
   */
  void connect(QueueInfo queue, Settler settler, Runnable receiveSoon) {
    boolean first = this.settler == null;
    this.settler = settler;
    this.receiveSoon = receiveSoon;
    settler.onFlush = receiveSoon;
    ordered = queue.getSettings().getOrdered();
    setLease(queue.getSettings().getLeaseMillis());
    if (first) {
      checkPace();
    }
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
              || isolation.isActive()
              || isolation.pausesClient()
              || isAtByteLimit()) {
            return 0;
          }
          int held = buffered.size() + taken.size() + requireNonNull(settler).unsent();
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
      receiveSoon.run(); // Otherwise the credit does not depend on the demand.
    }
    demand = records;
  }

  /** Returns the number of records that are received together. */
  int recordsPerRequest() {
    return (prefetch + Receiver.PIPELINE_DEPTH - 1) / Receiver.PIPELINE_DEPTH;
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
          }
          if (batchSize > 1 && unavailable.laneOfRedeliveries() != Lane.RETRY) {
            // The leader mixes the lanes. Unsorted, they would break up into tiny batches.
            deliveries.sort(Comparator.comparing(delivery -> delivery.lane));
          }
          for (Delivery delivery : deliveries) {
            Long hungSince =
                running.hung.isEmpty() ? null : running.hung.get(delivery.job(config.queue()));
            if (isolation.isActive()) {
              enqueue(delivery, Settler.RELEASE);
            } else if (hungSince != null) {
              long millis = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - hungSince);
              enqueue(delivery, Settler.releaseAfter(Math.min(1 + millis, MAX_PASS_ON_MILLIS)));
            } else if (!response.getSuspect()) {
              buffered.add(delivery);
            } else if (isolation.tryBegin(delivery)) {
              buffered.all().forEach(this::releaseUntaken);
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
    Delivery suspect = isolation.advance(leaseNanos);
    if (suspect != null) {
      handOver(suspect, deliveries);
    }
    if (Ticks.now() < nextTakeNanos(max)) {
      return deliveries;
    }
    if (isAtByteLimit()) {
      receiveSoon.run();
    }
    while (deliveries.size() < max
        && !buffered.isEmpty()
        && (deliveries.isEmpty() || mayJoin(deliveries.get(0), buffered.peek()))) {
      handOver(buffered.removeNext(), deliveries);
    }
    return deliveries;
  }

  /** A batch comes from one lane, so that a bad record does not fail the good ones again. */
  private boolean mayJoin(Delivery first, Delivery next) {
    return !first.lastAttempt && !next.lastAttempt && (polled || first.lane == next.lane);
  }

  @Override
  public long nextTakeNanos(int max) {
    if (buffered.isEmpty() || isolation.pausesClient()) {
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
    boolean busy = demand == 0 || engine.isHeldBack() || isolation.pausesClient();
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
    if (isolation.isActive() || !buffered.isEmpty()) {
      onAvailable.run(); // Another consumer of this client may have stopped being in the way.
    }
    context.schedule(() -> lock.run(this::checkPace), ReadAhead.INTERVAL_NANOS);
  }

  /** Gives back the records that the application has not seen. Requires the lock. */
  void releaseUntaken() {
    untaken().forEach(this::releaseUntaken);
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
            outcomes.noteFailure(delivery, "retry() was called");
          }
          if (delivery.inCall
              && (action.getAction() == SettleAction.SETTLE_RETRY
                  || action.getAction() == SettleAction.SETTLE_RELEASE)) {
            markHung(List.of(delivery));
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
    outcomes.noteFailure(deliveries.get(0), failure.status());
    settleByDefault(deliveries, Settler.failure(SettleAction.SETTLE_RETRY, failure.reason(), ""));
  }

  @Override
  public void defer(List<Delivery> deliveries, Failure failure, long delayNanos) {
    deliveries.forEach(delivery -> unavailable.remember(delivery, config.queue()));
    outcomes.noteFailure(deliveries.get(0), failure.status());
    settleByDefault(deliveries, Settler.releaseAfter(TimeUnit.NANOSECONDS.toMillis(delayNanos)));
  }

  /** The leader has the last word on the attempts, because it does not count those of a crash. */
  @Override
  public void giveUp(Delivery delivery, Failure failure) {
    log.warn(Engine.describe(delivery, delivery.count), failure.cause());
    boolean permanent = failure.kind() == FailureKind.PERMANENT;
    var action = permanent ? SettleAction.SETTLE_REJECT : SettleAction.SETTLE_RETRY;
    String stack = FailureHeaders.stackOf(failure.cause());
    settleByDefault(delivery, Settler.failure(action, failure.reason(), stack));
  }

  @Override
  public void release(List<Delivery> deliveries) {
    settleByDefault(deliveries, Settler.RELEASE);
  }

  /** Keeps the jobs of a call from running in this client until it ends. Requires the lock. */
  void markHung(List<Delivery> deliveries) {
    hung.addAll(deliveries);
    deliveries.forEach(delivery -> running.hung.put(delivery.job(config.queue()), Ticks.now()));
  }

  @Override
  public void workerFinished(List<Delivery> deliveries, long elapsedNanos) {
    for (Delivery delivery : deliveries) {
      delivery.inCall = false;
      if (!hung.isEmpty() && hung.remove(delivery)) {
        running.hung.remove(delivery.job(config.queue()));
      }
    }
  }

  /** Settles the records that the application has not settled. Requires the lock. */
  void settleByDefault(List<Delivery> deliveries, Settlement action) {
    for (Delivery delivery : deliveries) {
      settleByDefault(delivery, action);
    }
  }

  private void settleByDefault(Delivery delivery, Settlement action) {
    if (!delivery.settled && !closed) {
      enqueue(delivery, action);
    }
  }

  private CompletableFuture<Void> enqueue(Delivery delivery, Settlement action) {
    if (Settler.keepsLease(action)) {
      delivery.extending = true;
    } else {
      delivery.settled = true;
      if (removeTaken(delivery)) {
        outcomes.count(delivery, action, maxAttempts);
        if (polled && action.getAction() == SettleAction.SETTLE_ACK) {
          engine.succeeded(List.of(delivery));
        }
        readAhead.jobFinished(Ticks.now() - delivery.sinceNanos);
      }
    }
    CompletableFuture<Void> result = context.callbacks().newFuture();
    int maxUnsent = buffered.isEmpty() && taken.isEmpty() ? 1 : recordsPerRequest();
    requireNonNull(settler).add(new Item(delivery, action, result), maxUnsent);
    return result;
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

  /** Handles the leader's response to items with the same action. */
  void onSettled(List<Item> items, long sentNanos, @Nullable MillraceException error) {
    Settlement action = items.get(0).action();
    if (Settler.keepsLease(action)) {
      long expiresNanos = sentNanos + TimeUnit.MILLISECONDS.toNanos(action.getMillis());
      lock.run(() -> items.forEach(item -> onExtended(item.delivery(), expiresNanos, error)));
    } else if (error != null) {
      log.warn("failed to settle " + items.get(0).delivery() + ": " + error.getMessage(), null);
    }
    lock.run(() -> updateIsolation(items.get(0), error == null));
  }

  /** A suspect has a lease of its own, and so a settlement of its own. */
  private void updateIsolation(Item item, boolean succeeded) {
    if (isolation.isActive()) {
      onAvailable.run();
    }
    if (isolation.holds(item.delivery())) {
      isolation.onSettled(item, succeeded);
      receiveSoon.run();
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
    if (isolation.isActive()) {
      isolation.check(now);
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
    receiveSoon.run();
    context.schedule(
        () -> lock.run(() -> checkLeases(version)), Math.min(leaseNanos / 10, MAX_CHECK_NANOS));
  }

  private void timeOut(Delivery delivery) {
    String reason = "the lease expired before the record was settled";
    log.warn(Engine.describe(delivery, delivery.count) + ": " + reason, null);
    engine.attemptFailed(delivery);
    outcomes.noteFailure(delivery, reason);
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
    return isolation.isActive() ? isolation.untaken() : buffered.all();
  }

  private void releaseUntaken(Delivery delivery) {
    if (!isolation.holds(delivery)) {
      buffered.remove(delivery);
    }
    if (delivery.lane == Lane.UNAVAILABLE_ALONE) {
      unavailable.remember(delivery, config.queue());
    }
    enqueue(delivery, Settler.RELEASE);
  }

  // Status and shutdown

  @Override
  public Stream<Unfinished> unfinished() {
    return Stream.concat(
        outcomes.failing(),
        Stream.concat(taken.stream(), hung.stream())
            .map(delivery -> delivery.unfinished(delivery.sinceNanos, null)));
  }

  ConsumerStats stats() {
    return lock.get(
        () -> outcomes.counters.snapshot(0, buffered.size() + taken.size(), maxUnsettled));
  }

  boolean isClosing() {
    return closing;
  }

  /** Stops leasing, and gives back the records that have not started. Requires the lock. */
  void beginClose() {
    closing = true;
    releaseUntaken();
    onAvailable.run();
  }

  /**
   * Gives up the remaining records. Requires the lock.
   *
   * <p>One of these records may be the reason for the close: its job threw out of a polling loop,
   * or called {@code System.exit}. A plain release would let it stop consumers forever.
   */
  void close() {
    closed = true;
    if (settler != null) {
      List.copyOf(taken).forEach(delivery -> enqueue(delivery, Settler.ABANDON));
      settler.flush();
    }
  }
}
