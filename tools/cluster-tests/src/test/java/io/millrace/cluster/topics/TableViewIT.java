package io.millrace.cluster.topics;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.DeserializationException;
import io.millrace.client.errors.UnavailableException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.client.view.TableView;
import io.millrace.client.view.TableViewConfig;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.LongConsumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Table views on a cluster. Views have a client of their own, as in another application. */
class TableViewIT {

  private static final Duration FOREVER = Duration.ofHours(1);

  /** For a wait that must time out. It is several polls long, so that a wrong return shows. */
  private static final Duration BRIEFLY = Duration.ofMillis(700);

  private static final Serde<String> TEXT = Serdes.string();
  private static final AtomicInteger NUMBER = new AtomicInteger();

  @TempDir static Path directory;

  private static ClusterFixture cluster;

  private final String topic = "t" + NUMBER.incrementAndGet();
  private final CompletableFuture<Throwable> reported = new CompletableFuture<>();
  private final MillraceClient client =
      MillraceClient.connect(
          ClientConfig.builder(cluster.bootstrap()).errorListener(reported::complete).build());
  private final MillraceClient writer = cluster.connect();
  private final Producer<String, String> producer = writer.producer(TEXT, TEXT);

  /** A listener that copies the view. It stops at the key "hold" until it is released. */
  private static final class Mirror implements TableView.Listener<String, String> {
    final Map<String, String> values = new ConcurrentHashMap<>();
    final CompletableFuture<Void> held = new CompletableFuture<>();
    final CompletableFuture<Void> released = new CompletableFuture<>();

    @Override
    public void changed(String key, String value) {
      if (key.equals("hold")) {
        held.complete(null);
        released.join();
      } else {
        values.compute(key, (same, old) -> value);
      }
    }
  }

  @BeforeAll
  static void start() throws IOException {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .setting("retention.check.interval.millis", 100)
            .start();
  }

  @AfterAll
  static void stop() throws IOException {
    cluster.close();
  }

  @AfterEach
  void closeClients() {
    client.close();
    writer.close();
  }

  @Test
  void firstQueryWaitsForTheLatestValues() {
    create(8); // Most partitions stay empty.
    put("tea", "3");
    put("rice", "2");
    put("tea", "4");
    put("rice", null);
    put(null, "no key");
    producer
        .send(
            ProducerRecord.of(topic, "tea", "3")
                .withHeader(FailureHeaders.REDRIVE_GROUP, "billing"))
        .join();

    var view = view(null);

    assertThat(view.get("tea")).isEqualTo("4");
    assertThat(view.get("rice")).isNull();
    assertThat(contents(view)).isEqualTo(Map.of("tea", "4"));
    assertThat(view.problem()).isEmpty();
  }

  @Test
  void arraysAreComparedByContentAndCannotBeChanged() {
    create(1);
    put("tea", "3");
    put("tea", "4");
    var view = client.tableView(topic, Serdes.bytes(), Serdes.bytes());

    view.get("tea".getBytes(UTF_8))[0] = 0;
    view.forEach((key, value) -> key[0] = 0);

    assertThat(view.get("tea".getBytes(UTF_8))).asString(UTF_8).isEqualTo("4");
  }

  @Test
  void waitsSeeEveryWriteAcrossLeaderChanges() {
    create(1);
    var view = view(null);
    for (int i = 0; i < 30; i++) {
      if (i % 10 == 5) {
        cluster.moveLeader(topic, 0, cluster.leaderOf(topic, 0) % 3 + 1);
      }
      RecordMetadata write = put("tea", "v" + i);
      if (i % 2 == 0) {
        view.awaitApplied(write, FOREVER);
      } else {
        view.awaitCaughtUp(FOREVER);
      }
      assertThat(view.get("tea")).isEqualTo("v" + i);
    }
  }

