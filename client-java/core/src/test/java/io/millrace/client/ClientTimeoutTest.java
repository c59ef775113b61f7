package io.millrace.client;

import static io.millrace.client.Records.failure;
import static io.millrace.client.Records.to;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.fake.FakeCluster;
import io.millrace.client.internal.util.ManualClock;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.MetadataRequest;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

/** What the client does when a request or a cached entry runs out of time. */
@Isolated
class ClientTimeoutTest {

  private static final Duration STEP = Duration.ofMillis(100);

  private final FakeCluster cluster = new FakeCluster(3);

  @AfterEach
  void stop() {
    cluster.close();
  }

  @Test
  void rejectsBrokerOfAnotherCluster() {
    try (FakeCluster other = new FakeCluster(1)) {
      other.clusterId("another");
      ClientConfig config =
          ClientConfig.builder(cluster.broker(1).address(), other.broker(1).address())
              .requestTimeout(Duration.ofMillis(2_500))
              .build();
      other.brokersDown();
      try (MillraceClient client = MillraceClient.connect(config)) {
        client.awaitConnected(Duration.ofMinutes(3));
        cluster.brokersDown();
        other.brokersUp();
        await()
            .untilAsserted(
                () -> {
                  var topics = client.admin().listTopics();
                  new ManualClock(cluster, client).advanceUntil(STEP, topics::isDone);
                  assertThat(failure(topics)).hasMessageContainingAll("cluster another", "fake");
                });
      }
    }
  }

  @Test
  void stopsRefreshingNonexistentTopic() {
    ClientConfig config =
        ClientConfig.builder(cluster.bootstrap())
            .unknownTopicTimeout(Duration.ZERO)
            .metadataMaxAge(Duration.ofMillis(100))
            .build();
    try (MillraceClient client = MillraceClient.connect(config)) {
      failure(
          client
              .producer(ProducerConfig.builder().maxBlock(Duration.ZERO).build())
              .send(to("nosuch", 0, "a")));
      new ManualClock(cluster, client)
          .advanceUntil(
              STEP,
              () -> {
                List<FakeCluster.Seen> seen = cluster.seen(ApiKind.METADATA);
                return ((MetadataRequest) seen.get(seen.size() - 1).request()).getBrokersOnly();
              });
    }
  }
}
