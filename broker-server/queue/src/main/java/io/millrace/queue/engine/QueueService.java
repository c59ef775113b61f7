package io.millrace.queue.engine;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.time.ClusterClock;
import io.millrace.protocol.batch.BatchPermit;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.protocol.message.ReachedLimit;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.index.IndexStore;
import io.millrace.queue.state.Queues;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The resources that all queues of a broker share. Its threads and its database start on first use.
 * Thread-safe.
 */
public final class QueueService implements AutoCloseable {

  public static final ConfigKey<Long> MEMORY_BYTES =
      ConfigKey.stateMemory(
          "queue.memory.bytes", "the leased, retrying and dead records of queues");
  public static final ConfigKey<Long> INDEX_MEMORY_BYTES =
      new ConfigKey<>(
          "queue.index.memory.bytes",
          ConfigKey.size(1),
          config -> 48L << 20,
          "Approximate native memory for the index of all queues. The rest of the"
              + " index is on disk. Default: 48 MiB.");

  /** The statistics of one queue in one partition. */
  public record Stats(String queue, String topic, QueuePartitionStats stats) {}

  /** Each thread can keep one large batch in its cache, so the heap limits their number. */
  private static final int MAX_THREADS =
      Math.min(4, BatchPermit.countFor(Platform.current().maxHeapBytes()));

  private static final long DEDUP_TICK_MILLIS = 1000;
  private static final int TICKS_PER_SAVE = 5;

  private static final Limit MEMORY =
      new Limit(
          "bytes of leased, retrying and dead records of queues",
          MEMORY_BYTES,
          "Let the consumers finish them, purge queues");

  public final MetadataService metadata;
  final ClusterClock clock;
  final IndexStore store;
  public final DeadLetterWriter deadLetters;

  /** The value of {@code queue.memory.bytes}. */
  public final long maxMemoryBytes;

  /**
   * The heap for replicated states and for the leaders' copies and indexes. Its limit is three
   * quarters of {@link #maxMemoryBytes}, and the rest is set aside for {@link #guaranteedBytes}.
   */
  public final Quota memory;

  /**
   * The heap for deliveries that each queue has in each partition even while {@link #memory} is
   * exhausted. It keeps healthy queues running when others are stuck.
   */
  final long guaranteedBytes;

  /**
   * The heap for leased records that are not yet sent. Each queue is an account, so that workers on
   * a slow link cannot take all of it from the workers of other queues.
   */
  public final SharedBudget responses =
      new SharedBudget(Math.min(64 << 20, Platform.current().maxHeapBytes() / 8), 0);

  private final PartitionLookup partitions;
  private final List<QueueThread> threads;
  private final BrokerServices broker;
  private final AtomicBoolean dedupStarted = new AtomicBoolean();

  public QueueService(BrokerServices broker) {
    this.broker = broker;
    metadata = broker.metadata();
    partitions = broker.partitions();
    clock = broker.clock();
    BrokerConfig config = broker.config();
    Path indexDirectory = DataLayout.queueIndex(broker.dataDirectory());
    maxMemoryBytes = MEMORY.max(config);
    long setAside = maxMemoryBytes / 4;
    memory = new Quota(MEMORY, maxMemoryBytes - setAside, broker.leaders()::leaderCount);
    // max.partitions also limits the replicas when each is counted once for every queue.
    guaranteedBytes = setAside / config.get(BrokerConfig.MAX_PARTITIONS);
    store = new IndexStore(indexDirectory, config.get(INDEX_MEMORY_BYTES));
    deadLetters = new DeadLetterWriter(metadata, partitions, broker.leaderCaller());
    int count = Math.min(MAX_THREADS, Platform.current().processors());
    threads = Stream.generate(() -> new QueueThread(broker.executors())).limit(count).toList();
  }

  /** Describes the memory for deliveries if it is full, which pauses first deliveries. */
  public Stream<ReachedLimit> reachedLimits() {
    return memory.reached();
  }

