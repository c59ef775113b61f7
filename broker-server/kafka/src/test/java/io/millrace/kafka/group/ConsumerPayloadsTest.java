package io.millrace.kafka.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Assignment;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ConsumerPayloadsTest {
  private static final String TYPE = ConsumerProtocol.PROTOCOL_TYPE;

  @ParameterizedTest
  @ValueSource(shorts = {0, 1, 2, 3})
  void readsWhatKafkaClientsWrite(short version) {
    var partitions = List.of(new TopicPartition("a", 3), new TopicPartition("b", 0));
    var userData = ByteBuffer.wrap(new byte[] {1, 2, 3});
    var subscription = new Subscription(List.of("a", "b"), userData, partitions);
    var assignment = new Assignment(partitions, userData);

    var subscribed =
        ByteString.copyFrom(ConsumerProtocol.serializeSubscription(subscription, version));
    var assigned = ByteString.copyFrom(ConsumerProtocol.serializeAssignment(assignment, version));

    assertThat(ConsumerPayloads.topics(TYPE, subscribed).orElseThrow()).containsExactly("a", "b");
    assertThat(ConsumerPayloads.partitions(TYPE, assigned)).isEqualTo(partitions);
    assertThat(ConsumerPayloads.partitions(TYPE, assigned.substring(0, 12))).isEmpty();
    assertThat(ConsumerPayloads.owned(subscribed)).isEqualTo(version == 0 ? List.of() : partitions);
    assertThat(ConsumerPayloads.hasUserData(assigned)).isTrue();
  }

  /** Kafka's own parser needs hours for this payload, during which no group gets a heartbeat. */
  @Test
  void readsAnAssignmentThatRepeatsOneTopic() {
    int repeats = 40_000;
    ByteBuffer payload = ByteBuffer.allocate(10 + 11 * repeats).putShort((short) 0).putInt(repeats);
    for (int i = 0; i < repeats; i++) {
      payload.putShort((short) 1).put((byte) 't').putInt(1).putInt(i);
    }

    assertThat(ConsumerPayloads.partitions(TYPE, ByteString.copyFrom(payload.array())))
        .hasSize(repeats);
  }

  @Test
  void assignmentWithTooManyPartitionsIsUnreadable() {
    var partitions =
        IntStream.rangeClosed(0, ConsumerPayloads.MAX_ELEMENTS)
            .mapToObj(i -> new TopicPartition("t", i))
            .toList();

    assertThat(
            ConsumerPayloads.partitions(
                TYPE, ByteString.copyFrom(ConsumerPayloads.assignment(partitions))))
        .isEmpty();
  }
}
