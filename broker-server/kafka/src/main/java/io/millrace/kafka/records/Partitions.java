package io.millrace.kafka.records;

import com.google.protobuf.ByteString;
import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.PartitionWrites;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.Partition;
import io.millrace.kafka.config.Changes;
import io.millrace.kafka.config.TopicConfigs;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.Ids;
import io.millrace.protocol.message.CleanupPolicy;
import java.util.Comparator;
import java.util.regex.Pattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * Finds local partitions by topic name or id, and checks the leader epochs of requests (KIP-320).
 */
public record Partitions(BrokerServices broker) {

  /** For sorted maps of the partitions in a request, whose hash codes a client can make collide. */
  public static final Comparator<TopicPartition> BY_NAME =
      Comparator.comparing(TopicPartition::topic).thenComparingInt(TopicPartition::partition);

  private static final Pattern DIGITS = Pattern.compile("\\d{1,10}");

  /** The result of a lookup. The partition is null unless the error is NONE. */
  public record Leader(@Nullable Partition partition, Errors error) {}

  /**
   * Finds a partition that this broker leads and the caller may use. A negative epoch matches any
   * term.
   */
  public Leader leader(
      Caller caller, Permission permission, String topicName, int number, int epoch) {
    if (!caller.authorize(permission, topicName)) {
      return new Leader(null, Errors.TOPIC_AUTHORIZATION_FAILED);
    }
    return leader(broker.metadata().state().topic(topicName), number, epoch);
  }

  /**
   * Does the same for a topic id (KIP-516). The id of a deleted topic stays unknown, even if a new
   * topic has its name. ACLs name topics, so every caller learns that an id is unknown, as in
   * Kafka.
   */
  public Leader leader(Caller caller, Permission permission, Uuid topicId, int number, int epoch) {
    TopicEntry topic = broker.metadata().state().topic(Ids.fromKafka(topicId));
    if (topic == null) {
      return new Leader(null, Errors.UNKNOWN_TOPIC_ID);
    }
    return caller.authorize(permission, topic.name())
        ? leader(topic, number, epoch)
        : new Leader(null, Errors.TOPIC_AUTHORIZATION_FAILED);
  }

  private Leader leader(@Nullable TopicEntry topic, int number, int epoch) {
    if (topic == null || topic.partition(number) == null) {
      return new Leader(null, Errors.UNKNOWN_TOPIC_OR_PARTITION);
    }
    Partition partition = broker.partitions().find(topic.id(), number);
    long term = partition == null ? 0 : partition.leaderTerm();
    if (term == 0) {
      return new Leader(null, Errors.NOT_LEADER_OR_FOLLOWER);
    }
    if (epoch >= 0 && epoch != term) {
      return new Leader(
          null, epoch < term ? Errors.FENCED_LEADER_EPOCH : Errors.UNKNOWN_LEADER_EPOCH);
    }
    return new Leader(partition, Errors.NONE);
  }

  /** Returns a topic's id. It is empty for an unknown topic, and then matches no partition. */
  ByteString topicId(String name) {
    TopicEntry topic = broker.metadata().state().topic(name);
    return topic == null ? ByteString.EMPTY : Uuids.toBytes(topic.id());
  }

  /** Returns whether a topic exists and has the policy {@code compact} without {@code delete}. */
  boolean isCompactOnly(String name) {
    TopicEntry topic = broker.metadata().state().topic(name);
    return topic != null && topic.settings().getCleanupPolicy() == CleanupPolicy.CLEANUP_COMPACT;
  }

  /**
   * Returns the limit that a Kafka client has set on a topic's batches. It is exact, while the
   * native limit is at least 1 KiB and leaves room for framing.
   */
  long maxBatchBytes(String name) {
    TopicEntry topic = broker.metadata().state().topic(name);
    String limit =
        topic == null
            ? null
            : topic.overrides().getKafkaConfigsOrDefault(TopicConfigs.MAX_MESSAGE_BYTES, null);
    // A native request can store any text.
    return limit == null || !DIGITS.matcher(limit).matches()
        ? Long.MAX_VALUE
        : Long.parseLong(limit);
  }

  <R> PartitionWrites<R> newWrites(int timeoutMillis) {
    return new PartitionWrites<>(
        broker.partitions(), broker.timer(), Changes.context(timeoutMillis));
  }
}
