package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.TopicSpec;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponseTopic;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Sends a Metadata request to a broker that listens, but has not caught up with the cluster. */
@Tag("faults")
class KafkaStartingBrokerIT {

  @Test
  void firstRequestGetsCurrentMetadata() throws IOException {
    try (var cluster = ClusterFixture.builder().brokers(3).kafka().start()) {
      cluster.kill(3);
      cluster.awaitMetadataLeader();
      cluster.client().admin().createTopic(TopicSpec.of("missed", 2, 1)).join();
      cluster.start(3);

      try (var socket = new KafkaSocket(cluster, 3)) {
        var response = socket.call(KafkaMessages.metadata("missed", false), 12).data();
        assertThat(((MetadataResponseData) response).topics())
            .flatExtracting(MetadataResponseTopic::partitions)
            .hasSize(2);
      }
    }
  }

  @Test
  void brokerThatCannotCatchUpDisconnects() throws IOException {
    try (var cluster = ClusterFixture.builder().brokers(3).kafka().topic("orders", 1).start()) {
      cluster.ids().forEach(cluster::kill);
      cluster.start(3);

      try (var socket = new KafkaSocket(cluster, 3)) {
        socket.assertClosedBy(KafkaMessages.metadata("orders", false), 12);
      }
    }
  }
}
