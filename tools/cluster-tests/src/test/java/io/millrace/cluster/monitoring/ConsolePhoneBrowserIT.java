package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.QueueSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** On a phone, every page fits the screen, and no text is squeezed into a narrow column. */
@Tag("browser")
class ConsolePhoneBrowserIT {
  private static final String MISFITS =
      """
      const all = selector => [...document.querySelectorAll(selector)];
      return [
        ...all('html, .card').filter(each => each.scrollWidth > each.clientWidth),
        ...all('td.content, td.wrap').filter(each => each.clientWidth < 200),
      ].map(each => each.textContent.slice(0, 40));
      """;

  /** Each page, and a text that it shows once it has loaded. */
  private static final Map<String, String> PAGES =
      Map.of(
          "overview", "no consumer holds a lease",
          "topics", "orders.billing.dlq",
          "topic?name=orders", "Show whole record",
          "partition?topic=orders&partition=0", "unprocessed.*Show whole record",
          "consumers", "no members.*no consumer holds a lease",
          "group?name=reports", "no members",
          "queue?name=mailer", "Show whole record",
          "dead-letters", "Stack trace",
          "clients", "millrace-console",
          "events", "leads");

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
  void everyPageFits() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().topic("orders", 2).start()) {
      var client = cluster.client();
      client.admin().queues().create(QueueSpec.of("mailer", "orders")).join();
      client.admin().markProcessed("reports", new TopicPartition("orders", 0), 0, List.of()).join();
      try (var producer = client.producer(Serdes.string(), Serdes.string())) {
        for (int i = 0; i < 3; i++) {
          producer.send(ProducerRecord.of("orders", 0, "customer-" + i, "{\"total\": 1999}"));
        }
      }
      var billing =
          client.subscribe(
              ConsumerConfig.builder("billing", "orders").build(),
              record -> {
                throw new PermanentFailureException("the card has expired");
              });
      await().until(() -> billing.stats().deadLetters() == 3);

      for (var page : PAGES.entrySet()) {
        String name = page.getKey().split("\\?")[0];
        browser.resize(1280);
        browser.open(cluster.httpUrl(1) + "#" + page.getKey());
        browser.awaitText("main", "(?s)" + page.getValue());
        browser.screenshot("desktop-" + name);
        browser.resize(390);
        await().untilAsserted(() -> assertThat(browser.run(MISFITS, "")).as(name).isEmpty());
        browser.screenshot("phone-" + name);
      }
    }
  }
}