  /** Starts and stops queues to match the metadata. Does not block. */
  public void metadataChanged() {
    led().forEach(PartitionQueues::reconcileIfUsed);
    if (definitions(metadata.state()).anyMatch(DedupWindow::isUsedBy)
        && !dedupStarted.getAndSet(true)) {
      threads.get(0).execute(() -> dedupTick(0));
    }
  }

  /** Lets the followers add new message ids, and now and then saves those of all replicas. */
  private void dedupTick(long count) {
    if (broker.isCaughtUp() && clock.isSynchronized()) {
      dedupReplicas().forEach(replica -> replica.follower.wake.run());
      if (count % TICKS_PER_SAVE == 0) {
        store.dropOthersAndFlush(this::dedupTables);
      }
    }
    threads.get(0).schedule(DEDUP_TICK_MILLIS, () -> dedupTick(count + 1));
  }

  private Stream<String> dedupTables() {
    MetadataState state = metadata.state();
    return definitions(state)
        .filter(DedupWindow::isUsedBy)
        .flatMap(
            queue -> assigned(state, queue).map(number -> DedupWindow.tableName(queue, number)));
  }

  /** See {@link PartitionQueues#isLoading}. Does not block. */
  public boolean isLoading() {
    MetadataState state = metadata.state();
    return definitions(state)
        .anyMatch(queue -> localReplicas(state, queue).anyMatch(each -> each.isLoading(queue)));
  }

  /** Returns whether some local follower lacks many message ids. Does not block. */
  public boolean followerLacksIds() {
    return dedupReplicas()
        .anyMatch(replica -> replica.partition.leaderTerm() == 0 && replica.follower.isBehind());
  }

  /** Returns the local replicas of the topics that have a deduplicating queue. */
  private Stream<PartitionQueues> dedupReplicas() {
    MetadataState state = metadata.state();
    return definitions(state)
        .filter(DedupWindow::isUsedBy)
        .flatMap(queue -> localReplicas(state, queue));
  }

  private static Stream<QueueInfo> definitions(MetadataState state) {
    return Queues.of(state).byName().values().stream();
  }

  /** Returns the partitions that this broker replicates, also while a replica is not running. */
  private Stream<Integer> assigned(MetadataState state, QueueInfo queue) {
    var all = requireNonNull(state.topic(queue.getTopic())).partitions();
    return IntStream.range(0, all.size())
        .filter(number -> all.get(number).onBroker(broker.identity().id()) != null)
        .boxed();
  }

  private Stream<PartitionQueues> localReplicas(MetadataState state, QueueInfo queue) {
    return assigned(state, queue)
        .map(number -> partitions.find(Uuids.of(queue.getTopicId()), number))
        .filter(Objects::nonNull)
        .map(partition -> (PartitionQueues) partition.extension(ControlType.QUEUE));
  }

  /** Returns statistics, about a second old, for the partitions led here. Does not block. */
  public List<Stats> stats() {
    return led().flatMap(PartitionQueues::stats).toList();
  }

  private Stream<PartitionQueues> led() {
    return partitions.all().stream()
        .filter(partition -> partition.leaderTerm() != 0)
        .map(partition -> (PartitionQueues) partition.extension(ControlType.QUEUE));
  }

  /** All partitions of a topic share a thread, so that one poll can wait for several of them. */
  public QueueThread threadOf(UUID topicId) {
    return threads.get(Math.floorMod(topicId.hashCode(), threads.size()));
  }

  /** Like {@link PartitionQueues#dispatcher}. Must be called on the topic's thread. */
  public Dispatcher dispatcher(QueueInfo queue, int number) {
    UUID topicId = Uuids.of(queue.getTopicId());
    Partition partition = partitions.find(topicId, number);
    if (partition == null) {
      throw partitions.explainMissing(topicId, number).toException();
    }
    return ((PartitionQueues) partition.extension(ControlType.QUEUE)).dispatcher(queue);
  }

  @Override
  public void close() {
    threads.forEach(QueueThread::close);
    store.close();
  }
}
