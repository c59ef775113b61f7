package io.millrace.client.admin;

import io.millrace.client.errors.AlreadyExistsException;
import io.millrace.client.errors.DeclarationConflictException;
import io.millrace.common.TopicPartition;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Manages topics and reads offsets and cluster metadata.
 *
 * <pre>{@code
 * Admin admin = client.admin();
 * admin.declareTopic(TopicSpec.of("orders", 12, 3)).join();
 * admin.declareQueue(QueueSpec.of("shipping", "orders")).join();
 * }</pre>
 *
 * <p>Methods are thread-safe and do not block. An invalid argument throws {@link
 * IllegalArgumentException}. Futures complete on the client's callback thread within the request
 * timeout, retries included, and fail with a {@link io.millrace.common.MillraceException}.
 *
 * <p>Each call may go to another broker. A topic's settings and replicas are still never older than
 * in a result that this client received before the call.
 *
 * <p>Creating or deleting a topic is not retried once it may have taken effect. If the error's
 * outcome is unknown, check with {@link #describeTopic}. Declaring is always safe to repeat.
 */
public interface Admin {

  /** Creates a topic. Fails with {@link AlreadyExistsException} if the name is in use. */
  CompletableFuture<TopicDescription> createTopic(TopicSpec spec);

  /**
   * Creates a topic unless it exists, and describes it. Any number of processes may declare the
   * same topic at once. An existing topic is never changed, and declaring it needs only the right
   * to describe it.
   *
   * <p>Fails with {@link DeclarationConflictException} if the spec sets a cleanup policy or a
   * timestamp type, and the topic has another. Any other difference, including fewer partitions or
   * replicas, is logged as a warning. An application that depends on such a value must check it in
   * the result.
   */
  CompletableFuture<TopicDescription> declareTopic(TopicSpec spec);

  /**
   * Creates a queue unless it exists, and describes it. Any number of processes may declare the
   * same queue at once. An existing queue is never changed, and declaring it needs only the right
   * to describe it.
   *
   * <p>Fails with {@link DeclarationConflictException} if the queue differs in its topic, its
   * ordering, its filters, or in whether it blocks keys or deduplicates. A queue that was altered
   * in one of these may do more than is declared, for example with wider filters. Any other
   * difference is logged as a warning; see {@link QueueAdmin#alter}. The other errors are those of
   * {@link QueueAdmin#create}.
   */
  CompletableFuture<QueueAdmin.Description> declareQueue(QueueSpec spec);

  /**
   * Deletes a topic with its records, committed offsets and queues, even if those have unfinished
   * records. Dead-letter topics remain.
   */
  CompletableFuture<@Nullable Void> deleteTopic(String name);

  /** Changes a topic's settings and returns the result. Brokers apply it within about a second. */
  CompletableFuture<TopicDescription> alterTopic(String name, TopicChange change);

  /**
   * Returns the sorted names of all topics. The list reflects this client's own changes. Those of
   * other clients appear once the broker that responds has applied them.
   */
  CompletableFuture<List<String>> listTopics();

  /** Describes a topic, or fails with {@link io.millrace.client.errors.UnknownTopicException}. */
  CompletableFuture<TopicDescription> describeTopic(String name);

  /** Lists the brokers and the metadata leader. */
  CompletableFuture<ClusterDescription> describeCluster();

  /** Looks up the earliest or latest offset of each partition, or its offset at a timestamp. */
  CompletableFuture<Map<TopicPartition, OffsetAndTime>> listOffsets(
      Collection<TopicPartition> partitions, OffsetSpec spec);

  /**
   * Permanently deletes the records below an offset on all replicas. They become unreadable at
   * once; their files are removed later. Deleting records again is not an error.
   *
   * @param before the first offset to keep, at most the high watermark
   * @return the new log start offset, at least {@code before}
   */
  CompletableFuture<Long> deleteRecords(TopicPartition partition, long before);

  /** Returns a consumer group's committed offsets. Partitions without one are omitted. */
  CompletableFuture<Map<TopicPartition, CommittedOffset>> committedOffsets(
      String group, Collection<TopicPartition> partitions);

  /**
   * Marks records as processed by a consumer group, without joining it. The committed offset never
   * moves backwards. Fails with the code GROUP_ACTIVE while a member owns the partition. It creates
   * the group if necessary, so it needs the group coordinator.
   *
   * @param below marks all records below this offset
   * @param above further ranges to mark, ascending and disjoint
   */
  CompletableFuture<@Nullable Void> markProcessed(
      String group, TopicPartition partition, long below, List<ProcessedRange> above);

  /** Returns the operations on consumer groups. */
  GroupAdmin groups();

  /** Returns the operations on queues. */
  QueueAdmin queues();

  /** Returns the operations on transactions. */
  TransactionAdmin transactions();

  /** Returns the operations on users and ACLs. */
  SecurityAdmin security();

  /**
   * The result of an offset lookup.
   *
   * @param timestampMillis the record's timestamp for a lookup by time, otherwise -1
   * @param term the Raft term of the responding leader
   */
  record OffsetAndTime(long offset, long timestampMillis, long term) {}
}
