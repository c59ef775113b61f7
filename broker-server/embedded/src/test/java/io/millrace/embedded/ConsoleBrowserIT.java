package io.millrace.embedded;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Uses the web console in a real browser. Run with {@code mvn verify -Pbrowser}. */
@Tag("browser")
class ConsoleBrowserIT {

  private static final String MARKUP =
      "<img id=injected src=x onerror=alert(1)><script>alert(2)</script>";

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
  void showsFailoverRecoveryAndLossOfQuorumWithoutReloading() throws Exception {
    try (var cluster = EmbeddedCluster.builder().brokers(3).http().start();
        var client = MillraceClient.connect(cluster.bootstrapServers())) {
      client.admin().createTopic(TopicSpec.of("orders", 1, 3)).join();
      int leader = cluster.leaderOf("orders", 0);
      int server = leader % 3 + 1;
      try (var load = new SteadyLoad(client, "orders")) {
        browser.open(cluster.httpUrl(server));
        browser.awaitText("[role=status]", "Healthy");
        browser.awaitText(".u-legend", "orders[1-9]");
        browser.click("orders");
        browser.click("orders-0");
        browser.awaitText(".lane", "Broker " + leader + " leader");

        cluster.kill(leader);
        browser.awaitText(".lane", "Broker " + leader + " offline.*last seen at");
        browser.awaitText(".lane", "Broker [^" + leader + "] leader");
        browser.awaitText("td", "Broker [^" + leader + "] leads orders-0");
        browser.awaitText("[role=status]", "1 broker unhealthy");

        cluster.start(leader);
        browser.awaitText("dd", "3 of 3");
        load.stop(cluster);
        browser.awaitText(
            ".scale", String.format(Locale.ROOT, "high watermark %,d$", load.acked()));
      }

      cluster.ids().stream().filter(id -> id != server).forEach(cluster::kill);
      browser.awaitText("[role=status]", "No metadata leader");
      browser.click("Overview");
      browser.awaitText(".cell.leaderless", "follower|candidate");

      cluster.kill(server);
      browser.awaitText("[role=alert]", "does not respond. Showing the state at");
      browser.awaitText("[role=status]", "Status unknown");
    }
  }

  @Test
  void showsHostileRecordsAsText() throws Exception {
    try (var cluster = EmbeddedCluster.builder().brokers(1).http().start();
        var client = MillraceClient.connect(cluster.bootstrapServers())) {
      client.admin().createTopic(TopicSpec.of("orders", 1, 1)).join();
      byte[] markup = MARKUP.getBytes(UTF_8);
      var producer = client.producer();
      producer
          .send(
              ProducerRecord.of("orders", markup, markup)
                  .withHeaders(List.of(new Header(MARKUP, markup))))
          .join();
      producer.send(ProducerRecord.of("orders", new byte[] {0, -1, 0x1b})).join();
      client
          .admin()
          .markProcessed(
              "billing", new TopicPartition("orders", 0), 0, List.of(new ProcessedRange(1, 2)))
          .join();

      browser.open(cluster.httpUrl(1) + "#topics");
      browser.click("orders");
      browser.awaitText("summary", "hex 00 ff 1b");
      assertShowsMarkupIn("summary");

      browser.click("Consumers");
      browser.click("billing");
      browser.awaitText("td", "the group has no members");
      browser.click("orders-0");
      browser.awaitText(".lane", "billing group.*1 unprocessed");

      client.admin().queues().create(QueueSpec.of("mailer", "orders")).join();
      browser.awaitText(".lane", "mailer queue.*2 unprocessed");
      browser.click("mailer");
      browser.awaitText("td", "no consumer holds a lease");
      client.subscribeQueue(
          QueueConsumerConfig.builder("mailer").build(), job -> job.reject("bad " + MARKUP));
      browser.awaitText("td", "up to date");
      browser.click("Dead letters");
      browser.awaitText(".heading", "2 open");
      assertShowsMarkupIn("td > p");
    }
  }

  private void assertShowsMarkupIn(String selector) throws Exception {
    browser.awaitText(selector, Pattern.quote(MARKUP));
    assertThat(browser.texts("#injected, body script")).isEmpty();
  }
}
