package io.millrace.queue.engine;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.RejectedException;
import io.millrace.broker.time.Moment;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.AcquiredRange;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.QueueAction;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.message.QueueRecordInfo;
import io.millrace.protocol.message.QueueRecordState;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.index.IndexStore;
import io.millrace.queue.index.QueueIndex;
import io.millrace.queue.index.QueueIndex.Span;
import io.millrace.queue.index.QueueRecord;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.Delivery;
import io.millrace.queue.message.Delivery.Phase;
import io.millrace.queue.message.Disposition;
import io.millrace.queue.state.OffsetSet;
import io.millrace.queue.state.QueueState;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongUnaryOperator;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Makes the leader's decisions for one queue in one partition.
 *
 * <pre>{@code
 * untouched --lease--> LEASED --ack--> finished <--copied-- DEAD <--skip-- BLOCKING
 *                       ^  |                                 ^                ^
 *                 lease |  | retry, release, timeout         +----------------+
 *                       |  v                                 reject, or no attempts left
 *                      WAITING
 * }</pre>
 *
 * <p>Cancelling finishes a record that is untouched, WAITING or BLOCKING.
 *
 * <p><b>Crashes.</b> A record that kills its consumer shows only as an expired lease, and the
 * leases of all its neighbours in that process expire with it. Counting these as failed attempts
 * would dead-letter good records. A live consumer reports a record that has taken too long as a
 * failure. So an expired lease is uncounted, unless the record was running alone:
 *
 * <pre>
 * A and B are leased together, and A crashes the process     both are uncounted
 * the same happens again                                     both become suspects
 * the consumer isolates A, and crashes                       A's attempt counts
 * the consumer isolates B, and acks it                       B is finished
 * </pre>
 *
 * <p>Each decision is applied to a private copy of the state at once, and is emitted as a {@link
 * Change}. The caller must not reveal a result before all earlier changes are committed. It calls
 * {@link #advance} before any other operation. Not thread-safe.
 */
public final class QueueEngine implements AutoCloseable {

  /** Bounds the work of one call, so that a burst of timers does not delay requests. */
  static final int STEP_RECORDS = 4096;

  private static final int MAX_REASON_CHARS = 1024;
  private static final int MAX_STACK_CHARS = 4096;
  private static final int SHORT_REASON_CHARS = 64;
  private static final int MAX_EXPIRED_LEASES = 1000;

  /** The heap usage of an entry in {@link #leases}. */
  private static final long LEASE_BYTES = 400;

  /** One crash is usually a restart or a failed machine, and not worth running records alone. */
  private static final int SUSPECT_INTERRUPTIONS = 2;

  /** Ends the crashes of a consumer that dies before it can isolate a record, or never does so. */
  private static final int MAX_INTERRUPTIONS = 20;

  /** Failures without an ack count as a stall after this time. */
  private static final long STALL_MILLIS = 10_000;

  private static final double JITTER = 0.2;

  /** Covers an election, and the time that a consumer needs to find the new leader. */
  private static final long MAX_GRACE_MILLIS = 120_000;

  private record Deadline(long time, long offset) implements Comparable<Deadline> {
    @Override
    public int compareTo(Deadline other) {
      return time != other.time
          ? Long.compare(time, other.time)
          : Long.compare(offset, other.offset);
    }
  }

  private final QueueInfo queue;
  private final QueueState state;
  private final IndexStore store;
  private final DedupWindow dedup;
  private final RandomGenerator random;
  private final Consumer<Change> changes;

  // Views of the state's deliveries, maintained by track() and untrack().
  private final NavigableSet<Deadline> deadlines = new TreeSet<>();
  private final Map<Long, OffsetSet> leases = new HashMap<>();
  private final OffsetSet due = new OffsetSet();
  private final OffsetSet dead = new OffsetSet();

  /**
   * Dead records whose copies do not fit into the dead-letter topic. Each leader finds them anew.
   */
  private final OffsetSet oversized = new OffsetSet();

  private final OffsetSet blocking = new OffsetSet();

  /** Distinguishes a late ack from a repeated one when the record is already finished. */
  private final Set<Long> expiredLeases = new LinkedHashSet<>();

  /** The waiting and leased records that may be crashing their consumers. */
  private final OffsetSet suspects = new OffsetSet();

  /** When the first attempt since the last ack has failed. Each leader finds that anew. */
  private long failingSinceMillis = Long.MAX_VALUE;

  private String lastFailure = "";
  private QueueSettings settings;
  private QueueIndex index;
  private long maxDeliveryBytes = Long.MAX_VALUE;
  private Moment now = new Moment(0, 0);

  /** Creates an engine with an empty index. The window must have the same {@code state}. */
  QueueEngine(
      QueueInfo queue,
      QueueState state,
      IndexStore store,
      DedupWindow dedup,
      RandomGenerator random,
      Consumer<Change> changes) {
    this.queue = queue;
    this.settings = queue.getSettings();
    this.state = state;
    this.store = store;
    this.dedup = dedup;
    this.random = random;
    this.changes = changes;
    index = new QueueIndex(queue, state, due, store, dedup, state.resumeOffset());
    state.deliveries().forEach(this::track);
  }

  /** Applies to all later decisions. The settings that the index uses must be unchanged. */
  void setSettings(QueueSettings settings) {
    this.settings = settings;
  }

  /** Renews the inherited leases, whose holders could not extend them while there was no leader. */
  void renewLeases(long time) {
    List<Long> leased =
        leases.values().stream().flatMap(set -> set.first(set.size()).stream()).toList();
    update(
        leased,
        delivery -> {
          long graceEnd = time + Math.min(delivery.getLeaseMillis(), MAX_GRACE_MILLIS);
          return delivery.toBuilder().setUntilMillis(Math.max(delivery.getUntilMillis(), graceEnd));
        });
  }

  // Records and time

  /** Returns the ranges below an offset that {@link #index} has yet to receive. */
  List<Span> unindexed(long logEnd) {
    return index.unindexed(logEnd);
  }

  /** Returns the first offset from here on that {@link #index} needs. A scan skips the others. */
  long nextToIndex(long from) {
    return index.nextToAdd(from);
  }

  /** Returns the offset at which the scan of the newest records continues. */
  long scanPosition() {
    return index.scanPosition();
  }

  /** Indexes the first records of a range, and finishes those that are filtered or duplicates. */
  void index(List<QueueRecord> records) {
    index.addAll(records, now).forEach((disposition, offsets) -> finish(offsets, disposition));
  }

  /**
   * Tells the next leader where records are being delivered, if that saves it a scan of at least
   * {@code distance} records; see {@link QueueIndex}. The offset is that of the first ready record,
   * or of a delivery up to {@code distance} below it, whose worker may be about to return it.
   */
  void saveResumeOffset(long distance) {
    if (settings.getOrdered()) {
      return; // A record waits for the earlier ones with its key, so the scan must see those first.
    }
    long fresh = index.firstFresh();
    Long delivered = state.deliveries().ceilingKey(fresh - distance);
    long offset = delivered == null ? fresh : Math.min(delivered, fresh);
    long gain = offset - Math.max(state.resumeOffset(), state.firstUnfinished());
    if (gain >= distance) {
      emit(Change.newBuilder().setResumeOffset(offset));
    }
  }

  /**
   * Restarts a rebuild that has skipped records, this time from the oldest. Call it when the index
   * is full. Otherwise, the skipped retries would wait for room in the index, while the records
   * that fill the index wait for those retries to finish and free their memory.
   */
  void stopSkipping() {
    if (index.hasSkippedRecords()) {
      rebuildIndex(0);
    }
  }

  /**
   * Tells the replicas that they need no message id that is over a window older than the next
   * record to index; see {@link DedupWindow}. It does so if that drops a duplicate from the state,
   * or saves {@code distance} records. If the remaining duplicates are too large, it drops their
   * older half, and a replica that has lost its table does not learn the message ids of that half.
   *
   * @param windowStart returns the first offset within one window before the given offset
   * @return whether duplicates within the window were dropped
   */
  boolean advanceDedupStart(LongUnaryOperator windowStart, long distance, long maxBytes) {
    long end = Math.max(index.scanPosition(), state.firstUnfinished());
    long worthPassing = Math.min(state.firstDuplicate(), state.dedupStart() + distance - 1);
    if (!DedupWindow.isUsedBy(queue) || worthPassing >= end) {
      return false;
    }
    long start = windowStart.applyAsLong(end);
    if (worthPassing < start) {
      emit(Change.newBuilder().setDedupStart(start));
    }
    boolean tooLarge = state.firstDuplicate() < end && state.compressDuplicates() > maxBytes;
    if (tooLarge) {
      emit(Change.newBuilder().setDedupStart((state.firstDuplicate() + end + 1) / 2));
    }
    return tooLarge;
  }

  private void rebuildIndex(long resumeOffset) {
    index.close();
    index = new QueueIndex(queue, state, due, store, dedup, resumeOffset);
  }

  /** Sets the time, and ends the leases, delays and TTLs that have run out. */
  void advance(Moment time) {
    now = time;
    List<Long> timedOut = new ArrayList<>();
    while (!deadlines.isEmpty() && deadlines.first().time() <= now.cluster()) {
      long offset = deadlines.pollFirst().offset();
      if (requireNonNull(state.delivery(offset)).getPhase() == Phase.LEASED) {
        timedOut.add(offset);
      } else {
        due.add(offset);
        index.updated(offset);
      }
    }
    update(timedOut, this::timeOut);
    index.advance(now);
    if (deadlines.isEmpty() && due.isEmpty() && index.ready().freshCount() == 0) {
      failingSinceMillis = Long.MAX_VALUE; // Nothing is left to attempt.
    }
    if (canDiscard()) {
      discardUndeliverable();
    }
    if (!index.undeliverable().isEmpty()) {
      due.first(due.size()).stream().filter(index.undeliverable()::contains).forEach(due::remove);
    }
  }

  /** Returns a cluster time before which {@link #advance} has nothing to do. */
  long nextTimer() {
    long deadline = deadlines.isEmpty() ? Long.MAX_VALUE : deadlines.first().time();
    return canDiscard() ? now.cluster() : Math.min(deadline, index.nextTimer(now));
  }

  private Delivery.Builder timeOut(Delivery leased) {
    expiredLeases.add(leased.getLease());
    if (expiredLeases.size() > MAX_EXPIRED_LEASES) {
      expiredLeases.remove(expiredLeases.iterator().next());
    }
    String reason = "the lease of consumer " + leased.getConsumer() + " expired";
    return countsAsAttempt(leased)
        ? fail(leased, reason, "")
        : interrupted(leased)
            .setUncountedAttempts(leased.getUncountedAttempts() + (leased.getIsolated() ? 0 : 1));
  }

  private Delivery.Builder abandon(Delivery leased) {
    if (countsAsAttempt(leased)) {
      return fail(leased, "consumer " + leased.getConsumer() + " stopped while processing it", "");
    }
    return interrupted(leased).setAttempts(leased.getAttempts() - (leased.getIsolated() ? 0 : 1));
  }

  /** Once a record has crashed a consumer on its own, its uncounted attempts count as well. */
  private boolean countsAsAttempt(Delivery leased) {
    return (leased.getIsolated() || leased.getInterruptions() >= MAX_INTERRUPTIONS)
        && leased.getAttempts() >= settings.getMaxAttempts();
  }

  private Delivery.Builder interrupted(Delivery leased) {
    return waiting(leased, 0)
        .setInterruptions(leased.getInterruptions() + 1)
        .setFirstFailureMillis(firstFailure(leased));
  }

  /**
   * Returns whether there are expired or invalid records, and room to discard more of them. Dead
   * records take memory, so a mass expiry proceeds at the pace of dead-lettering.
   */
  private boolean canDiscard() {
    return !index.undeliverable().isEmpty()
        && (dead.isEmpty() && oversized.isEmpty() || dead.size() < STEP_RECORDS && !isFull());
  }

  private void discardUndeliverable() {
    Map<Boolean, List<Long>> invalid =
        index.undeliverable().first(roomFor(STEP_RECORDS)).stream()
            .collect(Collectors.partitioningBy(index::isInvalid));
    update(
        requireNonNull(invalid.get(true)),
        delivery -> deadLetter(delivery, QueueRecord.INVALID_REASON));
    if (settings.getDeadLetterExpired()) {
      update(
          requireNonNull(invalid.get(false)),
          delivery -> deadLetter(delivery, "the record expired"));
    } else {
      finish(requireNonNull(invalid.get(false)), Disposition.EXPIRED);
    }
  }

  // Leasing

  /**
   * Returns the records of one priority to lease next. First deliveries are below {@code
   * endOffset}. A suspect, or a record with one attempt left, is returned alone.
   */
  List<Long> peek(QueuePriority priority, int maxCount, int maxRedeliveries, long endOffset) {
    if (index.hasOverdueExpiries(now)) {
      return List.of();
    }
    // Deliveries that are all blocked free no memory until a fresh record has run.
    boolean allBlocked =
        !index.overtakers().isEmpty() && index.overtakers().size() == state.deliveries().size();
    int maxFresh = isFull() && !allBlocked ? 0 : roomFor(maxCount);
    List<Long> next = index.ready().peek(priority, maxCount, maxRedeliveries, maxFresh, endOffset);
    for (int i = 0; i < next.size() && !due.isEmpty(); i++) {
      if (isSuspect(next.get(i)) || hasOneAttemptLeft(next.get(i))) {
        return next.subList(0, Math.max(1, i));
      }
    }
    return next;
  }

  /**
   * Returns whether a waiting record has failed, and would be dead after another failure. A worker
   * that processes records in batches fails all of them for one bad record. So a good record could
   * use up its attempts without ever having been tried by itself.
   */
  boolean hasOneAttemptLeft(long offset) {
    Delivery delivery = state.delivery(offset);
    return delivery != null
        && delivery.getAttempts() > 0
        && failures(delivery) + 1 >= settings.getMaxAttempts();
  }

  /** Returns whether a record may be crashing its consumers, and should be run alone. */
  boolean isSuspect(long offset) {
    return suspects.contains(offset);
  }

  /**
   * Leases a prefix of the result of {@link #peek}, and returns the delivery counts in that order.
   */
  List<AcquiredRange> lease(List<Long> offsets, long lease, String consumer, long millis) {
    List<AcquiredRange.Builder> ranges = new ArrayList<>();
    AcquiredRange.Builder last = null;
    for (long offset : offsets) {
      Delivery previous = state.delivery(offset);
      int count = previous == null ? 1 : previous.getAttempts() + 1;
      if (last == null
          || last.getRangeBuilder().getEnd() != offset
          || last.getDeliveryCount() != count
          || last.getRedelivered() != (previous != null)) {
        last = AcquiredRange.newBuilder().setDeliveryCount(count).setRedelivered(previous != null);
        last.getRangeBuilder().setFirst(offset);
        ranges.add(last);
      }
      last.getRangeBuilder().setEnd(offset + 1);
    }
    update(
        offsets,
        previous ->
            successor(previous, Phase.LEASED)
                .setAttempts(previous.getAttempts() + 1)
                .setLease(lease)
                .setConsumer(consumer)
                .setLeaseMillis(millis)
                .setUntilMillis(now.cluster() + millis));
    return ranges.stream().map(AcquiredRange.Builder::build).toList();
  }

  /** Sets the heap usage of deliveries at which first deliveries pause. */
  void setMaxDeliveryBytes(long bytes) {
    maxDeliveryBytes = bytes;
  }

  boolean isFull() {
    return state.deliveryBytes() >= maxDeliveryBytes;
  }

  /** Returns how many of the wanted deliveries to create. One may always exceed the limit. */
  private int roomFor(int wanted) {
    long fitting = (maxDeliveryBytes - state.deliveryBytes()) / QueueState.DELIVERY_BYTES;
    return (int) Math.min(wanted, Math.max(1, fitting));
  }

  /** Returns the approximate heap usage of the leases, without their deliveries. */
  long leaseBytes() {
    return LEASE_BYTES * leases.size();
  }

  // Settling

  /**
   * Applies a well-formed settlement.
   *
   * @throws RejectedException with {@code LEASE_LOST}; nothing has changed
   */
  void settle(Settlement settlement) {
    List<Long> offsets = leasedOffsets(settlement);
    String reason = settlement.getReason();
    String stack = settlement.getStack();
    long millis = settlement.getMillis();
    watchForStall(settlement);
    switch (settlement.getAction()) {
      case SETTLE_ACK -> finish(offsets, Disposition.ACKED);
      case SETTLE_RETRY ->
          update(
              offsets,
              leased ->
                  retry(leased, settlement.hasMillis() ? millis : backoff(leased), reason, stack));
      case SETTLE_RELEASE -> update(offsets, leased -> release(leased, millis));
      case SETTLE_REJECT ->
          update(
              offsets,
              leased ->
                  fail(leased, reason.isEmpty() ? "rejected" : reason, stack).setPermanent(true));
      case SETTLE_ABANDON -> update(offsets, this::abandon);
      case SETTLE_EXTEND, SETTLE_ISOLATE -> {
        long timeout = settlement.hasMillis() ? millis : settings.getLeaseMillis();
        boolean isolate = settlement.getAction() == SettleAction.SETTLE_ISOLATE;
        update(
            offsets,
            leased ->
                leased.toBuilder()
                    .setLeaseMillis(timeout)
                    .setUntilMillis(now.cluster() + timeout)
                    .setIsolated(isolate || leased.getIsolated()));
      }
      default -> throw new IllegalArgumentException("unknown action " + settlement.getAction());
    }
  }

  private void watchForStall(Settlement settlement) {
    SettleAction action = settlement.getAction();
    if (action == SettleAction.SETTLE_ACK) {
      failingSinceMillis = Long.MAX_VALUE;
    } else if ((action == SettleAction.SETTLE_RETRY && !settlement.hasMillis())
        || action == SettleAction.SETTLE_REJECT) {
      failingSinceMillis = Math.min(failingSinceMillis, now.cluster());
      lastFailure = prefix(settlement.getReason(), MAX_REASON_CHARS);
    }
  }

  /** Describes how crashes or failures of the consumers hold up the queue, or returns "". */
  String describeStall(long highWatermark) {
    if (!suspects.isEmpty()) {
      return "%d records, such as offset %d, are suspected of crashing their consumers; each pauses a consumer while it runs alone"
          .formatted(suspects.size(), suspects.first(1).get(0));
    }
    long failingMillis = now.cluster() - failingSinceMillis;
    if (failingMillis < STALL_MILLIS || state.countUnfinished(0, highWatermark) < 2) {
      return "";
    }
    return "every attempt has failed for %d s%s"
        .formatted(
            failingMillis / 1000, lastFailure.isEmpty() ? "" : "; last failure: " + lastFailure);
  }

  private List<Long> leasedOffsets(Settlement settlement) {
    OffsetSet held = leases.getOrDefault(settlement.getLease(), new OffsetSet());
    if (settlement.getOffsetsCount() == 0) {
      if (held.isEmpty() && settlement.getAction() != SettleAction.SETTLE_RELEASE) {
        throw new RejectedException(ErrorCode.LEASE_LOST, "the lease has ended");
      }
      return held.first(held.size());
    }
    boolean mayRepeat =
        settlement.getAction() == SettleAction.SETTLE_ACK
            && !expiredLeases.contains(settlement.getLease());
    List<Long> offsets = new ArrayList<>();
    for (OffsetRange range : settlement.getOffsetsList()) {
      for (long offset = range.getFirst(); offset < range.getEnd(); offset++) {
        if (held.contains(offset)) {
          offsets.add(offset);
        } else if (!mayRepeat || !state.isFinished(offset)) {
          throw new RejectedException(
              ErrorCode.LEASE_LOST,
              "the lease on offset %d of queue %s has ended; settle or extend it sooner",
              offset,
              queue.getName());
        }
      }
    }
    return offsets;
  }

  /** A suspect that has run alone without a crash is cleared. */
  private Delivery.Builder release(Delivery leased, long delayMillis) {
    return waiting(leased, delayMillis)
        .setAttempts(leased.getAttempts() - 1)
        .setInterruptions(leased.getIsolated() ? 0 : leased.getInterruptions());
  }

  private long backoff(Delivery leased) {
    double doubled = Math.scalb((double) settings.getInitialBackoffMillis(), failures(leased) - 1);
    return Math.round(
        Math.min(doubled, settings.getMaxBackoffMillis())
            * random.nextDouble(1 - JITTER, 1 + JITTER));
  }

  private Delivery.Builder retry(Delivery leased, long delayMillis, String reason, String stack) {
    return failures(leased) >= settings.getMaxAttempts()
        ? fail(leased, reason.isEmpty() ? "no attempts left" : reason, stack)
        : waiting(leased, delayMillis)
            .setInterruptions(0)
            .setFirstFailureMillis(firstFailure(leased));
  }

  /** Returns the number of attempts that count against the record, if the current one fails. */
  private static int failures(Delivery leased) {
    return leased.getAttempts() - leased.getUncountedAttempts();
  }

  private Delivery.Builder waiting(Delivery previous, long delayMillis) {
    return successor(previous, Phase.WAITING)
        .setUntilMillis(delayMillis == 0 ? 0 : now.cluster() + delayMillis);
  }

  private Delivery.Builder fail(Delivery previous, String reason, String stack) {
    return successor(previous, settings.getBlockKeyOnFailure() ? Phase.BLOCKING : Phase.DEAD)
        .setFirstFailureMillis(firstFailure(previous))
        .setLastFailureMillis(now.wall())
        .setReason(prefix(reason, isFull() ? SHORT_REASON_CHARS : MAX_REASON_CHARS))
        .setStack(prefix(stack, isFull() ? 0 : MAX_STACK_CHARS));
  }

  private Delivery.Builder deadLetter(Delivery previous, String reason) {
    return fail(previous, reason, "").setPhase(Phase.DEAD).setPermanent(true);
  }

  private long firstFailure(Delivery previous) {
    return previous.getFirstFailureMillis() == 0 ? now.wall() : previous.getFirstFailureMillis();
  }

  private static Delivery.Builder successor(Delivery previous, Phase phase) {
    return Delivery.newBuilder()
        .setPhase(phase)
        .setAttempts(previous.getAttempts())
        .setUncountedAttempts(previous.getUncountedAttempts())
        .setInterruptions(previous.getInterruptions())
        .setFirstFailureMillis(previous.getFirstFailureMillis());
  }

  private static String prefix(String text, int maxCodePoints) {
    int length = Math.min(maxCodePoints, text.codePointCount(0, text.length()));
    return text.substring(0, text.offsetByCodePoints(0, length));
  }

  // Dead letters and administration

  /** Returns the next records to copy to the dead-letter topic. */
  List<Long> pendingDeadLetters() {
    return dead.first(STEP_RECORDS);
  }

  boolean awaitsDeadLetter(long offset) {
    return dead.contains(offset);
  }

  /** Keeps a dead record unfinished, and lets later dead letters pass it. */
  void setOversized(long offset) {
    dead.remove(offset);
    oversized.add(offset);
  }

  boolean hasOversized() {
    return !oversized.isEmpty();
  }

  long firstOversized() {
    return oversized.first(1).get(0);
  }

  /** Makes the oversized records pending again. */
  void retryOversized() {
    for (long offset : oversized.first((int) oversized.size())) {
      oversized.remove(offset);
      dead.add(offset);
    }
  }

  /** Finishes records whose copies are acknowledged, unless they were purged meanwhile. */
  void deadLettered(List<Long> offsets) {
    finish(offsets.stream().filter(dead::contains).toList(), Disposition.DEAD_LETTERED);
  }

  /** Returns whether an unindexed record is known to be filtered out, a duplicate or aborted. */
  boolean willSkip(QueueRecord record) {
    return index.willSkip(record, now);
  }

  /**
   * Decides whether an operator may act on a record, for a dry run and for {@link #resolve} alike.
   *
   * @throws RejectedException with {@code REJECTED}, the record's state and the remedy
   */
  void check(QueueRecordInfo record, QueueAction action) {
    long offset = record.getOffset();
    String obstacle =
        switch (record.getState()) {
          case RECORD_ABSENT ->
              "is absent: it is not written or not committed; `queue peek %s` lists waiting jobs";
          case RECORD_FINISHED ->
              "is finished: it was acknowledged, dead-lettered, filtered out or discarded;"
                  + " `queue peek %s` lists waiting jobs";
          case RECORD_IN_FLIGHT ->
              "is leased to a consumer; try again when the lease has ended, or stop the consumers"
                  + " of %s";
          default -> {
            if (dead.contains(offset)) { // Its copy may already be on the way.
              yield "is dead, and waiting for the dead-letter topic; see `queue describe %s`";
            }
            yield action == QueueAction.ACTION_CANCEL || state.delivery(offset) != null
                ? ""
                : "is waiting for its first delivery, so it cannot be retried or skipped;"
                    + " `queue cancel` removes it from %s";
          }
        };
    if (!obstacle.isEmpty()) {
      throw new RejectedException(
          ErrorCode.REJECTED, "offset %d %s", offset, obstacle.formatted(queue.getName()));
    }
  }

  /**
   * Makes a record due with its attempts reset, dead-letters it, or cancels it. Cancelling purges
   * the record, and so does skipping an oversized one. Throws as {@link #check} does.
   */
  void resolve(QueueRecordInfo record, QueueAction action) {
    check(record, action);
    long offset = record.getOffset();
    if (action == QueueAction.ACTION_RETRY) {
      update(
          List.of(offset), previous -> waiting(previous, 0).setAttempts(0).setUncountedAttempts(0));
    } else if (action == QueueAction.ACTION_CANCEL || oversized.contains(offset)) {
      finish(List.of(offset), Disposition.PURGED);
    } else if (blocking.contains(offset)) {
      update(List.of(offset), previous -> previous.toBuilder().setPhase(Phase.DEAD));
    } else {
      update(List.of(offset), previous -> deadLetter(previous, "skipped by an operator"));
    }
  }

  /** Finishes all records below an offset, and restarts the index there. */
  void truncate(long endOffset, Disposition disposition) {
    if (endOffset > state.firstUnfinished()) {
      state.deliveries().headMap(endOffset).keySet().forEach(this::untrack);
      emit(Change.newBuilder().addOffsets(endOffset).setTruncated(disposition));
      rebuildIndex(state.resumeOffset());
    }
  }

  /** Forgets all deliveries, and makes exactly the records from an offset on unfinished. */
  void reset(long offset) {
    state.deliveries().keySet().forEach(this::untrack);
    emit(Change.newBuilder().setResetOffset(offset));
    rebuildIndex(0);
  }

  /** Returns the first records that count as dead. */
  List<Long> failed(int maxCount) {
    return Stream.of(blocking, dead, oversized)
        .flatMap(set -> set.first(maxCount).stream())
        .sorted()
        .limit(maxCount)
        .toList();
  }

  /** Returns the first records below an offset that are ready, delayed or blocked. */
  List<Long> awaitingDelivery(int maxCount, long end) {
    return LongStream.iterate(
            state.nextUnfinished(0),
            offset -> offset < end,
            offset -> state.nextUnfinished(offset + 1))
        .filter(
            offset ->
                state.delivery(offset) == null
                    || requireNonNull(state.delivery(offset)).getPhase() == Phase.WAITING)
        .limit(maxCount)
        .boxed()
        .toList();
  }

  /** Returns a new map with the number of leased records of each consumer, sorted by name. */
  Map<String, Long> leasedByConsumer() {
    Map<String, Long> counts = new TreeMap<>();
    for (OffsetSet held : leases.values()) {
      counts.merge(
          requireNonNull(state.delivery(held.first(1).get(0))).getConsumer(),
          held.size(),
          Long::sum);
    }
    return counts;
  }

  /** Describes a record below the high watermark. */
  QueueRecordInfo.Builder describe(long offset) {
    QueueRecordInfo.Builder info = QueueRecordInfo.newBuilder().setOffset(offset);
    Delivery delivery = state.delivery(offset);
    if (delivery == null) {
      return info.setState(
          state.isFinished(offset) ? QueueRecordState.RECORD_FINISHED : index.stateOf(offset));
    }
    QueueRecordState current =
        switch (delivery.getPhase()) {
          case LEASED -> QueueRecordState.RECORD_IN_FLIGHT;
          case WAITING -> {
            if (index.overtakers().contains(offset)) {
              yield QueueRecordState.RECORD_BLOCKED;
            }
            yield due.contains(offset)
                ? QueueRecordState.RECORD_READY
                : QueueRecordState.RECORD_DELAYED;
          }
          default -> QueueRecordState.RECORD_DEAD;
        };
    return info.setState(current)
        .setAttempts(delivery.getAttempts())
        .setUntilMillis(delivery.getUntilMillis())
        .setConsumer(delivery.getConsumer())
        .setReason(delivery.getReason());
  }

  QueuePartitionStats.Builder stats(long highWatermark) {
    long unindexed = 0;
    for (Span span : index.unindexed(highWatermark)) {
      unindexed += countUntouched(span.from(), highWatermark);
      unindexed -= countUntouched(span.end(), highWatermark);
    }
    long ready = index.ready().freshCount() + due.size();
    long blocked = index.blockedCount();
    for (long offset : index.overtakers().first(index.overtakers().size())) {
      ready -= due.contains(offset) ? 1 : 0;
      blocked += requireNonNull(state.delivery(offset)).getPhase() == Phase.WAITING ? 1 : 0;
    }
    long inFlight = leases.values().stream().mapToLong(OffsetSet::size).sum();
    long failed = dead.size() + oversized.size() + blocking.size() + index.undeliverable().size();
    long others = unindexed + ready + inFlight + failed + blocked;
    return QueuePartitionStats.newBuilder()
        .setReady(ready)
        .setInFlight(inFlight)
        .setDelayed(state.countUnfinished(0, highWatermark) - others)
        .setBlocked(blocked)
        .setDead(failed)
        .setUnindexed(unindexed)
        .setFirstUnfinishedOffset(state.firstUnfinished())
        .setHighWatermark(highWatermark)
        .setTotals(state.totals());
  }

  /** Counts the records from an offset on that are neither finished nor have a delivery. */
  private long countUntouched(long from, long highWatermark) {
    return state.countUnfinished(from, highWatermark) - state.deliveries().tailMap(from).size();
  }

  /** Compresses the index and returns its approximate heap usage. */
  long compressIndex() {
    return index.compress();
  }

  // Changes

  private void update(List<Long> offsets, Function<Delivery, Delivery.Builder> transition) {
    state
        .groupByDelivery(offsets)
        .forEach(
            (previous, group) -> {
              Delivery next = transition.apply(previous).build();
              Collections.sort(group);
              group.forEach(this::untrack);
              emit(QueueState.change(group).setDelivery(next));
              for (long offset : group) {
                track(offset, next);
                index.updated(offset);
              }
            });
  }

  private void finish(List<Long> offsets, Disposition disposition) {
    if (!offsets.isEmpty()) {
      offsets.forEach(this::untrack);
      emit(QueueState.change(offsets).setFinished(disposition));
      offsets.forEach(index::finished);
    }
  }

  private void emit(Change.Builder builder) {
    Change change = builder.build();
    state.apply(change);
    changes.accept(change);
  }

  private void track(long offset, Delivery delivery) {
    Phase phase = delivery.getPhase();
    if ((phase == Phase.LEASED || phase == Phase.WAITING)
        && delivery.getInterruptions() >= SUSPECT_INTERRUPTIONS) {
      suspects.add(offset);
    }
    if (phase == Phase.LEASED) {
      leases.computeIfAbsent(delivery.getLease(), lease -> new OffsetSet()).add(offset);
    }
    if (phase == Phase.DEAD) {
      dead.add(offset);
    } else if (phase == Phase.BLOCKING) {
      blocking.add(offset);
    } else if (delivery.getUntilMillis() == 0) {
      due.add(offset);
    } else {
      deadlines.add(new Deadline(delivery.getUntilMillis(), offset));
    }
  }

  private void untrack(long offset) {
    Delivery delivery = state.delivery(offset);
    if (delivery == null) {
      return;
    }
    deadlines.remove(new Deadline(delivery.getUntilMillis(), offset));
    due.remove(offset);
    dead.remove(offset);
    oversized.remove(offset);
    blocking.remove(offset);
    suspects.remove(offset);
    OffsetSet held = leases.get(delivery.getLease());
    if (held != null && held.remove(offset) && held.isEmpty()) {
      leases.remove(delivery.getLease());
    }
  }

  @Override
  public void close() {
    index.close();
  }
}
