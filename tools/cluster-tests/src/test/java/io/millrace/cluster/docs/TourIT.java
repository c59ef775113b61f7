package io.millrace.cluster.docs;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.groups.GroupWire;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.ProduceResult;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.StartPolicy;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

/**
 * Produces the traces of the chapters of docs/tour that need a cluster. It sends most requests by
 * hand, because the client would hide the retries and errors that the chapters are about.
 */
class TourIT {

  private static final String TOPIC = "orders";
  private static final String GROUP = "billing";
  private static final String DELETE_DELAY = "segment.delete.delay.millis";
  private static final long PRODUCER = 7;
  private static final long NO_PRODUCER = -1;

  private ClusterFixture cluster;
  private MillraceClient client;
  private GroupWire wire;

  /** The brokers that the traces call A, B and C. A is the first leader. */
  private final List<Integer> brokers = new ArrayList<>();

  @BeforeEach
  void start() throws IOException {
    cluster = ClusterFixture.builder().brokers(3).setting(DELETE_DELAY, 500).start();
    client = cluster.connect();
    wire = new GroupWire(cluster);
    client.admin().createTopic(TopicSpec.of(TOPIC, 1, 3)).join();
    for (int id : cluster.ids()) {
      await().until(() -> replica(id).getLastIndex() > 0);
    }
    int leader = await().until(() -> cluster.leaderOf(TOPIC, 0), id -> id != 0);
    brokers.add(leader);
    cluster.ids().stream().filter(id -> id != leader).forEach(brokers::add);
  }

  @AfterEach
  void stop() throws IOException {
    wire.close();
    client.close();
    cluster.close();
  }

  @Test
  void replicationChapter() throws Exception {
    var trace = new Trace("4-replication");
    var producer = client.producer();
    trace.heading("Broker A leads. The numbers are the records in each log.");
    trace.step("send bread", "ack, offset %d", producer.send(record("bread")).join().offset());
    showLogs(trace, 1, 1, 1);

    trace.heading("Two of three are a majority:");
    cluster.blockOneWay(brokers.get(0), brokers.get(2));
    trace.step(
        "cut off C, send salt", "ack, offset %d", producer.send(record("salt")).join().offset());
    showLogs(trace, 2, 2, 1);

    trace.heading("One is not:");
    cluster.blockOneWay(brokers.get(0), brokers.get(1));
    var milk = producer.send(record("milk"));
    awaitLogs(3, 2, 1);
    trace.step("cut off B too, send milk", milk.isDone() ? "ack" : "no ack");
    showLogs(trace, 3, 2, 1);
    trace.step("read from offset 0", "%s", fetch(0, 100, 0, 0));

    trace.heading("The followers catch up:");
    cluster.heal();
    trace.step("repair the network", "ack for milk, offset %d", milk.join().offset());
    showLogs(trace, 3, 3, 3);
    trace.step("read from offset 0", "%s", fetch(0, 100, 0, 0));
    trace.check();
  }

  @Test
  void ackChapter() throws Exception {
    var trace = new Trace("5-ack");
    trace.heading("Without sequence numbers, a retry is a new record:");
    trace.step("send bread (suppose the ack is lost)", "%s", produce(NO_PRODUCER, -1, "bread"));
    trace.step("send bread again", "%s", produce(NO_PRODUCER, -1, "bread"));

    trace.heading("With them, the leader recognizes it:");
    trace.step("send salt, sequence 0 (ack lost)", "%s", produce(PRODUCER, 0, "salt"));
    trace.step("send salt, sequence 0 again", "%s", produce(PRODUCER, 0, "salt"));

    trace.heading("It also notices a batch that has overtaken another:");
    trace.step("send eggs, sequence 2", "%s", produce(PRODUCER, 2, "eggs"));
    trace.step("send milk, sequence 1", "%s", produce(PRODUCER, 1, "milk"));
    trace.step("send eggs, sequence 2 again", "%s", produce(PRODUCER, 2, "eggs"));
    trace.step("read from offset 0", "%s", fetch(0, 100, 0, 0));
    trace.check();
  }

