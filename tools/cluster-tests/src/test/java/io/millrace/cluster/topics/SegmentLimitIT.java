package io.millrace.cluster.topics;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** A broker for two partitions may have 64 segments. */
class SegmentLimitIT {
  private static final int SEGMENT_BYTES = 64 << 10;

  @Test
  void onlyThePartitionWithTooManySegmentsStopsRolling() throws Exception {
    var builder =
        ClusterFixture.builder()
            .brokers(1)
            .setting("max.partitions", 2)
            .setting("retention.check.interval.millis", 50);
    try (ClusterFixture cluster = builder.start();
        MillraceClient client = cluster.connect();
        var producer = client.producer()) {
      for (String topic : new String[] {"greedy", "modest"}) {
        client
            .admin()
            .createTopic(TopicSpec.builder(topic).segmentBytes(SEGMENT_BYTES).build())
            .get();
      }

      int before;
      int after = 0;
      do {
        before = after;
        after = writeFiveSegments(client, producer, "greedy");
      } while (after > before && after < 5000);

      // The other topic and the metadata log have one segment each, so 63 exceed the limit of 64.
      assertThat(after).isBetween(63, 4999);
      assertThat(writeFiveSegments(client, producer, "modest")).isGreaterThanOrEqualTo(5);
    }
  }

  /** Returns the topic's number of segments afterwards. */
  private static int writeFiveSegments(
      MillraceClient client, Producer<byte[], byte[]> producer, String topic) throws Exception {
    byte[] incompressible = new byte[SEGMENT_BYTES];
    new Random(1).nextBytes(incompressible);
    for (int i = 0; i < 5; i++) {
      producer.send(ProducerRecord.of(topic, null, incompressible)).get();
    }
    return ClusterOperations.of(client.admin()).brokerStatus(1).get().getReplicasList().stream()
        .filter(replica -> replica.getTopic().equals(topic))
        .mapToInt(replica -> replica.getSegments())
        .sum();
  }
}