  @Test
  void waitsDoNotReturnWhileAnOpenTransactionWithholdsAWrite() {
    create(1);
    var view = view(null);
    view.awaitApplied(put("tea", "3"), FOREVER);
    var transactions = writer.transactionalProducer(topic, TEXT, TEXT);

    transactions.transact(
        tx -> {
          tx.send(ProducerRecord.of(topic, "rice", "2")).join();
          RecordMetadata behind = put("tea", "4");
          assertThatThrownBy(() -> view.awaitCaughtUp(BRIEFLY))
              .hasMessageContaining("open transaction");
          assertThatThrownBy(() -> view.awaitApplied(behind, BRIEFLY))
              .hasMessageStartingWith("NOT_READY");
        });
    view.awaitCaughtUp(FOREVER);
    assertThat(contents(view)).isEqualTo(Map.of("tea", "4", "rice", "2"));

    assertThatThrownBy(
            () ->
                transactions.transact(
                    tx -> {
                      tx.send(ProducerRecord.of(topic, "tea", "5")).join();
                      throw new IllegalStateException("abort");
                    }))
        .hasMessage("abort");
    view.awaitCaughtUp(FOREVER);
    assertThat(view.get("tea")).isEqualTo("4");
    assertThat(view(null).get("tea")).isEqualTo("4");
  }

  @Test
  void waitsForItsTopicAndFollowsARecreatedOne() {
    var mirror = new Mirror();
    var view = view(mirror);
    await().until(() -> view.problem().orElseThrow().contains("does not exist"));
    assertThatThrownBy(() -> view.awaitCaughtUp(BRIEFLY)).hasMessageContaining("does not exist");
    create(2);
    view.awaitApplied(put("tea", "3"), FOREVER);

    writer.admin().deleteTopic(topic).join();
    await().until(() -> view.problem().orElse("").contains("does not exist"));
    create(1);
    put("rice", "2");
    view.awaitCaughtUp(FOREVER);

    assertThat(contents(view)).isEqualTo(mirror.values).isEqualTo(Map.of("rice", "2"));
  }

  @Test
  void offsetsOfADeletedTopicDoNotEndAWait() {
    create(1);
    var mirror = new Mirror();
    var view = view(mirror);
    view.awaitApplied(put("tea", "3"), FOREVER);
    put("hold", "");
    mirror.held.join();
    client.admin().deleteTopic(topic).join();
    client.admin().createTopic(TopicSpec.of(topic, 1, 3)).join();
    var write = client.producer(TEXT, TEXT).send(ProducerRecord.of(topic, "tea", "4")).join();

    assertThatThrownBy(() -> view.awaitApplied(write, BRIEFLY)).hasMessageStartingWith("NOT_READY");
    mirror.released.complete(null);
    view.awaitApplied(write, FOREVER);
    assertThat(view.get("tea")).isEqualTo("4");
  }

  /** These counts move keys between old partitions too, and some of them back again. */
  @Test
  void movedKeysKeepTheirNewestValue() {
    create(2);
    var mirror = new Mirror();
    var slow = view(mirror);
    var live = view(null);
    slow.awaitCaughtUp(FOREVER);
    put("hold", "");
    mirror.held.join();
    put("hold", null);
    Map<String, String> expected = new HashMap<>();
    var random = new Random(1);
    for (int partitions = 2; partitions <= 5; partitions++) {
      if (partitions > 2) {
        writer
            .admin()
            .alterTopic(topic, TopicChange.builder().partitions(partitions).build())
            .join();
      }
      for (int i = 0; i < 3_000; i++) {
        String key = "key" + random.nextInt(3_000);
        String value = random.nextInt(4) == 0 ? null : partitions + "-" + i;
        expected.compute(key, (same, old) -> value);
        producer.send(ProducerRecord.of(topic, key, value));
      }
      producer.flush();
    }
    mirror.released.complete(null);

    for (var view : List.of(slow, live, view(null))) {
      view.awaitCaughtUp(FOREVER);
      assertThat(contents(view)).isEqualTo(expected);
    }
    assertThat(mirror.values).isEqualTo(expected);
  }

  @Test
  void catchingUpIncludesPartitionsThatTheViewDoesNotKnowYet() {
    create(1);
    var view = view(null);
    for (int partition = 1; partition <= 3; partition++) {
      view.awaitCaughtUp(FOREVER);
      writer
          .admin()
          .alterTopic(topic, TopicChange.builder().partitions(partition + 1).build())
          .join();
      producer
          .send(ProducerRecord.of(topic, "tea", "v" + partition).withPartition(partition))
          .join();
      view.awaitCaughtUp(FOREVER);
      assertThat(view.get("tea")).isEqualTo("v" + partition);
    }
  }

