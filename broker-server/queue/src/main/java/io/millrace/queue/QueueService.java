package io.millrace.queue;

import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchPermit;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.protocol.message.ReachedLimit;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;

/**
 * The resources that all queues of a broker share. Its threads and its database start on first use.
 * Thread-safe.
 */
public final class QueueService implements AutoCloseable {

  /** The statistics of one queue in one partition. */
  public record Stats(String queue, String topic, QueuePartitionStats stats) {}

  /** Each thread can keep one large batch in its cache, so the heap limits their number. */
  private static final int MAX_THREADS =
      Math.min(4, BatchPermit.countFor(Platform.current().maxHeapBytes()));

  final MetadataService metadata;
  final ClusterClock clock;
  final IndexStore store;
  final DeadLetterWriter deadLetters;

  /** The heap for replicated states and for the leaders' copies and indexes. */
  final ByteBudget memory;

  /**
   * The deliveries of the partitions that this broker leads, counted once for each replica. It has
   * the same limit as {@link #memory}, which learns of other leaders' deliveries only when their
   * entries are applied here. With that budget alone, three leaders would each spend all of it:
   *
   * <pre>
   * brokers 1, 2 and 3 each see 16 MiB free, and each lease records that take 16 MiB
   * the entries reach the followers, and each broker holds 48 MiB
   * </pre>
   */
  final ByteBudget ledDeliveries;

  /** The heap for leased records that are not yet sent. */
  final ByteBudget responses =
      new ByteBudget(Math.min(64 << 20, Platform.current().maxHeapBytes() / 8));

  private final PartitionLookup partitions;
  private final List<QueueThread> threads;

  public QueueService(
      BrokerExecutors executors,
      Path indexDirectory,
      BrokerConfig config,
      MetadataService metadata,
      LeaderCaller leaders,
      PartitionLookup partitions,
      ClusterClock clock) {
    this.metadata = metadata;
    this.partitions = partitions;
    this.clock = clock;
    memory = new ByteBudget(config.get(QueueExtension.MEMORY_BYTES));
    ledDeliveries = new ByteBudget(memory.limit());
    store = new IndexStore(indexDirectory, config.get(QueueExtension.INDEX_MEMORY_BYTES));
    deadLetters = new DeadLetterWriter(metadata, partitions, leaders);
    int count = Math.min(MAX_THREADS, Platform.current().processors());
    threads = Stream.generate(() -> new QueueThread(executors)).limit(count).toList();
  }

  /** Describes the memory for deliveries if it is full, which pauses first deliveries. */
  Stream<ReachedLimit> reachedLimits() {
    var limit =
        new Limit(
            "bytes of leased, retrying and dead records of queues",
            QueueExtension.MEMORY_BYTES,
            "Let the consumers finish them, purge queues");
    return limit.reached("", Math.max(memory.used(), ledDeliveries.used()), memory.limit(), 0);
  }

  /** Starts and stops queues to match the metadata. Does not block. */
  public void metadataChanged() {
    led().forEach(PartitionQueues::reconcileIfUsed);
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
  QueueThread threadOf(UUID topicId) {
    return threads.get(Math.floorMod(topicId.hashCode(), threads.size()));
  }

  /** Like {@link PartitionQueues#dispatcher}. Must be called on the topic's thread. */
  Dispatcher dispatcher(QueueInfo queue, int number) {
    UUID topicId = Uuids.of(queue.getTopicId());
    Partition partition = partitions.find(topicId, number);
    if (partition == null) {
      ErrorInfo error = partitions.explainMissing(topicId, number);
      throw new RejectedException(ErrorCode.of(error.getCode()), error.getText());
    }
    return ((PartitionQueues) partition.extension(ControlType.QUEUE)).dispatcher(queue);
  }

  @Override
  public void close() {
    threads.forEach(QueueThread::close);
    store.close();
  }
}
