package io.millrace.kafka.group;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Assignment;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.types.SchemaException;
import org.apache.kafka.common.utils.Utils;

/**
 * Reads the subscriptions and assignments of groups with the protocol type "consumer". Members may
 * send any bytes, so an unreadable payload is not an error.
 */
final class ConsumerPayloads {

  private ConsumerPayloads() {}

  static Optional<Set<String>> topics(String protocolType, ByteString subscription) {
    return read(protocolType, subscription, ConsumerProtocol::deserializeSubscription)
        .map(parsed -> new TreeSet<>(parsed.topics()));
  }

  static List<TopicPartition> partitions(String protocolType, ByteString assignment) {
    return read(protocolType, assignment, ConsumerProtocol::deserializeAssignment)
        .map(Assignment::partitions)
        .orElse(List.of());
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
      return Optional.of(parser.apply(payload.asReadOnlyByteBuffer()));
    } catch (SchemaException e) {
      return Optional.empty();
    }
  }
}
