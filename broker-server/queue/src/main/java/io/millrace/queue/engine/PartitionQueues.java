package io.millrace.queue.engine;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.common.PartitionExtension;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.QueueEntry;
import io.millrace.queue.message.QueuesImage;
import io.millrace.queue.state.QueueState;
import io.millrace.queue.state.Queues;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The queues of one replica. It applies their committed changes and, on the leader, keeps a {@link
 * Dispatcher} running for each queue that the metadata defines.
 *
 * <p>Thread-safe. Dispatchers are managed on their own thread.
 */
public final class PartitionQueues implements PartitionExtension {

  private static final long RETRY_MILLIS = 500;

  /** Measuring a bitmap compresses it, which is too slow to do for every entry. */
  private static final int ENTRIES_PER_MEASUREMENT = 16;

  /**
   * A leader has each delivery twice, in the replicated state and in its dispatcher. A follower is
   * charged the same, because it can become the leader at any time.
   */
  static final int COPIES = 2;

  final Partition partition;
  final QueueThread thread;
  final QueueLog log;
  final DedupFollower follower;

  private final QueueService service;

  @GuardedBy("this")
  private final Quota.Charge memory;

  private final Runnable reconcile;
  private final Map<Long, Dispatcher> dispatchers = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private final Map<Long, QueueState> states = new TreeMap<>();

  /** A leader with older metadata must wait, or it could restart a deleted queue. */
  private volatile long minMetadataIndex;

  @GuardedBy("this")
  private long appliedEntries;

  @GuardedBy("this")
  private long bitmapBytes;

  @GuardedBy("this")
  private boolean stopped;

  public PartitionQueues(QueueService service, Partition partition) {
    this.service = service;
    this.partition = partition;
    memory = partition.viewOf(service.memory).open(Quota.ANONYMOUS);
    thread = service.threadOf(partition.id().topicId());
    log = new QueueLog(partition, thread.cache);
    follower = new DedupFollower(service, this);
    reconcile = thread.coalesce(this::reconcile);
  }

  @Override
  public synchronized void apply(ByteString bytes) {
    QueueEntry entry = parse(QueueEntry.parser(), bytes);
    long id = entry.getQueueId();
    if (entry.hasOpenAt()) {
      states.putIfAbsent(id, new QueueState(id, entry.getOpenAt()));
    }
    QueueState state = states.get(id);
    if (state != null) { // A salvaged log can lack the entry that opened the queue.
      entry.getChangesList().forEach(change -> state.apply(withFirstOffset(change)));
    }
    if (entry.getDeletedAsOf() != 0) {
      states.remove(id);
      minMetadataIndex = Math.max(minMetadataIndex, entry.getDeletedAsOf());
    }
    boolean drained =
        !states.containsKey(id)
            || requireNonNull(state).firstUnfinished() == partition.highWatermark();
    measure(drained || ++appliedEntries % ENTRIES_PER_MEASUREMENT == 0);
  }

  /** Starts a selection at the record after its entry, which the leader could not know yet. */
  private Change withFirstOffset(Change change) {
    if (!change.hasSelection()) {
      return change;
    }
    var selection = change.getSelection().toBuilder().setFirstOffset(partition.highWatermark());
    return Change.newBuilder().setSelection(selection).build();
  }

  /** Adds the committed selections to a dispatcher's copy of the state. */
  synchronized void copySelections(long queueId, QueueState copy) {
    if (states.containsKey(queueId)) {
      states.get(queueId).selections().forEach(copy::select);
    }
  }

  /** Charges the states to the broker's budget. The bitmaps are measured only on request. */
  @GuardedBy("this")
  private void measure(boolean withBitmaps) {
    if (withBitmaps) {
      bitmapBytes = states.values().stream().mapToLong(QueueState::compressFinished).sum();
    }
    long deliveryBytes = states.values().stream().mapToLong(QueueState::deliveryBytes).sum();
    memory.set(stopped ? 0 : bitmapBytes + COPIES * deliveryBytes);
  }

  @Override
  public synchronized ByteString checkpoint() {
    QueuesImage.Builder image = QueuesImage.newBuilder().setMetadataIndex(minMetadataIndex);
    states.values().forEach(state -> image.addQueues(state.toImage()));
    return image.build().toByteString();
  }

  @Override
  public synchronized void restore(ByteString bytes) {
    QueuesImage image = parse(QueuesImage.parser(), bytes);
    minMetadataIndex = image.getMetadataIndex();
    image.getQueuesList().forEach(queue -> states.put(queue.getId(), new QueueState(queue)));
    measure(true);
  }

  private <M> M parse(Parser<M> parser, ByteString bytes) {
    try {
      return parser.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException(partition.id() + ": unreadable queue state", e);
    }
  }

  synchronized QueueState copyOfState(long queueId) {
    return new QueueState(requireNonNull(states.get(queueId)).toImage());
  }

  /** Returns null if the queue has no state yet, its dispatcher adds the ids, or after a stop. */
  synchronized @Nullable QueueState stateToFollow(long queueId) {
    boolean follows = !stopped && states.containsKey(queueId) && !dispatchers.containsKey(queueId);
    return follows ? requireNonNull(states.get(queueId)).copyForDedup() : null;
  }

  DedupWindow openDedupWindow(QueueInfo queue, QueueState state) {
    return new DedupWindow(queue, partition.id().partition(), state, service.store, log);
  }

