package io.millrace.tools;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.DeadLetters;
import io.millrace.inspect.Redrive;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the dlq, where and consume --group commands against a broker process. */
class DlqIT {
  private static final Duration LONG = Duration.ofSeconds(60);

  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(1);
  private static MillraceClient client;

  @BeforeAll
  static void up() throws IOException {
    int port = cluster.basePort();
    client = MillraceClient.connect("127.0.0.1:" + port);
  }

  @AfterAll
  static void down() {
    client.close(Duration.ZERO);
  }

  private static void send(String topic, int records, int keys) {
    cluster.succeed("topic", "create", topic, "--partitions", "3");
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < records; i++) {
        producer.send(
            ProducerRecord.of(topic, ("k" + i % keys).getBytes(UTF_8), ("v" + i).getBytes(UTF_8)));
      }
    }
  }

  private static Subscription consumer(String topic, RecordHandler<byte[], byte[]> handler) {
    return client.subscribe(ConsumerConfig.builder("g", topic).workers(4).build(), handler);
  }

  private static void kill(String topic, int records) {
    Subscription failing =
        consumer(
            topic,
            record -> {
              throw new PermanentFailureException("poison");
            });
    await().until(() -> failing.stats().deadLetters() == records);
    failing.close();
  }

  private static JsonObject json(String... command) {
    return cluster.json(command).getAsJsonObject();
  }

  @Test
  @Tag("faults")
  void redrivePreservesKeyOrderAndRateWithoutDuplicates() {
    send("orders", 60, 7);
    kill("orders", 60);
    String dlq = "orders.g.dlq";
    String shown = cluster.succeed("dlq", "show", dlq, "--count", "2", "--stack").out();
    assertThat(shown).contains("2 of 60 open dead letters", "\n\tat io.millrace.tools.DlqIT");
    assertThat(shown.lines().takeWhile(line -> !line.isEmpty())).hasSize(3);
    assertThat(json("dlq", "redrive", dlq, "--dry-run", "--output", "json"))
        .extracting(o -> o.get("wouldRedrive").getAsInt(), o -> o.get("to orders").getAsInt())
        .containsExactly(60, 60);

    assertThat(cluster.fail("dlq", "redrive", dlq, "--key=k5", "--count=1", "--request-timeout=5s"))
        .contains("group g has yet to finish 1 record", "group why g");
    assertThat(cluster.succeed("group", "why", "g").out())
        .contains("59 dead letters in orders.g.dlq");
    assertThat(cluster.succeed("group", "list", "--output", "plain").out())
        .contains("g\t")
        .doesNotContain(DeadLetterTopics.PROGRESS_GROUP);

    List<String> seen = Collections.synchronizedList(new ArrayList<>());
    Subscription working =
        consumer(
            "orders",
            record -> seen.add(new String(record.key(), UTF_8) + " " + new String(record.value())));
    JsonObject one = json("dlq", "redrive", dlq, "--key", "k3", "--rate", "0", "--output", "json");
    assertThat(one.get("redriven").getAsInt()).isEqualTo(9);
    assertThat(one.get("open").getAsInt()).isEqualTo(50);
    assertThat(one.get("processed").getAsInt()).isEqualTo(9);
    long start = System.nanoTime();
    JsonObject rest = json("dlq", "redrive", dlq, "--rate", "20", "--output", "json");
    double seconds = (System.nanoTime() - start) / 1e9;
    assertThat(rest.get("redriven").getAsInt()).isEqualTo(50);
    assertThat(rest.get("stopped").getAsBoolean()).isFalse();
    assertThat(seconds).isGreaterThan(2.4);
    await().until(() -> seen.size() == 60);
    for (int key = 0; key < 7; key++) {
      String prefix = "k" + key + " v";
      List<Integer> numbers =
          seen.stream()
              .filter(s -> s.startsWith(prefix))
              .map(s -> Integer.parseInt(s.substring(prefix.length())))
              .toList();
      assertThat(numbers).isSorted().hasSize(key < 4 ? 9 : 8);
    }
    assertThat(json("dlq", "redrive", dlq, "--output", "json").get("redriven").getAsInt()).isZero();
    working.close();
  }

  private static JsonObject where(String place, String... options) {
    List<String> command = new ArrayList<>(List.of("where", place, "--output", "json"));
    command.addAll(List.of(options));
    return json(command.toArray(String[]::new));
  }

  private static JsonObject ofGroup(JsonObject where, String group) {
    for (JsonElement each : where.getAsJsonArray("groups")) {
      if (each.getAsJsonObject().get("group").getAsString().equals(group)) {
        return each.getAsJsonObject();
      }
    }
    throw new AssertionError("no group " + group + " in " + where);
  }

  @Test
  void whereReportsARecordForEveryGroup() throws Exception {
    cluster.succeed("topic", "create", "bills", "--partitions", "3");
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < 12; i++) {
        // Use one batch per record, because a member fetches whole batches.
        producer.send(ProducerRecord.of("bills", "k0".getBytes(UTF_8), new byte[10])).join();
      }
    }
    String partition =
        json("topic", "route", "bills", "--key", "k0", "--output", "json")
            .get("partition")
            .getAsString();
    String first = "bills/" + partition + "/0";
    CountDownLatch release = new CountDownLatch(1);
    Subscription slow =
        client.subscribe(
            ConsumerConfig.builder("slow", "bills").workers(1).prefetch(Prefetch.of(2)).build(),
            record -> release.await());
    Subscription failing =
        client.subscribe(
            ConsumerConfig.builder("failing", "bills")
                .failurePolicy(FailurePolicy.builder().maxAttempts(1).build())
                .build(),
            record -> {
              if (record.offset() == 1) {
                throw new PermanentFailureException("poison");
              }
              if (record.offset() == 0) {
                throw new IllegalStateException("not now");
              }
            });
    await()
        .untilAsserted(
            () -> {
              assertThat(ofGroup(where(first), "slow").get("state").getAsString())
                  .isEqualTo("in flight");
              assertThat(failing.stats().handled()).isEqualTo(10);
            });
    failing.commit(LONG);
    JsonObject inFlight = ofGroup(where(first), "slow");
    assertThat(inFlight.get("member").getAsString()).isNotEmpty();
    JsonObject failed = ofGroup(where(first), "failing");
    assertThat(failed.get("attempts").getAsInt()).isEqualTo(1);
    assertThat(failed.get("detail").getAsString()).contains("not now");
    assertThat(where(failed.get("copy").getAsString()).get("origin").getAsString())
        .isEqualTo(first);

    JsonObject waiting = where("bills/" + partition + "/11");
    assertThat(ofGroup(waiting, "slow").get("state").getAsString()).isEqualTo("waiting");
    assertThat(ofGroup(waiting, "failing").get("state").getAsString()).isEqualTo("committed");
    assertThat(waiting.get("copiesSearchComplete").getAsBoolean()).isTrue();
    JsonObject dead = where("bills/" + partition + "/1", "--group", "failing");
    assertThat(ofGroup(dead, "failing").get("state").getAsString()).isEqualTo("dead letter");
    assertThat(ofGroup(dead, "failing").get("copy").getAsString()).startsWith("bills.failing.dlq/");
    assertThat(dead.getAsJsonArray("groups")).hasSize(1);
    // A search limited to zero records reports that it is incomplete.
    JsonObject unsearched =
        where("bills/" + partition + "/1", "--group", "failing", "--search-records", "0");
    assertThat(ofGroup(unsearched, "failing").get("state").getAsString()).isEqualTo("committed");
    assertThat(ofGroup(unsearched, "failing").get("detail").getAsString())
        .contains("not ruled out");
    assertThat(unsearched.get("copiesSearchComplete").getAsBoolean()).isFalse();

    cluster.succeed("dlq", "purge", "bills.failing.dlq", "--key", "k0");
    JsonObject purged = ofGroup(where("bills/" + partition + "/1"), "failing");
    assertThat(purged.get("state").getAsString()).isEqualTo("committed");
    assertThat(purged.get("detail").getAsString()).contains("was redriven or purged");
    release.countDown();
    slow.close();
    failing.close();
    cluster.succeed("topic", "delete-records", "bills/" + partition, "--before", "12");
    cluster.succeed("group", "reset", "slow", "--topic", "bills/" + partition, "--to-offset", "3");
    JsonObject removed = where("bills/" + partition + "/5");
    assertThat(removed.get("inLog").getAsBoolean()).isFalse();
    assertThat(ofGroup(removed, "slow").get("state").getAsString()).isEqualTo("removed");
    assertThat(ofGroup(removed, "failing").get("state").getAsString()).isEqualTo("committed");
    assertThat(cluster.fail("where", "bills/" + partition + "/12")).contains("not written yet");
  }

  /** A record that would exceed the range limit must not be sent. */
  @Test
  void redriveStopsAtTheRangeLimit() {
    cluster.succeed("topic", "create", "many", "--partitions", "1");
    cluster.succeed("topic", "create", "many.g.dlq", "--partitions", "1");
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < 2_004; i++) {
        producer.send(
            ProducerRecord.of("many.g.dlq", new byte[] {(byte) ("ab".charAt(i % 2))}, null));
      }
    }
    cluster.succeed("dlq", "purge", "many.g.dlq", "--key", "b", "--count", "1000");
    assertThat(cluster.fail("dlq", "redrive", "many.g.dlq", "--key", "b"))
        .contains("more than 1000 separate ranges", "redrive or purge the oldest ones first");
    assertThat(
            json(
                "dlq",
                "redrive",
                "many.g.dlq",
                "--to=many",
                "--key",
                "a",
                "--count",
                "1",
                "--no-wait",
                "--output",
                "json"))
        .satisfies(o -> assertThat(o.get("redriven").getAsInt()).isEqualTo(1));
    TopicPartition target = new TopicPartition("many", 0);
    assertThat(client.admin().listOffsets(List.of(target), OffsetSpec.latest()).join().get(target))
        .satisfies(end -> assertThat(end.offset()).isEqualTo(1));
  }

  @ParameterizedTest
  @CsvSource({"1024, false", "1048576, true", "16777216, false"})
  void recordAtTheSizeLimitMakesTheRoundTripTwice(int limit, boolean queue) {
    String topic = "limit" + limit;
    client
        .admin()
        .createTopic(TopicSpec.builder(topic).replicas(1).maxRecordBytes(limit).build())
        .join();
    byte[] value = new byte[limit];
    new Random(1).nextBytes(value);
    try (Producer<byte[], byte[]> producer = client.producer()) {
      producer.send(ProducerRecord.of(topic, value)).join();
    }
    List<Boolean> intact = new CopyOnWriteArrayList<>();
    RecordHandler<byte[], byte[]> handler =
        record -> {
          intact.add(Arrays.equals(record.value(), value));
          if (intact.size() < 3) {
            throw new PermanentFailureException("\u20ac".repeat(5000));
          }
        };
    if (queue) {
      client.admin().queues().create(QueueSpec.of("q", topic)).join();
    }
    String letters = topic + (queue ? ".q.dlq" : ".g.dlq");
    Runnable close =
        queue
            ? client.subscribeQueue(
                    QueueConsumerConfig.builder("q").build(), job -> handler.handle(job.record()))
                ::close
            : consumer(topic, handler)::close;
    for (long trip = 1; trip <= 2; trip++) {
      long expected = trip;
      var partition = new TopicPartition(letters, 0);
      await()
          .ignoreExceptions()
          .until(
              () ->
                  client
                          .admin()
                          .listOffsets(List.of(partition), OffsetSpec.latest())
                          .join()
                          .get(partition)
                          .offset()
                      == expected);
      assertThat(cluster.run("dlq", "redrive", letters).exitCode())
          .isEqualTo(trip == 1 ? ExitCodes.FAILED : ExitCodes.OK);
    }
    await().until(() -> intact.size() == 3);
    close.run();
    assertThat(intact).containsOnly(true);
  }

  @Test
  void letterThatCannotBeRedrivenIsReportedAndDoesNotBlockTheNext() {
    cluster.succeed("topic", "create", "tiny", "--max-record-bytes", "1024");
    cluster.succeed("topic", "create", "tiny.g.dlq");
    var headers =
        new FailureHeaders("tiny", 0, 0, 0, "g", 1, FailureKind.PERMANENT, null, null, 0, 0);
    byte[] noise = new byte[100_000];
    new Random(1).nextBytes(noise);
    // The zeros fit when they are compressed, which is how a Kafka producer could have sent them.
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (byte[] value : List.of(noise, new byte[100_000], new byte[1])) {
        producer.send(
            ProducerRecord.<byte[], byte[]>of("tiny.g.dlq", value)
                .withHeaders(headers.addTo(List.of())));
      }
    }
    assertThat(cluster.fail("dlq", "redrive", "tiny.g.dlq", "--no-wait"))
        .contains("tiny.g.dlq/0/0", "exceeds the topic's limit", "1 dead letter could not");
    assertThat(cluster.succeed("consume", "tiny", "--format", "%o").out()).isEqualTo("0\n1\n");
  }

  /** The keys repeat, the letters fill batches up to the limit, and one key is closed already. */
  @Test
  void redriveOfManyLettersSendsEachOnceInTheOrderOfItsKey() {
    cluster.succeed("topic", "create", "bulk", "--partitions=1", "--max-record-bytes=2048");
    cluster.succeed("topic", "create", "bulk.g.dlq", "--partitions=1");
    var random = new Random(1);
    var expected = new StringBuilder();
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < 700; i++) {
        byte[] noise = new byte[random.nextInt(900)];
        random.nextBytes(noise);
        String key = "k" + random.nextInt(150);
        producer.send(ProducerRecord.of("bulk.g.dlq", key.getBytes(UTF_8), noise));
        expected.append(key.equals("k7") ? "" : key + "\n");
      }
    }
    cluster.succeed("dlq", "purge", "bulk.g.dlq", "--key", "k7");

    JsonObject result = json("dlq", "redrive", "bulk.g.dlq", "--to=bulk", "--output=json");

    assertThat(result.get("open").getAsInt()).isZero();
    assertThat(cluster.succeed("consume", "bulk", "--format", "%k").out())
        .isEqualTo(expected.toString());
  }

  @Test
  void redriveThatFailsHalfwayDoesNotSendTheFirstLettersAgain() throws InterruptedException {
    send("halfway", 9, 9);
    kill("halfway", 9);
    var letters = new DeadLetters(client, "halfway.g.dlq", LONG);
    int[] calls = {0};
    Redrive.Listener failing =
        (sent, processed) -> {
          if (++calls[0] > 4) {
            throw new IllegalStateException("halfway");
          }
          return true;
        };

    assertThatThrownBy(
            () ->
                new Redrive(client, letters, null, false, LONG)
                    .run(new DeadLetters.Selection(null, 9), failing))
        .hasMessage("halfway");

    assertThat(new DeadLetters(client, "halfway.g.dlq", LONG).open()).isEqualTo(5);
  }

  @Test
  void redriveRejectsAForgedOrigin() {
    cluster.succeed("topic", "create", "payroll", "--partitions", "1");
    cluster.succeed("topic", "create", "clicks.g.dlq", "--partitions", "1");
    var forged =
        new FailureHeaders("payroll", 0, 0, 0, "g", 1, FailureKind.PERMANENT, null, null, 0, 0);
    try (Producer<byte[], byte[]> producer = client.producer()) {
      var letter = ProducerRecord.of("clicks.g.dlq", new byte[1], new byte[1]);
      producer.send(letter.withHeaders(forged.addTo(List.of())));
    }
    assertThat(cluster.fail("dlq", "redrive", "clicks.g.dlq"))
        .contains("clicks.g.dlq/0/0", "forged");
    assertThat(cluster.succeed("consume", "payroll").out()).isEmpty();
  }

  @Test
  void redriveStopsWhenRecordsFailAgain() {
    send("payments", 200, 10);
    kill("payments", 200);
    Subscription failing =
        consumer(
            "payments",
            record -> {
              throw new PermanentFailureException("still poison");
            });
    await().until(() -> failing.assignment().size() == 3);
    TestTerminal.Finished result = cluster.run("dlq", "redrive", "payments.g.dlq", "--output=json");
    assertThat(result.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(result.out())
        .contains("\"stopped\": true", "\"redriven\": 5,", "\"failedAgain\": 5,");
    assertThat(result.err()).contains("5 records failed again", "still poison");
    failing.close();
    assertThat(json("dlq", "purge", "payments.g.dlq", "--key", "k1", "--output", "json"))
        .satisfies(o -> assertThat(o.get("purged").getAsInt()).isPositive());
    assertThat(json("dlq", "purge", "payments.g.dlq", "--output", "json").get("open").getAsInt())
        .isZero();
    assertThat(cluster.succeed("topic", "delete", "payments").err()).contains("payments.g.dlq");
  }

  @Test
  void redriveContinuesPastAFewBadRecordsAndReportsThem() {
    send("mixed", 60, 20);
    kill("mixed", 60);
    RecordHandler<byte[], byte[]> handler =
        record -> {
          if (new String(record.key(), UTF_8).equals("k3")) {
            throw new PermanentFailureException("still poison");
          }
        };
    Subscription working = consumer("mixed", handler);

    TestTerminal.Finished result = cluster.run("dlq", "redrive", "mixed.g.dlq", "--output=json");

    working.close();
    assertThat(result.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(result.out()).contains("\"processed\": 57,", "\"failedAgain\": 3,", "\"open\": 3");
  }

  @Test
  void recordReturnsToItsPartitionUnlessTheTopicHasGrown() {
    cluster.succeed("topic", "create", "placed", "-p", "2");
    int hashed =
        json("topic", "route", "placed", "-k", "k", "--output=json").get("partition").getAsInt();
    String other = String.valueOf(1 - hashed);
    cluster.succeedWith("a\nb\n", "produce", "placed", "-k", "k", "-p", other);
    kill("placed", 2);

    cluster.succeed("dlq", "redrive", "placed.g.dlq", "-n", "1", "--no-wait");
    assertThat(cluster.succeed("consume", "placed", "-p", other, "-o", "start").out())
        .isEqualTo("a\nb\na\n");

    cluster.succeed("topic", "alter", "placed", "-p", "4");
    cluster.succeed("dlq", "redrive", "placed.g.dlq", "--no-wait");
    String now =
        json("topic", "route", "placed", "-k", "k", "--output=json").get("partition").getAsString();
    assertThat(cluster.succeed("consume", "placed", "-p", now).out()).isEqualTo("b\n");
  }

  @Test
  void expiredCopiesDoNotCountAsProcessed() {
    cluster.succeed("topic", "create", "brief");
    cluster.succeed("queue", "create", "short", "-t", "brief", "--ttl", "1s");
    cluster.succeedWith(
        "job\n".repeat(20),
        "produce",
        "brief.short.dlq",
        "--header=failure-origin-topic=brief",
        "--header=failure-group=short");

    assertThat(cluster.fail("dlq", "redrive", "brief.short.dlq"))
        .contains("stopped after 5 records", "up to 5 records expired");
  }

  @Test
  void secondRedriveIsRefusedUntilTheFirstHasEnded() throws InterruptedException {
    send("twice", 3, 3);
    kill("twice", 3);
    var first =
        new Redrive(client, new DeadLetters(client, "twice.g.dlq", LONG), null, false, LONG);

    first.run(
        new DeadLetters.Selection(null, 1),
        (sent, processed) -> {
          assertThat(cluster.fail("dlq", "redrive", "twice.g.dlq", "--no-wait"))
              .contains("another redrive");
          assertThat(cluster.fail("dlq", "purge", "twice.g.dlq")).contains("another redrive");
          return true;
        });

    assertThat(
            json("dlq", "redrive", "twice.g.dlq", "--no-wait", "--output=json")
                .get("redriven")
                .getAsInt())
        .isEqualTo(2);
  }

  @Test
  @Tag("faults")
  void consumeWithoutAcksStopsAtThePrefetchLimit() {
    send("lines", 50, 5);
    // On a busy machine, the timeout can end the command before it has received enough records.
    String[] withoutAcks =
        "consume lines --group n --ack none --prefetch 7 --timeout 3s".split(" ");
    assertThat(await().until(() -> cluster.succeed(withoutAcks).out().lines().count(), n -> n >= 7))
        .isEqualTo(7);
    assertThat(
            cluster
                .succeed("consume", "lines", "--group", "a", "--workers", "4", "--count", "50")
                .out()
                .lines())
        .hasSize(50);
    assertThat(cluster.succeed("consume", "lines", "--group", "a", "--timeout", "2s").out())
        .isEmpty();
  }

  @Test
  void consumeFailsIfADeadLetterCanNeverBeWritten() {
    cluster.succeed("topic", "create", "large");
    client
        .admin()
        .createTopic(TopicSpec.builder("large.g.dlq").maxRecordBytes(1_024).build())
        .join();
    try (Producer<byte[], byte[]> producer = client.producer()) {
      byte[] noise = new byte[100_000];
      new Random(1).nextBytes(noise);
      producer.send(ProducerRecord.of("large", null, noise));
    }
    assertThat(cluster.fail("consume", "large", "--group", "g", "--fail-rate", "100%"))
        .contains("offset 0 of large-0 cannot be copied to large.g.dlq");
  }
}
