package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What the console says about brokers, elections and consumers, also when it cannot know. */
@Tag("browser")
class ConsoleStatusBrowserIT {

  private static final String OUTAGE = "cannot be read or written.*Bring back.*needs 2 of 3 votes";

  private final Browser browser = new Browser();

  @BeforeEach
  void startBrowser(@TempDir Path directory) throws Exception {
    browser.start(directory);
  }

  @AfterEach
  void pageHadNoErrors() throws Exception {
    try (browser) {
      assertThat(browser.errors()).isEmpty();
    }
  }

  @Test
  void queueWithoutAMajorityIsUnknownAndNotEmpty() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).http().start()) {
      addConsumers(cluster);
      browser.open(cluster.httpUrl(1) + "#queue?name=mailer");
      browser.awaitText(".empty", "No workers");
      browser.awaitText("td", "ready");
      List.of(2, 3).forEach(cluster::kill);
      browser.awaitText(".empty", "The workers are unknown");
      browser.awaitText(".notice", OUTAGE);
      browser.awaitText(".notice", "Incomplete: orders-0 has no leader");
      assertThat(browser.texts(".empty")).doesNotContain("No job is waiting.");
      browser.screenshot("queue-no-majority");

      browser.click("Consumers");
      browser.awaitText(".empty", "The groups are unknown");
      browser.awaitText(".notice", OUTAGE);
      browser.awaitText("td", "orders-0 has no leader");
      browser.screenshot("consumers-no-majority");
    }
  }

  @Test
  void groupWithoutAMajorityHasItsNameAndThePlainExplanation() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).http().start()) {
      addConsumers(cluster);
      List.of(2, 3).forEach(cluster::kill);
      browser.open(cluster.httpUrl(1) + "#group?name=billing");
      browser.awaitText(".notice", OUTAGE);
      browser.awaitText("h1", "Group billing");
      assertThat(browser.texts("main").get(0)).doesNotContain("GROUP_DESCRIBE");
      browser.screenshot("group-no-majority");
    }
  }

  @Test
  void busiestClientComesFirstAndIsOnThePageOfItsTopic() throws Exception {
    String id = "<b>importer</b>";
    try (var cluster = ClusterFixture.builder().brokers(3).http().topic("orders", 3).start();
        var client =
            MillraceClient.connect(
                ClientConfig.builder(cluster.bootstrapServers()).clientId(id).build());
        var producer = client.producer()) {
      Runnable write = () -> producer.send(ProducerRecord.of("orders", new byte[50_000]));
      browser.open(cluster.httpUrl(1) + "#clients");
      browser.awaitText("tbody tr:first-child", id + ".*orders.*127.0.0.1", write);
      browser.awaitText("tbody", "millrace-console");
      browser.screenshot("clients");

      browser.click("orders");
      browser.awaitText("main", "(?s)Settings.*" + id, write);

      browser.click("Clients");
      cluster.kill(3);
      browser.awaitText(".notice", "the clients of broker 3 are unknown");
    }
  }

  @Test
  void brokerCardCountsLikeClusterStatus() throws Exception {
    try (var cluster =
        ClusterFixture.builder().brokers(1).http().kafka().topic("orders", 2).start()) {
      var status = ClusterOperations.of(cluster.client().admin()).brokerStatus(1).join();
      browser.open(cluster.httpUrl(1));
      browser.awaitText("dl", "Leads%1$sReplicas%1$sFree".formatted(status.getReplicasCount()));
      browser.awaitText(".card > small", "(?m)^Kafka clients");
    }
  }

  @Test
  void listsStartWithTheNameTheLagAndTheReason() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).http().start()) {
      addConsumers(cluster);
      browser.open(cluster.httpUrl(1) + "#consumers");
      browser.awaitText("tr", "(?m)^billing1the group has no members");
      browser.awaitText("tr", "(?m)^mailer1no consumer holds a lease");
      browser.screenshot("consumers");
    }
  }

  @Test
  void failedPreVoteIsNotPartOfTheTermThatBeganLater() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().start()) {
      browser.open(cluster.httpUrl(1) + "#events");
      var steps =
          List.of(
              step(0, "ASKED_PRE_VOTES", "early"),
              step(60_000, "ANSWERED_PRE_VOTE", "granted"),
              step(60_010, "STARTED_LEADING", "won"));
      browser.run(
          """
          const steps = arguments[0];
          return (async () => {
            const { html, render } = await import('/console/preact.js');
            const { Elections } = await import('/console/elections.js');
            const histories = { data: new Map([[1, { broker: 1, steps }]]) };
            const root = document.body.appendChild(document.createElement('div'));
            render(html`<${Elections} histories=${histories} />`, root);
          })();
          """,
          steps);
      browser.awaitText(".story", "^Term 5 not started.*early\nTerm 5 won by.*granted.*won$");
    }
  }

  private static Map<String, Object> step(long timeMillis, String kind, String text) {
    return Map.of("term", 5, "timeMillis", timeMillis, "kind", kind, "text", text);
  }

  /** Adds a group and a queue, each with one record to process. */
  private static void addConsumers(ClusterFixture cluster) {
    var admin = cluster.client().admin();
    admin.createTopic(TopicSpec.of("orders", 1, 3)).join();
    admin.queues().create(QueueSpec.of("mailer", "orders")).join();
    admin.groups().reset("billing", Map.of(new TopicPartition("orders", 0), 0L), false).join();
    cluster.client().producer().send(ProducerRecord.of("orders", new byte[1])).join();
  }
}