  @Test
  void fetchChapter() throws Exception {
    var trace = new Trace("6-fetch");
    trace.heading("A long poll on an empty partition:");
    trace.step("fetch from 0, do not wait", "%s", fetch(0, 3, 0, 0));
    var waiting = CompletableFuture.supplyAsync(() -> fetch(0, 3, 0, 30_000));
    trace.step(
        "fetch from 0, wait up to 30 s", waiting.isDone() ? "a response" : "no response yet");
    produce(NO_PRODUCER, -1, "bread");
    trace.step("someone sends bread", "the fetch returns %s", waiting.join());

    for (String value : List.of("salt", "milk", "eggs", "rice", "tea")) {
      produce(NO_PRODUCER, -1, value);
    }
    trace.heading("Five more records are stored. The consumer's prefetch limit is 3:");
    trace.step("fetch from 1, 1 unprocessed", "%s", fetch(1, 3, 1, 0));
    trace.step("fetch from 3, 3 unprocessed", "%s", fetch(3, 3, 3, 0));
    trace.step("fetch from 3, 0 unprocessed", "%s", fetch(3, 3, 0, 0));
    trace.check();
  }

  @Test
  void transactionChapter() throws Exception {
    var trace = new Trace("11-transaction");
    var producer = client.transactionalProducer("shop", Serdes.bytes(), Serdes.bytes());
    trace.heading("An open transaction holds readers back, until it commits:");
    producer.transact(
        tx -> {
          long offset = tx.send(record("bread")).join().offset();
          trace.step("send bread in a transaction", "ack, offset %d", offset);
          trace.step("someone else sends salt", "%s", produce(NO_PRODUCER, -1, "salt"));
          trace.step("read from offset 0", "%s", fetch(0, 100, 0, 0));
        });
    trace.step("commit, and read from offset 0", "%s", fetch(0, 100, 0, 30_000));

    trace.heading("The producer freezes in its next one, and a successor takes over:");
    var successor = client.transactionalProducer("shop", Serdes.bytes(), Serdes.bytes());
    Executable frozen =
        () ->
            producer.transact(
                tx -> {
                  long offset = tx.send(record("milk")).join().offset();
                  trace.step("send milk in a transaction", "ack, offset %d", offset);
                  successor.transact(next -> next.send(record("eggs")).join());
                  trace.step("the successor commits eggs", "milk is aborted first");
                });
    trace.step(
        "the old producer wakes, and commits",
        "rejected: %s",
        assertThrows(MillraceException.class, frozen).code());
    trace.step("read from offset 0", "%s", fetch(0, 100, 0, 0));
    trace.check();
  }

  @Test
  void commitChapter() throws Exception {
    var trace = new Trace("7-commit");
    for (String value : List.of("bread", "salt", "milk", "eggs", "rice")) {
      produce(NO_PRODUCER, -1, value);
    }
    trace.heading("Carl owns the partition:");
    trace.step("carl claims, epoch 1", "%s", claim("carl", 1));
    trace.step("carl commits offset 2, epoch 1", "%s", commit("carl", 1, 2));

    trace.heading("Carl freezes, and the coordinator gives the partition to Dora:");
    trace.step("dora claims, epoch 2", "%s", claim("dora", 2));

    trace.heading("Carl wakes up, and knows nothing of that:");
    trace.step("carl commits offset 4, epoch 1", "%s", commit("carl", 1, 4));
    trace.step("carl claims again, epoch 1", "%s", claim("carl", 1));
    trace.step("dora commits offset 3, epoch 2", "%s", commit("dora", 2, 3));
    trace.check();
  }

