package io.millrace.cluster.monitoring;

import static io.millrace.client.admin.Acl.Operation.READ;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.common.EventLog;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.replication.SteadyLoad;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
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
  @TempDir private Path downloads;

  @BeforeEach
  void startBrowser() throws Exception {
    browser.start(downloads);
  }

  @AfterEach
  void pageHadNoErrors() throws Exception {
    try (browser) {
      assertThat(browser.errors()).isEmpty();
    }
  }

  @Test
  void showsFailoverRecoveryAndLossOfQuorumWithoutReloading() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).http().start();
        var client = cluster.connect()) {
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
        browser.awaitText(".story h3", "won by broker " + leader);

        cluster.kill(leader);
        browser.awaitText(".lane", "Broker " + leader + " offline.*last seen at");
        browser.awaitText(".lane", "Broker [^" + leader + "] leader");
        browser.awaitText("td", "Broker [^" + leader + "] leads orders-0");
        browser.awaitText("[role=status]", "1 broker unhealthy");
        // Both survivors are needed, so the winner has the pre-vote and the vote of the other one.
        int winner = cluster.leaderOf("orders", 0);
        int voter = 6 - leader - winner;
        browser.awaitText(
            ".story",
            ("won by broker %1$s.*%1$s asks for pre-votes.*%2$s grants broker %1$s its pre-vote"
                    + ".*%1$s becomes a candidate.*%2$s votes for broker %1$s.*%1$s has won")
                .formatted(winner, voter));
        browser.awaitText(".story p", "stops following broker " + leader);
        browser.awaitText(".lane", "Broker " + voter + " follower(term \\d+){2}");
        browser.awaitText(".lane", "Broker " + leader + " offline(term \\d+)last seen");
        browser.screenshot("election");

        cluster.start(leader);
        browser.awaitText("dd", "3 of 3");
        load.stop(cluster);
        browser.awaitText(
            ".scale", String.format(Locale.ROOT, "high watermark %,d$", load.acked()));
      }

      int last = cluster.leaderOf("orders", 0);
      browser.open(cluster.httpUrl(last) + "#partition?topic=orders&partition=0");
      browser.awaitText("dd", "3 of 3");
      cluster.ids().stream().filter(id -> id != last).forEach(cluster::kill);
      String why = "needs 2 of 3 votes, but only broker " + last + " is reachable";
      browser.awaitText(".notice", why);
      browser.awaitText(".story p", last + " steps down: it has lost contact with a majority");
      browser.screenshot("no-majority");
      browser.awaitText("[role=status]", "partitions? without a leader");
      browser.click("Overview");
      browser.awaitText(".cell.leaderless", "follower|candidate");
      browser.awaitText(".notice", "cannot be read or written.*Bring back.*" + why);
      browser.click("metadata group");
      browser.awaitText(".story p", "Broker " + last + " (steps down|stops following)");
      browser.awaitText(".term", "term \\d");
      browser.screenshot("metadata");

      cluster.kill(last);
      browser.awaitText("[role=alert]", "does not respond. Showing the state at");
      browser.awaitText("[role=status]", "Status unknown");
    }
  }

  @Test
  void showsThatPreVotesProtectALeaderFromOneCutOffFollower() throws Exception {
    try (var cluster =
            ClusterFixture.builder()
                .brokers(3)
                .stableLeaders(false)
                .setting("leader.balancing.enabled", false)
                .http()
                .start();
        var client = cluster.connect()) {
      client.admin().createTopic(TopicSpec.of("orders", 1, 3)).join();
      browser.open(cluster.httpUrl(1) + "#partition?topic=orders&partition=0");
      browser.awaitText("dd", "3 of 3");
      int leader = await().until(() -> cluster.leaderOf("orders", 0), id -> id != 0);
      int cutOff = leader % 3 + 1;
      cluster.blockOneWay(leader, cutOff);
      String denied = "not started.*denies broker " + cutOff + " its pre-vote: ";
      browser.awaitText(".story", denied + "the leader is still broker " + leader);
      client.producer().send(ProducerRecord.of("orders", new byte[1])).join();
      browser.awaitText(".story", denied + "its own log is more up to date");
      browser.screenshot("pre-vote-denied");
    }
  }

  @Test
  void showsHostileRecordsAsText() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().start();
        var client = cluster.connect()) {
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
      browser.click("Overview");
      browser.awaitText("[role=status]", "2 open dead letters");
      browser.awaitText("tr:has(a[href*=mailer]) a.badge", "^2$");
      browser.screenshot("dead-letters");
      browser.click("2");
      browser.awaitText(".heading", "2 open");
      assertShowsMarkupIn("td > p");
    }
  }

  @Test
  void followsTheLogAndFindsKeysAndTimes() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().start();
        var client = cluster.connect();
        var producer = client.producer(Serdes.string(), Serdes.string())) {
      client.admin().createTopic(TopicSpec.of("orders", 2, 1)).join();
      int home = producer.send(ProducerRecord.of("orders", MARKUP, "first")).join().partition();
      String url = cluster.httpUrl(1) + "#partition?topic=orders&partition=";
      browser.open(url + (1 - home));
      browser.awaitText(".records", "following.*No records here");
      browser.fill(Map.of("key", MARKUP));
      browser.click("Find");
      browser.awaitText(".records", "Searched 0 offsets.*send this key to partition " + home);
      browser.screenshot("find-elsewhere");
      browser.click("Search there");
      assertShowsMarkupIn(".key");

      browser.open(url + home);
      browser.awaitText(".records", "following.*first");
      var soon = LocalDateTime.now(ZoneId.systemDefault()).plusMinutes(5).withNano(0);
      long millis = soon.atZone(ZoneId.systemDefault()).toInstant().toEpochMilli();
      for (int i = 1; i <= 30; i++) {
        var record = ProducerRecord.of("orders", home, i % 2 == 0 ? "even" : "odd", "v" + i);
        producer.send(record.withTimestamp(millis + 1000L * (i - 12))).join();
      }
      browser.awaitText("summary", "^v21\n(.*\n){8}v30$");
      browser.screenshot("follow");

      browser.click("Pause");
      producer.send(ProducerRecord.of("orders", home, "odd", "v31")).join();
      browser.awaitText(".scale", "high watermark 32");
      // A second round trip, during which a page that still followed would have shown v31.
      producer.send(ProducerRecord.of("orders", home, "even", "v32")).join();
      browser.awaitText(".scale", "high watermark 33");
      assertThat(browser.texts("summary")).endsWith("v30");
      browser.click("Newer →");
      browser.awaitText("summary", "^v31\nv32$");
      browser.click("Follow");
      browser.awaitText(".records", "following.*v23");
      browser.click("v23");
      browser.awaitText(".records .badge", "paused");

      browser.fill(Map.of("key", "even"));
      browser.click("Find");
      browser.awaitText(".records", "21 offsets and found 10 records. 1 partition left");
      browser.screenshot("find-key");
      browser.click("Continue");
      browser.awaitText(".records", "33 offsets and found 16 records. That is the end");

      browser.fill(Map.of("time", soon.toString()));
      browser.click("Find");
      browser.awaitText("summary", "^v12\n");
      browser.screenshot("find-time");
      browser.fill(Map.of("time", soon.plusDays(1).toString()));
      browser.click("Find");
      browser.awaitText(".records .notice", "No record is from .* or later");
      browser.fill(Map.of("key", "<b>", "hex", "on"));
      browser.click("Find");
      browser.awaitText(".records .notice", "The key '<b>' is not hex");

      client.admin().deleteRecords(new TopicPartition("orders", home), 5).join();
      browser.fill(Map.of("offset", "2"));
      browser.click("Find");
      browser.awaitText(".records .notice", "Offset 2 was deleted. The log starts at 5");

      browser.click("Follow");
      try (var writer = client.transactionalProducer("tail", Serdes.string(), Serdes.string())) {
        writer.transact(
            tx -> {
              tx.send(ProducerRecord.of("orders", home, "odd", "v33")).join();
              browser.awaitText(".records .notice", "transaction hides the records from offset 33");
            });
      }
      browser.awaitText("summary", "v33$");
    }
  }

  @Test
  void explainsWhyNativeAndKafkaGroupsLag() throws Exception {
    var permits = new Semaphore(0);
    try (var cluster = ClusterFixture.builder().brokers(1).http().kafka().start();
        var client = cluster.connect();
        var kafka = kafkaConsumer(cluster, "reports")) {
      client.admin().createTopic(TopicSpec.of("orders", 1, 1)).join();
      client.admin().createTopic(TopicSpec.of("orders.billing.dlq", 1, 1)).join();
      client.producer().send(ProducerRecord.of("orders.billing.dlq", new byte[1])).join();
      client
          .admin()
          .groups()
          .reset("billing", Map.of(new TopicPartition("orders", 0), 0L), false)
          .join();
      kafka.subscribe(List.of("orders"));
      Runnable crawl =
          () -> {
            permits.release(5);
            kafka.poll(Duration.ofMillis(100));
            kafka.commitSync();
          };
      try (var load = new SteadyLoad(client, "orders")) {
        browser.open(cluster.httpUrl(1));
        browser.awaitText("tr:has(a[href*=billing])", "the group has no members.*1$");
        client.subscribe(
            ConsumerConfig.builder("billing", "orders").workers(1).build(),
            record -> permits.acquire());
        browser.click("billing");
        browser.awaitText(
            ".summary", "stuck: producers write [1-9].*/s and the group commits nothing");
        browser.awaitText("td > p", "offset 0: handling");
        browser.screenshot("group-stuck");

        String grows = "write [1-9]\\d*/s and the group finishes [\\d.]+/s, so the lag grows by";
        browser.awaitText("td > p", grows, crawl);
        browser.click("Overview");
        browser.awaitText("tr:has(a[href*=reports])", "the lag grows by", crawl);
        browser.screenshot("overview");
        browser.click("reports");
        browser.awaitText("h1", "reports.*Kafka");
        browser.awaitText(".summary", grows, crawl);
        browser.screenshot("group-slow");
        load.stop(cluster);
      }
      browser.click("Consumers");
      browser.click("billing");
      browser.awaitText(".summary", "write 0/s .* catching up, done in about \\d", crawl);
      browser.screenshot("group-catching-up");
      permits.release(1_000_000);
      browser.awaitText(".summary", "up to date");
    }
  }

  private static KafkaConsumer<String, String> kafkaConsumer(ClusterFixture cluster, String group) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "group.id",
            group,
            "auto.offset.reset",
            "earliest",
            "enable.auto.commit",
            false,
            "max.poll.records",
            5);
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }

  @Test
  void namesTheLeaderlessPartitionOfAGroup() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(3).http().start();
        var client = cluster.connect()) {
      client.admin().createTopic(TopicSpec.of("orders", 3, 1)).join();
      for (int i = 0; i < 3; i++) {
        client
            .admin()
            .markProcessed("billing", new TopicPartition("orders", i), 0, List.of())
            .join();
      }
      int leader = await().until(() -> cluster.leaderOf("orders", 0), id -> id != 0);
      browser.open(cluster.httpUrl(leader % 3 + 1) + "#group?name=billing");
      browser.awaitText(".summary", "up to date");
      cluster.kill(leader);
      browser.awaitText(".notice", "cannot read orders-0, which has no leader. No replica");
      browser.screenshot("group-leaderless");
    }
  }

  @Test
  void showsTheOverviewToAUserWhoMayNotCountDeadLetters(@TempDir Path directory) throws Exception {
    try (var secure = ClusterFixture.builder().brokers(1).http().secure(directory).start()) {
      var admin = secure.client().admin();
      for (String topic : List.of("orders", "payroll")) {
        admin.createTopic(TopicSpec.of(topic, 1, 1)).join();
        admin.queues().create(QueueSpec.of("jobs-" + topic, topic)).join();
      }
      secure.addUser("ann", Acl.topic("ann", READ, "orders*"), Acl.group("ann", READ, "jobs*"));
      String url = secure.httpUrl(1);
      // The browser remembers the login. A page whose own address contains one cannot fetch.
      browser.open(
          url.replace("//", "//ann:" + ClusterFixture.passwordOf("ann") + "@")
              + "/console/icon.svg");
      browser.open(url);
      browser.awaitText("[role=status]", "HealthyDead letters unknown");
      browser.awaitText("tr:has(a[href*=jobs-orders])", "up to date.*–$");
      browser.awaitText("tr:has(a[href*=jobs-payroll])", "need a permission on the topic payroll");
      browser.screenshot("restricted");

      browser.open(url + "#topic?name=orders");
      confirm("Send a record…", Map.of("value", "v"));
      browser.awaitText("dialog .bad", "NOT_AUTHORIZED.*ann");
      browser.screenshot("denied");
      browser.click("Close");

      secure.client().producer().send(ProducerRecord.of("orders", "secret".getBytes(UTF_8))).join();
      admin.markProcessed("jobs-report", new TopicPartition("orders", 0), 1, List.of()).join();
      browser.open(url + "#group?name=jobs-report");
      confirm("Reset offsets…", Map.of());
      browser.awaitText("dialog .bad", "NOT_AUTHORIZED.*ann");
      browser.screenshot("reset-denied");
      browser.open(url + "#events");
      browser.awaitText(".empty", "ann");
      assertThat(BrokerInternals.events(secure.broker(1)))
          .noneMatch(event -> event.kind() == EventLog.Kind.CONSOLE);

      browser.open(url + "#topic?name=orders");
      browser.click("secret");
      admin.security().grant(Acl.cluster("ann", READ)).join();
      admin.security().revoke(Acl.topic("ann", READ, "orders*")).join();
      browser.click("Show whole record");
      browser.awaitText(".whole .bad", "NOT_AUTHORIZED.*ann");
      browser.screenshot("whole-denied");
    }
  }

  @Test
  void browsesAndSearchesAWholeTopicAndResetsAGroup() throws Exception {
    try (var cluster =
        ClusterFixture.builder()
            .brokers(1)
            .http()
            .topic("orders", 3)
            .topic("payments", 1)
            .start()) {
      var producer = cluster.client().producer(Serdes.string(), Serdes.string());
      long start = System.currentTimeMillis() - 100;
      for (int i = 0; i < 15; i++) {
        producer
            .send(ProducerRecord.of("orders", i % 3, "k", "v" + i).withTimestamp(start + i))
            .join();
      }
      browser.open(cluster.httpUrl(1));
      browser.awaitText("small", "version \\d+\\.");
      browser.click("Topics");
      browser.awaitText("td a", "^orders\npayments$");
      browser.fill(Map.of("filter", "ORD"));
      browser.awaitText("td a", "^orders$");
      browser.click("orders");
      browser.awaitText("summary", "^v5\nv6\n(.*\n){7}v14$");
      browser.click("← Older");
      browser.awaitText("summary", "^v0\nv1\nv2\nv3\nv4$");
      browser.fill(Map.of("value", "v1"));
      browser.click("Find");
      browser.awaitText(".records", "15 offsets and found 6 records. That is the end");

      browser.click("Send a record…");
      browser.screenshot("send");
      browser.click("Cancel");
      String json = "{\"id\":9007199254740993,\"tags\":[\"a, b\"]}";
      confirm("Send a record…", Map.of("value", json, "headers", "trace=t-42"));
      browser.awaitText("dialog .notice", "Stored in orders-. at 5");
      browser.click("Close");
      browser.fill(Map.of("header", "trace=42"));
      browser.click("Find");
      browser.awaitText(".records", "16 offsets and found 1 record");
      browser.click(json);
      assertThat(browser.texts(".block"))
          .containsExactly("{\n  \"id\": 9007199254740993,\n  \"tags\": [\n    \"a, b\"\n  ]\n}");
      browser.screenshot("topic");

      var first = new TopicPartition("orders", 0);
      cluster.client().admin().groups().reset("billing", Map.of(first, 5L), false).join();
      browser.open(cluster.httpUrl(1) + "#group?name=billing");
      browser.click("Reset offsets…");
      browser.select("to", "time");
      browser.select("time", "2200-01-01T00:00");
      browser.awaitText("dialog td", "^0\n5\n[56]\n");
      browser.select("to", "earliest");
      browser.awaitText("dialog td", "^0\n5\n0\n0\n5\n1\n–\n");
      browser.screenshot("reset-preview");
      browser.click("Confirm");
      browser.awaitText("dialog .notice", "Reset 3 partitions. To go back.*--to-position");
      browser.screenshot("reset");
      assertThat(
              cluster
                  .client()
                  .admin()
                  .committedOffsets("billing", List.of(first))
                  .join()
                  .get(first)
                  .offset())
          .isZero();
      browser.open(cluster.httpUrl(1) + "#events");
      browser.awaitText(
          "td", "(?s)reset group billing in orders. To go back.*sent a record to orders");
      browser.screenshot("events");
    }
  }

  @Test
  void showsAndDownloadsAWholeRecordThatItFindsByKey() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().start()) {
      cluster
          .client()
          .admin()
          .createTopic(TopicSpec.builder("hooks").partitions(5).maxRecordBytes(2 << 20).build())
          .join();
      var producer = cluster.client().producer(Serdes.string(), Serdes.string());
      String json =
          "{\"id\":9007199254740993,\"html\":\"%s\",\"lines\":[%s\"the end\"]}"
              .formatted(MARKUP, ("\"" + "Köln ".repeat(200) + "\",").repeat(1000));
      var headers = List.of(new Header("none", null), new Header("sum", new byte[] {0, -1, 'A'}));
      producer.send(ProducerRecord.of("hooks", 0, "a", "misplaced")).join();
      int home =
          producer
              .send(ProducerRecord.of("hooks", "a", json).withHeaders(headers))
              .join()
              .partition();

      browser.open(cluster.httpUrl(1) + "#topic?name=hooks");
      browser.awaitText("summary", "misplaced");
      browser.fill(Map.of("key", "a"));
      browser.click("Find");
      browser.awaitText(".records", "found 2 records. That is the end");
      assertThat(browser.texts("summary")).endsWith("misplaced");

      browser.click("Show whole record");
      browser.awaitText("pre", "^\\{\n  \"id\": 9007199254740993,");
      assertShowsMarkupIn("pre");
      browser.screenshot("whole-json");
      browser.click("Download");
      Path file = downloads.resolve("hooks-" + home + "-0-value.json");
      await().untilAsserted(() -> assertThat(file).hasBinaryContent(json.getBytes(UTF_8)));
      browser.click("Text");
      browser.click("Show more");
      await().until(() -> browser.texts("pre").equals(List.of(json)));
      browser.select("field", "3");
      browser.awaitText("pre", "^00000000  00 ff 41 +\\.\\.A$");
      browser.screenshot("whole-hex");
    }
  }

  @Test
  void showsAQueueAtWorkAndRedrivesItsDeadLetters() throws Exception {
    var permits = new Semaphore(0);
    var broken = new AtomicBoolean(true);
    try (var cluster = ClusterFixture.builder().brokers(1).http().topic("emails", 1).start()) {
      var client = cluster.client();
      client
          .admin()
          .queues()
          .create(QueueSpec.builder("mailer", "emails").maxAttempts(1).build())
          .join();
      var producer = client.producer(Serdes.string(), Serdes.string());
      for (int i = 0; i < 4; i++) {
        producer.send(ProducerRecord.of("emails", "k", "mail " + i)).join();
      }
      client.subscribeQueue(
          QueueConsumerConfig.builder("mailer").workers(1).prefetch(1).build(),
          job -> {
            permits.acquire();
            if (broken.getAndSet(false)) {
              throw new IOException("no mail server");
            }
          });
      browser.open(cluster.httpUrl(1) + "#queue?name=mailer");
      browser.awaitText("summary", "^mail 1\nmail 2\nmail 3$");
      browser.click("Show whole record");
      browser.awaitText("pre", "^mail 1$");
      browser.click("Close");
      browser.awaitText(".card", "(?m)Leased jobs.+1$");
      permits.release(2);
      browser.awaitText(".card", "Incoming0/sAcked0\\.\\d+/s");
      browser.screenshot("queue");

      permits.release(100);
      browser.click("Dead letters");
      browser.click("Stack trace");
      browser.awaitText("details[open] .block", "(?s)no mail server.*Thread.run");
      browser.screenshot("stack-trace");
      confirm("Redrive…", Map.of());
      browser.awaitText("dialog .notice", "Redrove 1 of 1; 1 processed");
      browser.awaitText(".heading", "0 open");
      browser.open(cluster.httpUrl(1) + "#events");
      browser.awaitText("td", "redrive of 1 of the 1 open dead letters");
      await().until(() -> client.admin().queues().describe("mailer").join().counts().acked() == 4);
    }
  }

  @Test
  void rejectsAFormFromAnotherOrigin() throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).http().topic("orders", 1).start()) {
      browser.open(cluster.httpUrl(1).replace("127.0.0.1", "localhost") + "/health/live");
      browser.run(
          """
          document.body.innerHTML = `<form method=post action=${arguments[0]}/api/send>
            <input name=topic value=orders><input name=value value=forged></form>`;
          document.forms[0].submit();
          """,
          cluster.httpUrl(1));
      browser.awaitText("body", "The origin http://localhost:\\d+ is not the host");
      browser.open(cluster.httpUrl(1) + "#topic?name=orders");
      browser.awaitText(".records", "No records here");
    }
  }

  private void confirm(String action, Map<String, String> fields) throws Exception {
    browser.click(action);
    browser.fill(fields);
    browser.click("Confirm");
  }

  private void assertShowsMarkupIn(String selector) throws Exception {
    browser.awaitText(selector, Pattern.quote(MARKUP));
    assertThat(browser.texts("#injected, body script")).isEmpty();
  }
}
