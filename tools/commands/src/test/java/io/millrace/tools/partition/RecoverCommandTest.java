package io.millrace.tools.partition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.TopicInfo;
import java.util.List;
import org.junit.jupiter.api.Test;

class RecoverCommandTest {

  /** Brokers 1 and 3 are reachable; 2 is not. Partition p has leader p. */
  private static MetadataResponse metadata() {
    var topic = TopicInfo.newBuilder().setName("t");
    for (int leader = 0; leader <= 3; leader++) {
      topic.addPartitions(PartitionInfo.newBuilder().setPartition(leader).setLeader(leader));
    }
    return MetadataResponse.newBuilder()
        .addBrokers(BrokerInfo.newBuilder().setId(1).setReachable(true))
        .addBrokers(BrokerInfo.newBuilder().setId(2))
        .addBrokers(BrokerInfo.newBuilder().setId(3).setReachable(true))
        .addTopics(topic)
        .build();
  }

  @Test
  void ignoresUnreachableLeader() {
    assertThat(RecoverCommand.withoutLeader(metadata(), List.of()))
        .extracting(Object::toString)
        .containsExactly("t/0", "t/2");
  }

  @Test
  void ignoresLeaderDeclaredLost() {
    assertThat(RecoverCommand.withoutLeader(metadata(), List.of(3)))
        .extracting(Object::toString)
        .containsExactly("t/0", "t/2", "t/3");
  }
}