  @Test
  void loadsAgainIfRetentionHasRemovedAnUnreadTombstone() {
    create(1);
    missTombstone(end -> writer.admin().deleteRecords(new TopicPartition(topic, 0), end).join());
  }

  @Test
  void loadsAgainIfCompactionHasRemovedAnUnreadTombstone() {
    writer
        .admin()
        .createTopic(
            TopicSpec.builder(topic)
                .partitions(1)
                .cleanupPolicy(CleanupPolicy.COMPACT)
                .maxCompactionLag(Duration.ofSeconds(1))
                .tombstoneRetention(Duration.ofMillis(1))
                .build())
        .join();
    missTombstone(end -> await().until(() -> !isStored("tea", end)));
  }

  /** Deletes a key far ahead of a stalled view, and lets the action remove that tombstone. */
  private void missTombstone(LongConsumer removeBefore) {
    var mirror = new Mirror();
    var view = view(mirror);
    view.awaitApplied(put("tea", "3"), FOREVER);
    put("hold", "");
    mirror.held.join();
    for (int i = 0; i < 30_000; i++) {
      producer.send(ProducerRecord.of(topic, "filler", "x".repeat(100)));
    }
    put("tea", null);
    removeBefore.accept(put("rice", "2").offset());
    mirror.released.complete(null);

    view.awaitCaughtUp(FOREVER);

    assertThat(contents(view)).containsEntry("rice", "2").doesNotContainKey("tea");
    assertThat(mirror.values).containsEntry("rice", "2").doesNotContainKey("tea");
  }

  private boolean isStored(String key, long before) {
    try (var reader = writer.reader(TEXT, TEXT)) {
      TopicPartition partition = reader.assignAll(topic).get(0);
      while (reader.position(partition) < before) {
        if (reader.poll(BRIEFLY).stream().anyMatch(record -> key.equals(record.key()))) {
          return true;
        }
      }
      return false;
    }
  }

  @Test
  void malformedRecordAffectsOnlyItsKeyUntilItIsWrittenAgain() {
    create(1);
    var mirror = new Mirror();
    var view = view(mirror);
    byte[] malformed = {(byte) 0xff};
    put("tea", "3");
    var bytes = writer.producer();
    bytes.send(ProducerRecord.of(topic, "tea".getBytes(UTF_8), malformed)).join();
    bytes.send(ProducerRecord.of(topic, malformed, new byte[0])).join();
    view.awaitApplied(put("rice", "2"), FOREVER);

    assertThatThrownBy(() -> view.get("tea")).isInstanceOf(DeserializationException.class);
    assertThat(contents(view)).isEqualTo(mirror.values).isEqualTo(Map.of("rice", "2"));
    view.awaitApplied(put("tea", "4"), FOREVER);
    assertThat(view.get("tea")).isEqualTo("4");
  }

  @Test
  void listenerMissesNothingWhileASerdeIsUnavailable() {
    create(1);
    var calls = new AtomicInteger();
    Serde<String> registry =
        Serdes.of(
            TEXT::serialize,
            bytes -> {
              if (calls.incrementAndGet() < 3) {
                throw new UnavailableException("the registry is down");
              }
              return TEXT.deserialize(bytes);
            });
    var mirror = new Mirror();
    var view = client.tableView(TableViewConfig.of(topic), TEXT, registry, mirror);

    view.awaitApplied(put("tea", "3"), FOREVER);

    assertThat(mirror.values).isEqualTo(Map.of("tea", "3"));
  }

  @Test
  void listenerMayQueryAndThrowButNotWait() {
    var self = new CompletableFuture<TableView<String, String>>();
    List<String> seen = new CopyOnWriteArrayList<>();
    create(1);
    put("tea", "3");
    put("absent", null);
    put("tea", null);
    self.complete(
        view(
            (key, value) -> {
              Throwable wait = catchThrowable(() -> self.join().awaitCaughtUp(BRIEFLY));
              seen.add(key + "=" + self.join().get(key) + ": " + wait.getMessage());
              Thread.currentThread().interrupt();
              throw new IllegalStateException("a bug");
            }));

    self.join().awaitCaughtUp(FOREVER);

    String rejected = ": a listener cannot wait for its own view";
    assertThat(seen).containsExactly("tea=3" + rejected, "tea=null" + rejected);
  }

