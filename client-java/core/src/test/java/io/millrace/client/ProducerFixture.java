package io.millrace.client;

import static io.millrace.client.Records.to;

import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.protocol.frame.ApiKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/** Provides a fake cluster, and helpers that send numbered records to topic {@code t}. */
abstract class ProducerFixture {

  FakeCluster cluster;
  MillraceClient client;

  @BeforeEach
  void start() {
    cluster = new FakeCluster(3);
    cluster.createTopic("t", 1);
    client = MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  @AfterEach
  void stop() {
    client.close(Duration.ZERO);
    cluster.close();
  }

  /** Injects a fault into each following produce request, numbered from 0. */
  void onProduce(IntFunction<Fault> faults) {
    AtomicInteger count = new AtomicInteger();
    cluster.script(
        (broker, kind, request) ->
            kind == ApiKind.PRODUCE ? faults.apply(count.getAndIncrement()) : Fault.NONE);
  }

  /** A request never times out by itself, so that only the test decides what is retried. */
  static ProducerConfig.Builder oneBatchPerRecord() {
    return ProducerConfig.builder()
        .linger(Duration.ZERO)
        .batchBytes(256)
        .requestTimeout(Duration.ofHours(1));
  }

  List<CompletableFuture<RecordMetadata>> send(
      Producer<byte[], byte[]> producer, int from, int count) {
    List<CompletableFuture<RecordMetadata>> sent = new ArrayList<>();
    for (int i = from; i < from + count; i++) {
      sent.add(producer.send(to("t", 0, String.format("%03d", i) + "x".repeat(256))));
    }
    return sent;
  }

  List<String> stored() {
    return cluster.values("t", 0).stream().map(v -> v.substring(0, 3)).toList();
  }

  static List<String> numbers(int from, int count) {
    List<String> numbers = new ArrayList<>();
    for (int i = from; i < from + count; i++) {
      numbers.add(String.format("%03d", i));
    }
    return numbers;
  }
}