  @Test
  void failoverChapter() throws Exception {
    var trace = new Trace("8-failover");
    trace.heading("Broker A leads, and C falls behind:");
    trace.step("send bread, sequence 0", "%s", produce(PRODUCER, 0, "bread"));
    awaitLogs(1, 1, 1);
    cluster.blockOneWay(brokers.get(0), brokers.get(2));
    trace.step("send salt, sequence 1 (ack lost)", "%s", produce(PRODUCER, 1, "salt"));
    showLogs(trace, 2, 2, 1);

    trace.heading("Only a broker that has every committed record can win the election:");
    cluster.kill(brokers.get(0));
    int leader = await().until(() -> cluster.leaderOf(TOPIC, 0), id -> id != 0);
    trace.step("kill A", "%s is elected", "ABC".charAt(brokers.indexOf(leader)));
    trace.step("send salt, sequence 1 again", "%s", produce(PRODUCER, 1, "salt"));
    trace.step("send milk, sequence 2", "%s", produce(PRODUCER, 2, "milk"));

    trace.heading("The old leader returns as a follower:");
    cluster.start(brokers.get(0));
    long records = replica(leader).getLogEndOffset();
    showLogs(trace, records, records, records);
    trace.step("read from offset 0", "%s", fetch(0, 100, 0, 0));
    trace.check();
  }

  @Test
  void checkpointChapter() throws Exception {
    var trace = new Trace("9-checkpoint");
    trace.heading("The first segment gets two records, a claim and a commit:");
    trace.step("send bread, sequence 0", "%s", produce(PRODUCER, 0, "bread"));
    trace.step("send salt, sequence 1 (ack lost)", "%s", produce(PRODUCER, 1, "salt"));
    trace.step("carl claims, epoch 1", "%s", claim("carl", 1));
    trace.step("carl commits offset 2, epoch 1", "%s", commit("carl", 1, 2));
    awaitLogs(2, 2, 2);

    trace.heading("Every replica deletes that segment:");
    UUID topicId = awaitTopicId(brokers.get(0), TOPIC);
    List<Path> segments =
        brokers.stream().map(id -> new SegmentName(0, 1).log(directory(id, topicId))).toList();
    assertThat(segments).allMatch(Files::exists);
    long logStart = client.admin().deleteRecords(new TopicPartition(TOPIC, 0), 2).join();
    await().until(() -> segments.stream().noneMatch(Files::exists));
    trace.step("delete the records before offset 2", "the log starts at offset %d", logStart);

    trace.heading("All brokers crash, and restart from their checkpoints:");
    brokers.forEach(cluster::kill);
    for (int id : brokers) {
      cluster.start(id);
    }
    for (int id : brokers) {
      assertThat(awaitTopicId(id, TOPIC)).isEqualTo(topicId);
    }
    trace.step("send salt, sequence 1 again", "%s", produce(PRODUCER, 1, "salt"));
    trace.step("send milk, sequence 2", "%s", produce(PRODUCER, 2, "milk"));
    var committed = await().until(() -> wire.offsets(TOPIC, GROUP, 0), TourIT::succeeded);
    trace.step("look up the committed offset", "offset %d", committed.getOffset());
    trace.check();
  }

  @Test
  void metadataChapter() throws Exception {
    var trace = new Trace("10-metadata");
    trace.heading("Broker C is down:");
    // Stopping the metadata leader could leave the creation with an unknown outcome.
    if (cluster.coordinator() == brokers.get(2)) {
      Collections.swap(brokers, 1, 2);
    }
    cluster.stop(brokers.get(2));
    MillraceClient shop = cluster.client();
    shop.admin().createTopic(TopicSpec.of("invoices", 1, 3)).join();
    UUID topicId = awaitTopicId(brokers.get(0), "invoices");
    trace.step("create invoices, with 3 replicas", "directories on %s", holders(topicId));
    var producer = shop.producer(Serdes.string(), Serdes.string());
    long offset = producer.send(ProducerRecord.of("invoices", "anna", "bread")).join().offset();
    trace.step("send bread", "ack, offset %d", offset);

    trace.heading("It finds the topic in the metadata when it returns:");
    cluster.start(brokers.get(2));
    await().until(() -> Files.exists(directory(brokers.get(2), topicId)));
    trace.step("start C", "directories on %s", holders(topicId));
    trace.check();
  }

  private UUID awaitTopicId(int broker, String topic) {
    var metadata = cluster.broker(broker).metadata();
    return await().until(() -> metadata.state().topic(topic), entry -> entry != null).id();
  }

  private Path directory(int broker, UUID topicId) {
    Path topics = DataLayout.topics(cluster.dataDirectory(broker));
    return topics.resolve(DataLayout.replicaName(topicId, 0));
  }

