package io.millrace.kafka.group;

import com.google.protobuf.ByteString;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Assignment;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.types.SchemaException;
import org.apache.kafka.common.protocol.types.Type;
import org.apache.kafka.common.utils.Utils;

/**
 * Reads the subscriptions and assignments of groups with the protocol type "consumer". Members may
 * send any bytes, so an unreadable payload is not an error.
 *
 * <p>Every version of both payloads starts with a version number and a list of topics, followed by
 * the user data of the assignor. Kafka's own parser puts such lists into hash tables, and takes
 * minutes for a payload that repeats one topic 8,000 times.
 */
final class ConsumerPayloads {

  /** A payload with more topics and partitions is unreadable, because it could fill the heap. */
  static final int MAX_ELEMENTS = 50_000;

  private ConsumerPayloads() {}

  static Optional<Set<String>> topics(String protocolType, ByteString subscription) {
    return read(protocolType, subscription, ConsumerPayloads::readTopics);
  }

  private static Set<String> readTopics(ByteBuffer payload) {
    Set<String> topics = new TreeSet<>();
    for (int left = readCount(payload, MAX_ELEMENTS); left > 0; left--) {
      topics.add((String) Type.STRING.read(payload));
    }
    return topics;
  }

  /** Returns the partitions that a member kept while it joined. Version 0 ends before that list. */
  static List<TopicPartition> owned(ByteString subscription) {
    return read(
            ConsumerProtocol.PROTOCOL_TYPE,
            subscription,
            payload -> {
              readTopics(payload);
              skipUserData(payload);
              return readPartitions(payload);
            })
        .orElse(List.of());
  }

  static boolean hasUserData(ByteString assignment) {
    return read(
            ConsumerProtocol.PROTOCOL_TYPE,
            assignment,
            payload -> {
              readPartitions(payload);
              return skipUserData(payload);
            })
        .orElse(false);
  }

  /** Returns whether there was any. */
  private static boolean skipUserData(ByteBuffer payload) {
    return Type.NULLABLE_BYTES.read(payload) instanceof ByteBuffer data && data.hasRemaining();
  }

  static List<TopicPartition> partitions(String protocolType, ByteString assignment) {
    return read(protocolType, assignment, ConsumerPayloads::readPartitions).orElse(List.of());
  }

  private static List<TopicPartition> readPartitions(ByteBuffer payload) {
    List<TopicPartition> partitions = new ArrayList<>();
    for (int topics = readCount(payload, MAX_ELEMENTS); topics > 0; topics--) {
      String topic = (String) Type.STRING.read(payload);
      for (int left = readCount(payload, MAX_ELEMENTS - partitions.size()); left > 0; left--) {
        partitions.add(new TopicPartition(topic, payload.getInt()));
      }
    }
    return partitions;
  }

  private static int readCount(ByteBuffer payload, int max) {
    int count = payload.getInt();
    if (count < 0 || count > max) {
      throw new SchemaException("A list has " + count + " elements, the limit is " + max);
    }
    return count;
  }

  static byte[] assignment(List<TopicPartition> partitions) {
    return Utils.toArray(
        ConsumerProtocol.serializeAssignment(new Assignment(partitions), (short) 0));
  }

  private static <T> Optional<T> read(
      String protocolType, ByteString payload, Function<ByteBuffer, T> parser) {
    if (!protocolType.equals(ConsumerProtocol.PROTOCOL_TYPE) || payload.isEmpty()) {
      return Optional.empty();
    }
    try {
      ByteBuffer buffer = payload.asReadOnlyByteBuffer();
      short version = buffer.getShort();
      return version < 0 ? Optional.empty() : Optional.of(parser.apply(buffer));
    } catch (SchemaException | BufferUnderflowException e) {
      return Optional.empty();
    }
  }
}