  /** Returns the committed {@link QueueState#dedupStart}. */
  synchronized long dedupStart(long queueId) {
    return states.containsKey(queueId) ? states.get(queueId).dedupStart() : 0;
  }

  /** Returns the heap usage of one copy of a queue's committed deliveries. */
  synchronized long deliveryBytes(long queueId) {
    return states.containsKey(queueId) ? states.get(queueId).deliveryBytes() : 0;
  }

  private synchronized Set<Long> queueIds() {
    return new TreeSet<>(states.keySet());
  }

  @Override
  public synchronized long firstUnfinishedOffset(long queueId) {
    QueueState state = states.get(queueId);
    return state == null ? 0 : state.firstUnfinished();
  }

  @Override
  public long retainFrom() {
    Map<Long, QueueInfo> defined = definitions(service.metadata.state());
    if (!defined.keySet().equals(queueIds())) {
      return 0; // A queue is being created or deleted.
    }
    long offset = Long.MAX_VALUE;
    for (QueueInfo queue : defined.values()) {
      long now = service.clock.clusterMillis();
      offset =
          Math.min(
              offset,
              log.indexStart(queue.getSettings(), 0, firstUnfinishedOffset(queue.getId()), now));
    }
    return offset;
  }

  private Map<Long, QueueInfo> definitions(MetadataState metadata) {
    return Queues.ofTopic(metadata, partition.id().topicId()).stream()
        .collect(Collectors.toMap(QueueInfo::getId, queue -> queue));
  }

  @Override
  public void recordsArrived() {
    dispatchers.values().forEach(dispatcher -> dispatcher.wake.run());
    follower.recordsArrived();
  }

  @Override
  public void leadershipChanged() {
    reconcileIfUsed();
  }

  /** Schedules a reconciliation, but starts no thread on a broker without queues. */
  void reconcileIfUsed() {
    if (!Queues.of(service.metadata.state()).byName().isEmpty()
        || !dispatchers.isEmpty()
        || !queueIds().isEmpty()) {
      reconcile.run();
    }
  }

  void reconcileLater() {
    thread.schedule(RETRY_MILLIS, reconcile);
  }

  private void reconcile() {
    long term = partition.leaderTerm();
    Status leading = partition.checkLeader();
    MetadataState metadata = service.metadata.state();
    if (leading instanceof Failure notLeader) {
      dispatchers.keySet().forEach(id -> stopDispatcher(id, notLeader));
    } else if (term != 0 && metadata.index() >= minMetadataIndex) {
      Map<Long, QueueInfo> defined = definitions(metadata);
      defined.values().forEach(queue -> ensureRunning(queue, term));
      // A queue's id is the metadata index of its creation, so a higher id is merely not known yet.
      Stream.concat(queueIds().stream(), dispatchers.keySet().stream())
          .distinct()
          .filter(id -> id <= metadata.index() && !defined.containsKey(id))
          .forEach(id -> delete(id, metadata.index(), term));
    }
  }

  private void ensureRunning(QueueInfo queue, long term) {
    Dispatcher current = dispatchers.get(queue.getId());
    if (current == null || !current.isRunningIn(term)) {
      stopDispatcher(queue.getId(), new Failure(ErrorCode.NOT_READY, "a new term has begun"));
      Dispatcher dispatcher = new Dispatcher(queue, service, this, term);
      dispatchers.put(queue.getId(), dispatcher);
      dispatcher.start();
    } else {
      current.setDefinition(queue);
    }
  }

  private void delete(long id, long metadataIndex, long term) {
    stopDispatcher(id, new Failure(ErrorCode.UNKNOWN_QUEUE, "the queue was deleted"));
    var entry = QueueEntry.newBuilder().setQueueId(id).setDeletedAsOf(metadataIndex).build();
    partition.appendExtensionEntry(ControlType.QUEUE, entry, term, result -> reconcileLater());
  }

  private void stopDispatcher(long id, Failure reason) {
    Dispatcher dispatcher = dispatchers.remove(id);
    if (dispatcher != null) {
      dispatcher.close(reason);
      releaseCacheIfIdle();
    }
  }

  /** Must be called on the queue thread. */
  void releaseCacheIfIdle() {
    if (dispatchers.isEmpty()) {
      log.releaseCache();
    }
  }

  /** Returns whether this leader cannot deliver yet, or this follower lacks many message ids. */
  boolean isLoading(QueueInfo queue) {
    if (!partition.checkLeader().isOk()) {
      return DedupWindow.isUsedBy(queue) && follower.isBehind();
    }
    Dispatcher dispatcher = dispatchers.get(queue.getId());
    return dispatcher == null || dispatcher.isLoading();
  }

  /** Returns a dispatcher that can serve requests, or throws {@link RejectedException}. */
  Dispatcher dispatcher(QueueInfo queue) {
    partition.checkQuorumContact().throwIfFailed();
    Dispatcher dispatcher = dispatchers.get(queue.getId());
    if (dispatcher == null || dispatcher.term != partition.leaderTerm()) {
      reconcile.run();
      throw new RejectedException(
          ErrorCode.NOT_READY, "queue %s on %s is starting", queue.getName(), partition.id());
    }
    dispatcher.catchUpWith(queue);
    dispatcher.checkOpen();
    return dispatcher;
  }

  Stream<QueueService.Stats> stats() {
    return dispatchers.values().stream().map(Dispatcher::lastStats).filter(Objects::nonNull);
  }

  @Override
  public synchronized void stop() {
    stopped = true;
    measure(true);
    reconcileIfUsed();
  }
}