  /** Names the brokers that have a directory for the topic. */
  private String holders(UUID topicId) {
    return brokers.stream()
        .filter(id -> Files.exists(directory(id, topicId)))
        .map(id -> String.valueOf("ABC".charAt(brokers.indexOf(id))))
        .collect(joining(", "));
  }

  private static boolean succeeded(OffsetFetchResult result) {
    return result != null && result.getError().getCode() == 0;
  }

  private static ProducerRecord<byte[], byte[]> record(String value) {
    return ProducerRecord.of(TOPIC, "anna".getBytes(UTF_8), value.getBytes(UTF_8));
  }

  private String produce(long producerId, int sequence, String value) {
    ByteBuffer batch = TourTest.batch(producerId, sequence, value);
    ProduceResult result =
        await()
            .until(
                () -> wire.produce(TOPIC, TourTest.bytesOf(batch), BatchHeader.crc(batch, 0)),
                TourIT::isFromLeader);
    return describe(
        result.getError(),
        "ack, offset " + result.getBaseOffset() + (result.getDuplicate() ? ", duplicate" : ""));
  }

  /** A new leader rejects requests until it has applied its log. */
  private static boolean isFromLeader(ProduceResult result) {
    return result != null
        && !List.of(ErrorCode.NOT_LEADER, ErrorCode.NOT_READY)
            .contains(GroupWire.code(result.getError()));
  }

  private String claim(String member, long epoch) {
    var claim = ClaimPartition.newBuilder().setEpoch(epoch).setStart(StartPolicy.START_EARLIEST);
    var result = wire.claim(TOPIC, GROUP, member, claim);
    return describe(result.getError(), "accepted, start at offset " + result.getOffset());
  }

  private String commit(String member, long epoch, long offset) {
    var commit = CommitPartition.newBuilder().setClaimEpoch(epoch).setOffset(offset);
    return describe(wire.commit(TOPIC, GROUP, member, commit).getError(), "accepted")
        + "; the committed offset is "
        + wire.offsets(TOPIC, GROUP, 0).getOffset();
  }

  private static String describe(ErrorInfo error, String success) {
    return error.getCode() == 0 ? success : "rejected: " + GroupWire.code(error);
  }

  /** Returns the values that one fetch gets. */
  private String fetch(long offset, int prefetch, int unprocessed, int waitMillis) {
    var request =
        FetchRequest.newBuilder()
            .setMinBytes(1)
            .setMaxBytes(1 << 20)
            .setMaxWaitMillis(waitMillis)
            .setPrefetchRecords(prefetch)
            .setInFlightRecords(unprocessed);
    request.addPartitionsBuilder().setTopicId(wire.topicId(TOPIC)).setPosition(offset);
    try (var own = new GroupWire(cluster)) {
      RawClient.Response response =
          own.call(cluster.leaderOf(TOPIC, 0), ApiKind.FETCH, request.build());
      List<String> values = new ArrayList<>();
      for (ByteBuffer batch : BatchReader.split(ByteBuffer.wrap(response.payload()))) {
        BatchReader.records(batch, 1 << 20)
            .forEach(record -> values.add(new String(record.value(), UTF_8)));
      }
      return values.isEmpty() ? describe(response.error(), "nothing") : String.join(", ", values);
    } catch (IOException | InvalidBatchException e) {
      throw new AssertionError(e);
    }
  }

  /** Adds the state of the replicas, once their logs have the given lengths. */
  private void showLogs(Trace trace, long a, long b, long c) {
    awaitLogs(a, b, c);
    long highWatermark = replica(cluster.leaderOf(TOPIC, 0)).getHighWatermark();
    trace.step("", "logs: A %d, B %d, C %d; high watermark %d", a, b, c, highWatermark);
  }

  private void awaitLogs(long a, long b, long c) {
    await()
        .until(
            () -> brokers.stream().map(id -> replica(id).getLogEndOffset()).toList(),
            List.of(a, b, c)::equals);
  }

  private ReplicaStatus replica(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .findFirst()
        .orElse(ReplicaStatus.getDefaultInstance());
  }
}
