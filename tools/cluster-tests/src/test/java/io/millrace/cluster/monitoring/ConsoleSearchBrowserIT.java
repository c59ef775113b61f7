package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A search is one result, and the form and the address show its filter. */
@Tag("browser")
class ConsoleSearchBrowserIT {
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

  private void find(Map<String, String> fields) throws Exception {
    browser.awaitText(".records", "following");
    browser.fill(fields);
    browser.click("Find");
  }

  private String field(String name) throws Exception {
    String script = "return document.querySelector('form.toolbar').elements[arguments[0]].value";
    return browser.run(script, name).asText();
  }

  @Test
  void matchesAddUpAcrossPausesAndErrors() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().topic("orders", 1).start()) {
      try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
        IntStream.range(0, 60)
            .forEach(i -> producer.send(ProducerRecord.of("orders", "k" + i % 2, "v" + i)));
      }
      browser.open(cluster.httpUrl(1) + "#topic?name=orders");
      find(Map.of("key", "k0"));
      browser.awaitText(".records", "found 10 records");
      browser.run(
          """
          const real = fetch;
          window.fetch = async (url, options) => {
            if (!url.startsWith('api/search')) return real(url, options);
            window.fetch = real;
            return new Response(arguments[0], { status: 503 });
          };
          """,
          "busy");
      browser.click("Continue");
      browser.awaitText(".records", "busy.*found 10 records");
      browser.click("Continue");
      browser.awaitText(".records", "found 20 records");
      browser.click("Continue");
      browser.awaitText(".records", "found 30 records");
      browser.click("Continue");
      browser.awaitText(".records", "60 offsets and found 30 records. That is the end");
      assertThat(browser.texts("summary")).hasSize(30).doesNotHaveDuplicates();
    }
  }

  @Test
  void partitionWithoutALeaderStaysMarkedUntilItIsRead() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).http().start()) {
      cluster.client().admin().createTopic(TopicSpec.of("orders", 3, 1)).join();
      try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
        IntStream.range(0, 9)
            .forEach(i -> producer.send(ProducerRecord.of("orders", i % 3, "k", "v" + i)));
      }
      int leader = cluster.leaderOf("orders", 0);
      browser.open(cluster.httpUrl(leader % 3 + 1) + "#topic?name=orders");
      cluster.stop(leader);
      browser.awaitText(".records", "Incomplete: no leader for partition 0");
      find(Map.of("value", "v"));
      browser.awaitText(".records", "found 6 records");
      assertThat(browser.texts(".records").get(0)).contains("Incomplete", "1 partition left");

      cluster.start(leader);
      browser.awaitText(".records", "found 9 records. That is the end");

      cluster.stop(leader);
      browser.click("Follow");
      browser.awaitText(".records", "Incomplete");
      browser.click("Pause");
      cluster.start(leader);
      browser.awaitText("h1", "healthy");
      assertThat(browser.texts(".records").get(0)).contains("Incomplete");
    }
  }

  @Test
  void formAndAddressKeepTheFilter() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().topic("orders", 2).start()) {
      try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
        IntStream.range(0, 4)
            .forEach(i -> producer.send(ProducerRecord.of("orders", i / 2, "&?" + i % 2, "v" + i)));
      }
      browser.open(cluster.httpUrl(1) + "#topic?name=orders");
      find(Map.of("key", "&?1"));
      browser.awaitText(".records", "found 2 records");
      browser.run(
          """
          const list = document.querySelector('[aria-label=Partition]');
          list.value = arguments[0];
          list.dispatchEvent(new Event('change'));
          """,
          "1");
      browser.awaitText("summary", "^v3$");

      browser.click("Events");
      browser.awaitText("h2", "Recent events");
      browser.run("history.back()", "");
      browser.awaitText("summary", "^v3$");
      assertThat(field("key")).isEqualTo("&?1");

      browser.click("Follow");
      browser.awaitText("summary", "^v2\nv3$");
      assertThat(field("key")).isEmpty();
    }
  }

  @Test
  void notesRecordsFromBeforeTheRequestedTime() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().topic("orders", 1).start()) {
      var from = LocalDateTime.now(ZoneId.systemDefault()).withSecond(30).withNano(0);
      long millis = from.atZone(ZoneId.systemDefault()).toInstant().toEpochMilli();
      try (var producer = cluster.client().producer(Serdes.string(), Serdes.string())) {
        producer.send(ProducerRecord.of("orders", "k", "v").withTimestamp(millis));
        producer.send(ProducerRecord.of("orders", "k", "v").withTimestamp(millis - 1000));
      }
      browser.open(cluster.httpUrl(1) + "#topic?name=orders");
      find(Map.of("time", from.toString()));
      browser.awaitText(".records .notice", "Some are from before");
      assertThat(field("time")).isEqualTo(from.toString());
      browser.fill(Map.of("time", from.toString(), "key", "k"));
      browser.click("Find");
      browser.awaitText(".records", "found 2 records.*Some are from before");
    }
  }
}
