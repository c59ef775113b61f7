package io.millrace.cluster.monitoring;

import static io.millrace.client.admin.Acl.Operation.READ;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.MetadataRequest;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Lists and describes a group while all brokers respond, but none of them leads its partition. */
@Tag("faults")
class MissingLeaderIT {
  private static final TopicPartition ORDERS = new TopicPartition("orders", 0);

  private ClusterFixture cluster;

  private void start(ClusterFixture.Builder builder) throws IOException {
    cluster = builder.brokers(5).stableLeaders(false).start();
    var admin = cluster.client().admin();
    admin.createTopic(TopicSpec.of("orders", 1, 3)).join();
    admin.groups().reset("billing", Map.of(ORDERS, 0L), false).join();
  }

  /** Without two brokers, the partition loses its majority, and the metadata keeps one. */
  private void loseLeader() {
    var admin = cluster.client().admin();
    var replicas = admin.describeTopic("orders").join().partitions().get(0).replicas();
    replicas.stream().skip(1).forEach(replica -> cluster.isolate(replica.broker()));
    await().until(() -> replicas.stream().anyMatch(replica -> knowsNoLeader(replica.broker())));
    cluster.awaitMetadataLeader();
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  @Test
  void callsWaitForTheElection() throws IOException {
    start(ClusterFixture.builder());
    loseLeader();
    var config = ClientConfig.builder(cluster.bootstrap()).requestTimeout(Duration.ofMinutes(10));
    try (var client = MillraceClient.connect(config.build())) {
      var listing = client.admin().groups().list();
      var description = client.admin().groups().describe("billing");
      cluster.heal();

      assertThat(description.join().errors()).isEmpty();
      assertThat(description.join().partitions()).containsOnlyKeys(ORDERS);
      assertThat(listing.join().brokerErrors()).isEmpty();
      assertThat(listing.join().groups())
          .extracting(GroupAdmin.Group::partitions)
          .containsExactly(1);
    }
  }

  @Test
  void callsReportALeaderThatStaysMissing() throws IOException {
    start(ClusterFixture.builder());
    loseLeader();
    var listing = cluster.client().admin().groups().list();
    var description = cluster.client().admin().groups().describe("billing");

    assertThat(listing.join().brokerErrors())
        .singleElement()
        .asString()
        .contains("no steady leader");
    assertThat(description.join().errors()).singleElement().asString().startsWith("orders-0");
  }

  @Test
  void hiddenTopicLeavesADescriptionComplete(@TempDir Path directory) throws IOException {
    start(ClusterFixture.builder().secure(directory));
    var mail = new TopicPartition("mail", 0);
    cluster.client().admin().createTopic(TopicSpec.of("mail", 1, 1)).join();
    cluster.client().admin().groups().reset("mailer", Map.of(mail, 0L), false).join();
    cluster.addUser("ann", Acl.topic("ann", READ, "mail"), Acl.group("ann", READ, "mailer"));
    try (var ann = cluster.connect("ann")) {
      loseLeader();
      GroupAdmin.Description description = ann.admin().groups().describe("mailer").join();

      assertThat(description.errors()).isEmpty();
      assertThat(description.partitions()).containsOnlyKeys(mail);
    }
  }

  private boolean knowsNoLeader(int broker) {
    var request = MetadataRequest.newBuilder().addTopics("orders").build();
    var topic = cluster.broker(broker).metadata().describe(request).getTopics(0);
    return topic.getPartitions(0).getLeader() == 0;
  }
}
