package io.millrace.queue.engine;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.common.Status;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.growth.BarrierGate;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.QueueAction;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.message.QueuePurgeResponse;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueRecordInfo;
import io.millrace.protocol.message.QueueRecordState;
import io.millrace.protocol.message.QueueResolveResponse;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import io.millrace.protocol.queue.PriorityTurns.Turn;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.index.QueueIndex.Span;
import io.millrace.queue.index.QueueRecord;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.Disposition;
import io.millrace.queue.state.QueueDefinitions;
import io.millrace.queue.state.QueueState;
import io.millrace.queue.state.Queues;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a {@link QueueEngine} on a partition's leader. Every event causes a {@link #step}, which
 * does a bounded amount of work, so a long scan does not hold up deliveries or other queues.
 *
 * <p>A dispatcher closes when leadership ends, or when a proposal, the log or the index fails.
 * Confined to its {@link QueueThread}, except for {@link #wake}, {@link #isLoading} and {@link
 * #lastStats}.
 */
public final class Dispatcher implements PartitionChooser.Candidate {

  private static final Logger LOG = LoggerFactory.getLogger(Dispatcher.class);

  private static final int MAX_POLLS = 10_000;

  private static final int MAX_RESPONSE_BYTES = 4 << 20;

  /**
   * A dead letter that takes longer is reported. It is not sent again, which would duplicate it.
   */
  private static final long SLOW_COPY_MILLIS = 10_000;

  private static final int MAX_KEY_BYTES = 256;
  public static final int MAX_DESCRIBED_RECORDS = 100;
  private static final int MAX_DESCRIBED_CONSUMERS = 100;
  private static final long TICK_MILLIS = 1000;

  /** A new leader indexes this many records in about 30 ms, so a shorter skip is not recorded. */
  private static final long RESUME_DISTANCE = 16_384;

  /** The heap for deliveries, which fits about 100,000, and again for the index. */
  private static final long MEMORY_BYTES = 18 << 20;

  /** The index's allowance while the broker's budget is exhausted. Bitmaps grow in 8 KiB steps. */
  private static final long SCARCE_INDEX_BYTES = 32 << 10;

  /** The heap for the duplicates within a window, which fits about 500,000 scattered ones. */
  private static final long DUPLICATES_BYTES = 1 << 20;

  /** Schedules a step. */
  final Runnable wake;

  final long term;

  /** Orders the deliveries of all polls that list this partition first. */
  final PartitionChooser chooser = new PartitionChooser();

  private QueueInfo queue;
  private final QueueService service;
  private final PartitionQueues owner;
  private final Partition partition;
  private final Quota.Charge memory;
  private final QueueThread thread;
  private final QueueLog log;
  private final ChangeBatcher batcher;
  private final ScanPace pace = new ScanPace();
  private boolean scanWaitsForItsTurn;

  /** The waiting polls, by what ends their wait. */
  private final Map<Poll.Demand, Set<Poll>> polls = new LinkedHashMap<>();

  /** Null until the opening entry is committed. */
  private @Nullable QueueEngine engine;

  @SuppressWarnings("NullAway.Init") // Set by load.
  private QueueState state;

  @SuppressWarnings("NullAway.Init") // Set by newEngine.
  private DedupWindow dedup;

  private BarrierGate barrier;
  private Future<?> timer = CompletableFuture.completedFuture(null);
  private @Nullable Failure closeReason;
  private long openHighWatermark;
  private long bitmapBytes;
  private boolean indexFull;
  private boolean copying;
  private long copyStartMillis;

  /** The record size limit of the dead-letter topic, when the oversized records did not fit. */
  private int deadLetterLimit;

  private String deadLetterProblem = "";
  private String oversizedProblem = "";
  private volatile boolean loading = true;
  private volatile QueueService.@Nullable Stats lastStats;

  Dispatcher(QueueInfo queue, QueueService service, PartitionQueues owner, long term) {
    this.memory = service.memory.open(Quota.ANONYMOUS);
    this.queue = queue;
    this.service = service;
    this.owner = owner;
    this.term = term;
    partition = owner.partition;
    thread = owner.thread;
    log = owner.log;
    wake = thread.coalesce(() -> guarded(this::step));
    batcher =
        new ChangeBatcher(
            (entry, done) -> partition.appendExtensionEntry(ControlType.QUEUE, entry, term, done),
            queue.getId(),
            thread,
            this::replicated);
    barrier = partition.barrierGates().newGate(queue.getName(), queue.getId(), wake);
  }

  void start() {
    openHighWatermark = partition.highWatermark();
    boolean latest =
        queue.getSettings().getStartAtLatest()
            && queue.getBacklogCount() == 0
            && partition.id().partition() < queue.getInitialPartitions();
    batcher.open(nearestOffset(latest ? Long.MAX_VALUE : backlog().getFirst()), selection());
  }

  private Change selection() {
    return Change.newBuilder().setSelection(QueueDefinitions.selection(queue)).build();
  }

  /** Returns 0 to 0, except in an older data directory that was restored by producing again. */
  private OffsetRange backlog() {
    int index = partition.id().partition();
    return index < queue.getBacklogCount()
        ? queue.getBacklog(index)
        : OffsetRange.getDefaultInstance();
  }

  private long nearestOffset(long offset) {
    return Math.max(partition.logStartOffset(), Math.min(offset, partition.lastStableOffset()));
  }

  private void replicated(Status status) {
    if (status instanceof Failure error) {
      close(error);
    } else if (engine == null) {
      guarded(this::load);
    } else {
      wake.run();
    }
  }

  private void load() {
    if (engine != null) {
      return; // A second entry was committed while the first call waited for the disk.
    }
    if (partition.readableEnd() < openHighWatermark) {
      // Inherited deliveries may refer to records that the local disk has yet to write.
      thread.schedule(1, () -> guarded(this::load));
      return;
    }
    state = owner.copyOfState(queue.getId());
    engine = newEngine();
    engine().renewLeases(service.clock.clusterMillis());
    tick();
  }

  private QueueEngine newEngine() {
    dedup = owner.openDedupWindow(queue, state);
    return new QueueEngine(
        queue,
        state,
        service.store,
        dedup,
        new SplittableRandom(Platform.current().random().nextLong()),
        batcher::add);
  }

  /**
   * Follows the definition that a request has seen, if its selection is newer. A response thus
   * confirms that the selection is committed in this partition.
   */
  void catchUpWith(QueueInfo seen) {
    if (seen.getSelectionVersion() > queue.getSelectionVersion()) {
      setDefinition(seen);
    }
  }

  /**
   * Follows a change of the settings. The index holds expiry times, key lists and message ids, so a
   * change that concerns those rebuilds it, as a failover does.
   */
  void setDefinition(QueueInfo changed) {
    QueueSettings old = queue.getSettings();
    boolean sameIndex =
        changed.getSettings().getTtlMillis() == old.getTtlMillis()
            && changed.getSettings().getOrdered() == old.getOrdered()
            && changed.getSettings().getDedupWindowMillis() == old.getDedupWindowMillis();
    boolean newSelection = changed.getSelectionVersion() > queue.getSelectionVersion();
    queue = changed;
    if (newSelection) {
      batcher.add(selection());
      wake.run();
    }
    if (engine != null && sameIndex) {
      engine().setSettings(changed.getSettings());
    } else if (engine != null) {
      guarded(this::restartEngine);
    }
  }

  private void restartEngine() {
    QueueEngine previous = engine;
    engine = newEngine();
    requireNonNull(previous).close();
    forgetOldIds(); // Keeps a new window from reading the whole log.
    step();
  }

  /** Returns the first record that the one at an offset could be a duplicate of. */
  private long windowStart(long offset) {
    return log.indexStart(
        queue.getSettings(), state.startOffset(), offset, service.clock.clusterMillis());
  }

  private void forgetOldIds() {
    dedup.forgetBelow(owner.dedupStart(queue.getId()), QueueEngine.STEP_RECORDS);
    long maxBytes = service.memory.total().available() > 0 ? DUPLICATES_BYTES : SCARCE_INDEX_BYTES;
    if (engine().advanceDedupStart(this::windowStart, QueueEngine.STEP_RECORDS, maxBytes)) {
      LOG.warn(
          "The duplicates of {} take over {} bytes, so a replica that loses its index will not"
              + " know the message ids below offset {}. Use a shorter deduplication window or more"
              + " partitions",
          this,
          maxBytes,
          state.dedupStart());
    }
  }

  /** Accounts for memory and publishes the statistics. */
  private void tick() {
    forgetOldIds();
    if (copying && service.clock.clusterMillis() - copyStartMillis > SLOW_COPY_MILLIS) {
      reportDeadLetterProblem("its leader has not acknowledged the last write yet");
    }
    long indexBytes = engine().compressIndex();
    bitmapBytes = indexBytes + state.compressFinished();
    indexFull =
        indexBytes >= (service.memory.total().available() > 0 ? MEMORY_BYTES : SCARCE_INDEX_BYTES);
    if (indexFull) {
      engine().stopSkipping();
    }
    step();
    lastStats = new QueueService.Stats(queue.getName(), queue.getTopic(), stats());
    thread.schedule(TICK_MILLIS, () -> guarded(this::tick));
  }

  /**
   * Charges what the replicated state does not count yet, and lets the deliveries grow by an eighth
   * of this leader's free memory. The rest is left for their copies and for the other queues.
   */
  private void limitDeliveries() {
    long uncommitted = Math.max(0, state.deliveryBytes() - owner.deliveryBytes(queue.getId()));
    memory.set(bitmapBytes + engine().leaseBytes() + PartitionQueues.COPIES * uncommitted);
    long guaranteed = (service.guaranteedBytes - engine().leaseBytes()) / PartitionQueues.COPIES;
    long allowance = Math.max(guaranteed, state.deliveryBytes() + memory.room() / 8);
    engine().setMaxDeliveryBytes(Math.max(1, Math.min(MEMORY_BYTES, allowance)));
  }

  private void step() {
    if (engine != null && !batcher.isCongested()) {
      advance();
      servePolls();
      batcher.flush(); // Replicate while scanning.
      if (!scanWaitsForItsTurn) {
        scan();
      }
      copyDeadLetters();
      timer.cancel(false);
      long delay = engine().nextTimer() - service.clock.clusterMillis();
      if (delay < TICK_MILLIS) {
        timer = thread.schedule(delay, wake);
      }
    }
    batcher.flush();
  }

  private void advance() {
    limitDeliveries();
    engine().truncate(partition.logStartOffset(), Disposition.LOST);
    engine().advance(service.clock.now());
  }

  /** Indexes the next records. The rest of a backlog takes turns with the thread's other scans. */
  private void scan() {
    long end = log.stableEnd();
    owner.copySelections(queue.getId(), state); // Second, so that none below the end is missing.
    for (Span span : engine().unindexed(end)) {
      long from = Math.max(span.from(), log.start());
      if (from < span.end() && !indexFull) {
        long startMillis = service.clock.monotonicMillis();
        var records =
            log.scan(queue.getSettings(), from, span.end(), pace.records(), engine()::nextToIndex);
        engine().index(records);
        pace.stepEnded(records.size(), service.clock.monotonicMillis() - startMillis);
        wake.run();
        if (!scanWaitsForItsTurn && !engine().unindexed(end).isEmpty()) {
          scanWaitsForItsTurn = true;
          thread.executeInTurn(() -> guarded(this::resumeScan));
        }
      }
    }
    engine().saveResumeOffset(RESUME_DISTANCE);
    loading =
        !indexFull
            && engine().scanPosition() < Math.min(openHighWatermark, log.stableEnd())
            && !PartitionChooser.hasReadyFrom(QueuePriority.PRIORITY_NONE, List.of(this));
  }

  private void resumeScan() {
    scanWaitsForItsTurn = false;
    step();
  }

  /** Returns whether deliveries wait for the scan of the records that this leader has inherited. */
  boolean isLoading() {
    return loading;
  }

  // Delivery

  /** Applies the timers that are due, before a poll looks for records. */
  void refresh() {
    guarded(this::advance);
  }

  /** Keeps a poll waiting, or fails it if that is impossible. */
  void addPoll(Poll poll) {
    if (closeReason != null) {
      poll.fail(closeReason.code(), closeReason.message());
    } else if (polls.values().stream().mapToInt(Set::size).sum() >= MAX_POLLS) {
      poll.fail(ErrorCode.THROTTLED, MAX_POLLS + " polls are waiting for " + this);
    } else {
      polls.computeIfAbsent(poll.demand(), demand -> new LinkedHashSet<>()).add(poll);
    }
  }

  void removePoll(Poll poll) {
    polls.values().forEach(waiting -> waiting.remove(poll));
  }

  private List<Poll> allPolls() {
    return polls.values().stream().flatMap(Set::stream).toList();
  }

  @Override
  public boolean hasReady(QueuePriority priority) {
    return hasReady(priority, true);
  }

  boolean hasReady(QueuePriority priority, boolean withRedeliveries) {
    return closeReason == null
        && !batcher.isCongested()
        && !peek(priority, 1, withRedeliveries ? 1 : 0).isEmpty();
  }

  private List<Long> peek(QueuePriority priority, int maxCount, int maxRedeliveries) {
    long end = partition.highWatermark();
    long limit = queue.getSettings().getOrdered() ? barrier.limit(end) : end;
    return engine().peek(priority, maxCount, maxRedeliveries, limit);
  }

  private void servePolls() {
    for (Set<Poll> waiting : List.copyOf(polls.values())) {
      while (!waiting.isEmpty() && waiting.iterator().next().isReadyAt(List.of(this))) {
        waiting.iterator().next().serveIfReady();
      }
    }
  }

  /** Responds to a poll with the records of a turn, and returns how many it has leased. */
  int serve(Poll poll, Turn turn) {
    wake.run();
    try {
      return lease(poll, turn);
    } catch (RuntimeException e) {
      failed(e);
      poll.fail(requireNonNull(closeReason).code(), closeReason.message());
      return 0;
    }
  }

  private int lease(Poll poll, Turn turn) {
    QueueReceiveRequest request = poll.request;
    SharedBudget budget = service.responses;
    var account = new Account("queue " + queue.getName(), false);
    long room = budget.room(account);
    if (room <= 0) {
      poll.fail(
          ErrorCode.THROTTLED,
          "too many bytes of responses are unsent: %s; retry later"
              .formatted(budget.describeUse(account)));
      return 0;
    }
    long wanted = request.getMaxBytes() == 0 ? MAX_RESPONSE_BYTES : request.getMaxBytes();
    var selection = select(poll, turn, Math.min(wanted, Math.min(MAX_RESPONSE_BYTES, room / 2)));
    int bytes = selection.bytes();
    budget.charge(account, bytes); // A single large record may exceed the room.
    Runnable release = () -> budget.release(account, bytes);
    long millis =
        request.getLeaseMillis() == 0
            ? queue.getSettings().getLeaseMillis()
            : request.getLeaseMillis();
    boolean suspect = engine().isSuspect(selection.offsets().get(0));
    boolean lastAttempt = engine().hasOneAttemptLeft(selection.offsets().get(0));
    var acquired =
        engine().lease(selection.offsets(), request.getLease(), request.getConsumer(), millis);
    batcher.stopLingering();
    limitDeliveries();
    poll.take();
    FatalErrorHandler.watch(
        batcher
            .whenCommitted()
            .handle(
                (done, failure) -> {
                  if (failure == null) {
                    var response =
                        poll.newResponse()
                            .setPartition(partition.id().partition())
                            .addAllAcquired(acquired)
                            .setPriority(turn.priority())
                            .setSuspect(suspect)
                            .setLastAttempt(lastAttempt)
                            .setMaxAttempts(queue.getSettings().getMaxAttempts())
                            .setLeaseMillis(millis);
                    poll.response.complete(
                        new Received(response.build(), selection.batches(), release));
                  } else {
                    release.run();
                    poll.response.completeExceptionally(failure);
                  }
                  return null;
                }));
    return selection.offsets().size();
  }

  /** Sorts after applying the byte limit, so that the order does not change which records go. */
  private QueueLog.Selection select(Poll poll, Turn turn, long maxBytes) {
    var selection =
        log.select(peek(turn.priority(), turn.maxRecords(), poll.maxRedeliveries()), maxBytes);
    List<Long> offsets = selection.offsets();
    List<Long> wanted = poll.ascending ? offsets.stream().sorted().toList() : offsets;
    return wanted.equals(offsets) ? selection : log.select(wanted, Long.MAX_VALUE);
  }

  /** No write spans two Raft groups, so: commit DEAD, copy the records, and then finish them. */
  private void copyDeadLetters() {
    if (engine().hasOversized() && deadLetterLimit != service.deadLetters.maxRecordBytes(queue)) {
      engine().retryOversized();
    }
    List<Long> offsets = copying ? List.of() : engine().pendingDeadLetters();
    if (offsets.isEmpty()) {
      return;
    }
    copying = true;
    copyStartMillis = service.clock.clusterMillis();
    // A failed commit closes the dispatcher.
    batcher
        .whenCommitted()
        .thenRun(() -> thread.execute(() -> guarded(() -> copy(offsets))))
        .whenComplete(FatalErrorHandler::reportIfError);
  }

  private void copy(List<Long> committed) {
    List<Long> offsets = committed.stream().filter(engine()::awaitsDeadLetter).toList();
    if (offsets.isEmpty()) {
      copyEnded(offsets, null); // They were purged during the commit.
      return;
    }
    if (!engine().hasOversized()) {
      deadLetterLimit = service.deadLetters.maxRecordBytes(queue);
    }
    try {
      service
          .deadLetters
          .copy(queue, partition, offsets, log, state)
          .whenComplete(
              (copied, failure) -> thread.execute(() -> guarded(() -> copyEnded(copied, failure))))
          .whenComplete(FatalErrorHandler::reportIfError);
    } catch (InvalidBatchException e) {
      if (!engine().hasOversized()) {
        LOG.warn("Keeping dead offset {} in {}: {}", offsets.get(0), this, e.getMessage());
      }
      engine().setOversized(offsets.get(0));
      oversizedProblem = String.valueOf(e.getMessage());
      copyEnded(List.of(), null);
    }
  }

  private void copyEnded(List<Long> offsets, @Nullable Throwable failure) {
    FatalErrorHandler.reportIfError(failure);
    if (failure == null) {
      deadLetterProblem = "";
      copying = false;
      engine().deadLettered(offsets);
      wake.run();
      return;
    }
    reportDeadLetterProblem(
        String.valueOf(Objects.requireNonNullElse(failure.getCause(), failure).getMessage()));
    thread.schedule(TICK_MILLIS, () -> copying = false);
  }

  private void reportDeadLetterProblem(String cause) {
    String problem =
        "cannot write to the dead-letter topic %s: %s"
            .formatted(Queues.deadLetterTopic(queue), cause);
    if (deadLetterProblem.isEmpty()) {
      LOG.warn("Keeping dead records in {}: {}", this, problem);
    }
    deadLetterProblem = problem;
  }

  // Requests

  /** Throws {@link RejectedException} unless requests can be served. */
  void checkOpen() {
    if (closeReason != null || engine == null) {
      String reason =
          closeReason == null ? "starting" : "restarting after: " + closeReason.message();
      throw new RejectedException(ErrorCode.NOT_READY, "%s is %s", this, reason);
    }
    if (batcher.isCongested()) {
      throw new RejectedException(
          ErrorCode.THROTTLED, "%s is waiting for replication; retry later", this);
    }
  }

  /** Runs one of the operations below, and returns its result once that is committed. */
  public <T> CompletableFuture<T> call(Function<Dispatcher, T> operation) {
    wake.run();
    try {
      advance();
      T result = operation.apply(this);
      return batcher.whenCommitted().thenApply(done -> result);
    } catch (RejectedException e) {
      return CompletableFuture.failedFuture(e);
    } catch (RuntimeException e) {
      failed(e);
      return CompletableFuture.failedFuture(
          new RejectedException(ErrorCode.NOT_READY, requireNonNull(closeReason).message()));
    }
  }

  /**
   * Like {@link #call}, for an operation that is meant to change the queue. If it changes nothing,
   * no commit proves that its result is current, so a majority must confirm the leader instead:
   *
   * <pre>
   * broker 1   leads an empty queue, and is isolated
   * broker 2   is elected, and acknowledges a record
   * broker 1   finds nothing to purge; after a success, the record would still be delivered
   * </pre>
   */
  public <T> CompletableFuture<T> change(Function<Dispatcher, T> operation) {
    long before = batcher.changeCount();
    CompletableFuture<T> result = call(operation);
    if (batcher.changeCount() > before && !result.isCompletedExceptionally()) {
      return result;
    }
    return partition
        .confirmLeader(term)
        .thenCompose(
            status ->
                status instanceof Failure error
                    ? CompletableFuture.failedFuture(error.toException())
                    : result);
  }

  public Status settle(Settlement settlement) {
    if (settlement.getAction() == SettleAction.SETTLE_RELEASE
        && settlement.getOffsetsCount() == 0) {
      allPolls().stream()
          .filter(poll -> poll.request.getLease() == settlement.getLease())
          .findAny()
          .ifPresent(Poll::respondEmpty);
    }
    // The worker's next receive can share the ack's entry, but only if it finds a record to lease.
    if (settlement.getAction() == SettleAction.SETTLE_ACK
        && PartitionChooser.hasReadyFrom(QueuePriority.PRIORITY_NONE, List.of(this))) {
      batcher.linger();
    }
    try {
      engine().settle(settlement);
      return Status.OK;
    } catch (RejectedException e) {
      return new Failure(e.code(), e.text());
    }
  }

  public QueuePurgeResponse purge() {
    long before = state.totals().getPurged();
    engine().truncate(partition.lastStableOffset(), Disposition.PURGED);
    return QueuePurgeResponse.newBuilder().setPurged(state.totals().getPurged() - before).build();
  }

  public BareResponse reset(long offset) {
    engine().reset(nearestOffset(offset));
    barrier = partition.barrierGates().newGate(queue.getName(), queue.getId(), wake);
    return BareResponse.getDefaultInstance();
  }

  public QueueResolveResponse resolve(long offset, QueueAction action) {
    engine().resolve(examine(offset), action);
    return QueueResolveResponse.getDefaultInstance();
  }

  /** Describes a record, or throws the {@link RejectedException} that {@link #resolve} would. */
  public QueueRecordInfo preview(long offset, QueueAction action) {
    QueueRecordInfo record = examine(offset);
    engine().check(record, action);
    return record;
  }

  /** Like {@link #where}, but an unindexed record that the scan will skip counts as finished. */
  private QueueRecordInfo examine(long offset) {
    QueueRecordInfo record = where(offset);
    if (record.getState() != QueueRecordState.RECORD_UNINDEXED) {
      return record;
    }
    if (offset >= log.stableEnd()) {
      throw new RejectedException(ErrorCode.NOT_READY, "%s is writing offset %d", this, offset);
    }
    owner.copySelections(queue.getId(), state);
    return engine().willSkip(log.recordAt(offset))
        ? record.toBuilder().setState(QueueRecordState.RECORD_FINISHED).build()
        : record;
  }

  public QueueDescribeResponse describe(int maxWaiting) {
    var response = QueueDescribeResponse.newBuilder().setStats(stats());
    engine().failed(MAX_DESCRIBED_RECORDS).forEach(offset -> response.addDead(where(offset)));
    engine().awaitingDelivery(maxWaiting, log.stableEnd()).stream()
        .map(this::where)
        .filter(info -> info.getState() != QueueRecordState.RECORD_ABSENT)
        .filter(info -> info.getState() != QueueRecordState.RECORD_DEAD)
        .forEach(response::addWaiting);
    Map<String, Long> consumers = engine().leasedByConsumer();
    allPolls().forEach(poll -> consumers.putIfAbsent(poll.request.getConsumer(), 0L));
    consumers.entrySet().stream()
        .limit(MAX_DESCRIBED_CONSUMERS)
        .forEach(each -> response.putConsumers(each.getKey(), each.getValue()));
    return response.build();
  }

  public QueueRecordInfo where(long offset) {
    if (offset >= partition.lastStableOffset()
        || partition.transactions().aborted().contains(offset)) {
      return QueueRecordInfo.newBuilder().setOffset(offset).build();
    }
    QueueRecordInfo.Builder info = engine().describe(offset);
    info.setUntilMillis(service.clock.toWallMillis(info.getUntilMillis()));
    if (!state.isFinished(offset) && offset < partition.readableEnd()) {
      QueueRecord record = log.recordAt(offset);
      info.setTimestampMillis(record.view().timestamp());
      ByteBuffer key = record.view().key();
      if (key != null) {
        info.setKey(ByteString.copyFrom(key, Math.min(key.remaining(), MAX_KEY_BYTES)));
      }
      if (info.getState() == QueueRecordState.RECORD_DELAYED && info.getUntilMillis() == 0) {
        boolean delayEndsFirst =
            record.delayEnd() < service.clock.now().toClusterTime(record.deliverAt());
        info.setUntilMillis(
            delayEndsFirst ? service.clock.toWallMillis(record.delayEnd()) : record.deliverAt());
      }
    }
    return info.build();
  }

  private QueuePartitionStats stats() {
    var stats =
        engine().stats(partition.lastStableOffset()).setPartition(partition.id().partition());
    if (state.firstUnfinished() < stats.getHighWatermark()) {
      stats.setOldestAgeMillis(
          Math.max(1, service.clock.clusterMillis() - log.timeOf(state.firstUnfinished())));
    }
    if (stats.getDead() > 0 && !deadLetterProblem.isEmpty()) {
      stats.setProblem(deadLetterProblem);
    } else if (engine().hasOversized()) {
      stats.setProblem(
          "dead records such as offset %d are too large for %s (%s). `queue retry` delivers one again, and `queue skip` discards it"
              .formatted(
                  engine().firstOversized(), Queues.deadLetterTopic(queue), oversizedProblem));
    } else if (engine().isFull()) {
      stats.setProblem(
          "first deliveries are paused until some of the %s leased, retrying or dead records finish"
              .formatted(state.deliveries().size()));
    } else if (indexFull) {
      stats.setProblem(
          "the index is at its memory limit; new records wait until older ones finish");
    } else if (loading) {
      stats.setProblem(
          "cannot deliver yet: the leader is building its index, and is at offset %d of %d"
              .formatted(engine().scanPosition(), openHighWatermark));
    } else if (queue.getSettings().getOrdered() && !barrier.describe().isEmpty()) {
      stats.setProblem(barrier.describe());
    } else {
      String blocker = partition.transactions().describeBlocker(state.firstUnfinished());
      stats.setProblem(
          blocker.isEmpty() ? engine().describeStall(stats.getHighWatermark()) : blocker);
    }
    return stats.build();
  }

  /** Returns the statistics of the last tick, or null. */
  QueueService.@Nullable Stats lastStats() {
    return lastStats;
  }

  // Failures

  private void guarded(Runnable action) {
    try {
      if (closeReason == null) {
        action.run();
      }
    } catch (RuntimeException e) {
      failed(e);
    }
  }

  /**
   * Restarts the dispatcher, even after a bug. It works on a private copy of the state, which the
   * restart discards. Halting would let one record stop each broker that becomes the leader.
   */
  private void failed(RuntimeException e) {
    if (e instanceof UncheckedIOException) {
      LOG.warn("Restarting {}: {}", this, requireNonNull(e.getCause()).getMessage());
    } else {
      LOG.error("Restarting {}", this, e);
    }
    close(new Failure(ErrorCode.NOT_READY, e.toString()));
  }

  boolean isRunningIn(long leaderTerm) {
    return closeReason == null && term == leaderTerm;
  }

  void close(Failure reason) {
    if (closeReason != null) {
      return;
    }
    closeReason = reason;
    loading = false;
    lastStats = null;
    batcher.close(reason.message());
    allPolls().forEach(poll -> poll.fail(reason.code(), reason.message()));
    if (engine != null) {
      engine().close();
    }
    memory.set(0);
    owner.reconcileLater();
  }

  @Override
  public String toString() {
    return "queue " + queue.getName() + " on " + partition.id();
  }

  /** Call this only once the dispatcher has loaded its state. */
  private QueueEngine engine() {
    return requireNonNull(engine);
  }
}