  @Test
  void stopsAtItsLimitWhichCountsOnlyCurrentValues() {
    create(1);
    writer.admin().alterTopic(topic, TopicChange.builder().partitions(2).build()).join();
    var view = client.tableView(TableViewConfig.of(topic).withMaxBytes(400), TEXT, TEXT, null);
    for (int i = 0; i < 5; i++) {
      put("a", "v" + i);
      put("b" + i, "v");
      view.awaitApplied(put("b" + i, null), FOREVER);
      view.awaitCaughtUp(FOREVER); // A grown topic's tombstones are kept until then.
    }
    put("b", "v0");
    put("c", "v0");

    String message = "needs 489 bytes with 3 keys, but the limit is 400; raise maxBytes";
    assertThatThrownBy(() -> view.awaitCaughtUp(FOREVER))
        .hasMessageStartingWith("LIMIT_EXCEEDED")
        .hasMessageContaining(message);
    assertThatThrownBy(() -> view.get("a")).hasMessageContaining(message);
    assertThat(view.problem().orElseThrow()).contains(topic, message);
    assertThat(reported.join()).hasMessageContaining(message);
  }

  @Test
  void stopsIfAccessIsDenied(@TempDir Path own) throws IOException {
    try (var secure = ClusterFixture.builder().brokers(1).directory(own).secure(own).start()) {
      secure.client().admin().createTopic(TopicSpec.of(topic, 1, 1)).join();
      secure.addUser("guest");
      try (var guest = secure.connect("guest")) {
        var view = guest.tableView(topic, TEXT, TEXT);

        assertThatThrownBy(() -> view.awaitCaughtUp(FOREVER))
            .hasMessageStartingWith("NOT_AUTHORIZED");
      }
    }
  }

  @Test
  void stalledViewHasAProblemUntilItCatchesUp() {
    create(1);
    var config = ClientConfig.builder(cluster.bootstrap()).requestTimeout(Duration.ofSeconds(1));
    try (var impatient = MillraceClient.connect(config.build())) {
      var mirror = new Mirror();
      var view = impatient.tableView(TableViewConfig.of(topic), TEXT, TEXT, mirror);
      view.awaitApplied(put("tea", "3"), FOREVER);
      put("hold", "");
      mirror.held.join();

      await().until(() -> view.problem().orElse("").contains("has not caught up"));
      assertThat(view.get("tea")).isEqualTo("3");
      mirror.released.complete(null);
      await().until(() -> view.problem().isEmpty());
    }
  }

  @Test
  void closingTheClientEndsQueriesWaitsAndThreads() {
    create(1);
    var view = view(null);
    view.awaitCaughtUp(FOREVER);
    var waiting = client.tableView(topic + "-missing", TEXT, TEXT);
    var wait = CompletableFuture.runAsync(() -> waiting.awaitCaughtUp(FOREVER));

    client.close();

    assertThatThrownBy(() -> view.get("tea")).isInstanceOf(ClientClosedException.class);
    assertThatThrownBy(wait::join).hasCauseInstanceOf(ClientClosedException.class);
    await()
        .until(
            () ->
                Thread.getAllStackTraces().keySet().stream()
                    .noneMatch(thread -> thread.getName().startsWith("millrace-view-" + topic)));
    assertThat(reported).isNotDone();
  }

  private void create(int partitions) {
    writer.admin().createTopic(TopicSpec.of(topic, partitions, 3)).join();
  }

  private RecordMetadata put(String key, String value) {
    return producer.send(ProducerRecord.of(topic, key, value)).join();
  }

  private TableView<String, String> view(TableView.Listener<String, String> listener) {
    return client.tableView(TableViewConfig.of(topic), TEXT, TEXT, listener);
  }

  private static Map<String, String> contents(TableView<String, String> view) {
    Map<String, String> contents = new HashMap<>();
    view.forEach(contents::put);
    return contents;
  }
}
