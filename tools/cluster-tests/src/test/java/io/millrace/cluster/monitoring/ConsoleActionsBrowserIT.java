package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.DeadLetterTopics;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A dialog changes nothing before it is confirmed, and then states only its outcome. */
@Tag("browser")
class ConsoleActionsBrowserIT {
  private final Browser browser = new Browser();
  private ClusterFixture cluster;

  @BeforeEach
  void start(@TempDir Path directory) throws Exception {
    browser.start(directory);
    cluster = ClusterFixture.builder().brokers(1).http().topic("shop", 1).start();
  }

  @AfterEach
  void pageHadNoErrors() throws Exception {
    try (browser) {
      assertThat(browser.errors()).isEmpty();
    } finally {
      cluster.close();
    }
  }

  private void open(String page, String button) throws Exception {
    browser.open(cluster.httpUrl(1) + page);
    browser.click(button);
    browser.awaitText("dialog button", "Confirm");
  }

  private void addLetters(String topic, int count) {
    cluster.client().admin().createTopic(TopicSpec.of(topic, 1, 1)).join();
    try (var producer = cluster.client().producer()) {
      IntStream.range(0, count).forEach(i -> producer.send(ProducerRecord.of(topic, new byte[1])));
    }
  }

  private void markClosed(String topic, long below, List<ProcessedRange> above) {
    var partition = new TopicPartition(topic, 0);
    var admin = cluster.client().admin();
    admin.markProcessed(DeadLetterTopics.PROGRESS_GROUP, partition, below, above).join();
  }

  @Test
  void enterSendsNothingAndConfirmSendsTheLargestValue() throws Exception {
    open("#topic?name=shop", "Send a record…");
    browser.enter("key", "k");
    assertThat(browser.texts("dialog .notice")).isEmpty();

    browser.fill(Map.of("headers", "=x"));
    browser.click("Confirm");
    browser.awaitText("dialog .bad", "name=value");
    browser.fill(Map.of("value", "€\"&%+\n".repeat(8192)));
    browser.click("Confirm");
    browser.awaitText("dialog .good", "Stored in\\s*shop-0 at 0");
    JsonNode page = ConsoleRequests.of(cluster).query("records?topic=shop");
    assertThat(page.at("/records/0/value/size").asInt()).isEqualTo(65_536);
  }

  @Test
  void resetNamesTheTimeZoneAndIgnoresEnter() throws Exception {
    cluster.client().admin().markProcessed("g", new TopicPartition("shop", 0), 0, List.of()).join();
    open("#group?name=g", "Reset offsets…");
    browser.select("to", "time");
    browser.select("time", "2200-01-01T00:00");
    browser.awaitText("dialog button:enabled", "Confirm");
    browser.enter("time", "");

    assertThat(browser.texts("dialog .notice")).isEmpty();
    String zone =
        browser.run("return Intl.DateTimeFormat().resolvedOptions().timeZone", "").asText();
    assertThat(browser.texts("dialog label")).anyMatch(label -> label.contains(zone));
  }

  @Test
  void lostResponseIsAnUnknownOutcome() throws Exception {
    open("#topic?name=shop", "Send a record…");
    browser.run(
        """
        const real = fetch;
        window.fetch = (url, options) => real(url, options).then(
          response => (options.method ? Promise.reject(new TypeError()) : response));
        """,
        "");
    browser.fill(Map.of("value", "stored"));
    browser.click("Confirm");

    browser.awaitText("dialog .notice", "outcome is unknown");
    assertThat(browser.texts("dialog button, dialog textarea")).containsExactly("Close");
    browser.awaitText("summary", "^stored$");
  }

  @Test
  void redriveAsksForTheTargetOfARecordWithoutFailureHeaders() throws Exception {
    addLetters("shop.refunds", 0);
    addLetters("shop.refunds.dlq", 1);
    open("#dead-letters", "Redrive…");
    browser.awaitText("dialog", "left open: 1");
    assertThat(browser.texts("dialog button:disabled")).containsExactly("Confirm");

    browser.select("to", "shop.refunds");
    browser.awaitText("dialog", "Send 1 open dead letter to shop.refunds\\?");
    browser.screenshot("redrive-target");
    browser.click("Confirm");

    browser.awaitText("dialog .good", "Redrove 1 of 1");
    var console = ConsoleRequests.of(cluster);
    assertThat(console.query("records?topic=shop.refunds").get("records")).hasSize(1);
    assertThat(console.query("records?topic=shop").get("records")).isEmpty();
  }

  @Test
  void failedRedriveShowsOnlyItsResult() throws Exception {
    cluster.client().producer().send(ProducerRecord.of("shop", new byte[1])).join();
    cluster
        .client()
        .subscribe(
            ConsumerConfig.builder("g", "shop").build(),
            record -> {
              throw new PermanentFailureException("poison");
            });
    browser.open(cluster.httpUrl(1));
    browser.awaitText("[role=status]", "1 open dead letter");
    open("#dead-letters", "Redrive…");
    browser.click("Confirm");

    browser.awaitText("dialog .bad", "1 record failed again");
    assertThat(browser.texts("dialog p, dialog button")).containsExactly("Close");
  }

  @Test
  void openLettersComeFirstAndLookDifferentFromClosedOnes() throws Exception {
    for (int i = 0; i < 8; i++) {
      addLetters("shop.a" + i + ".dlq", 1);
      markClosed("shop.a" + i + ".dlq", 1, List.of());
    }
    addLetters("shop.z.dlq", 3);
    markClosed("shop.z.dlq", 0, List.of(new ProcessedRange(1, 2)));
    browser.open(cluster.httpUrl(1) + "#dead-letters");

    browser.awaitText("td a", "^shop.z.dlq\nshop.a0.dlq");
    browser.awaitText(".records td > .badge", "^open\nclosed\nopen$");
    markClosed("shop.z.dlq", 3, List.of());
    browser.awaitText(".records td > .badge", "^closed\nclosed\nclosed$");
  }
}
