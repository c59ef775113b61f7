package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.common.Uuids;
import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.errors.BufferFullException;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.Compression;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Offsets;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.tools.cli.Threads;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Overloads broker processes that have a 256 MB heap and default settings. */
@Tag("faults")
class OverloadIT {

  private static final TopicPartition PARTITION = new TopicPartition("flood", 0);
  private static final int STALLED_CLIENTS = 200;
  private static final int PRODUCERS = 24;
  private static final int RECORDS_EACH = 64;
  private static final byte[] VALUE = new byte[512 * 1024];
  private static final Duration TIMEOUT = Duration.ofMinutes(4);

  @RegisterExtension static final RunningCluster CLUSTER = new RunningCluster(3);

  private final List<SocketChannel> sockets = new ArrayList<>();
  private final AtomicInteger blockedSends = new AtomicInteger();

  @AfterEach
  void closeSockets() throws IOException {
    for (SocketChannel socket : sockets) {
      socket.close();
    }
  }

  @Test
  void pushesBackOnProducersAndOnClientsThatNeverRead() throws Exception {
    try (MillraceClient client = connect()) {
      client.admin().createTopic(TopicSpec.of(PARTITION.topic(), 1, 3)).get();
      flood(); // Gives the stalled clients something to fetch.
      CLUSTER.awaitHealthy();
      stallClients(client.admin().describeTopic(PARTITION.topic()).get());

      blockedSends.set(0);
      var floods = IntStream.range(0, PRODUCERS).mapToObj(i -> Threads.start("flood", this::flood));
      for (Future<Void> flood : floods.toList()) {
        flood.get();
      }
      assertThat(blockedSends).hasPositiveValue();
      CLUSTER.awaitHealthy();

      closeSockets();
      long last = (PRODUCERS + 1) * RECORDS_EACH - 1;
      assertThat(Offsets.list(client, List.of(PARTITION), OffsetSpec.latest()))
          .containsEntry(PARTITION, last + 1);
      try (var scanner = RecordScanner.at(client, PARTITION, last)) {
        assertThat(scanner.next(TIMEOUT).value()).isEqualTo(VALUE);
      }
    }
  }

  private static MillraceClient connect() {
    return MillraceClient.connect("127.0.0.1:" + CLUSTER.basePort());
  }

  /** Sends as fast as possible. Together, the producers buffer more than the broker's heap. */
  private Void flood() throws Exception {
    var config =
        ProducerConfig.builder()
            .compression(Compression.NONE)
            .bufferBytes(16 << 20)
            .maxBlock(TIMEOUT)
            .deliveryTimeout(TIMEOUT);
    ProducerRecord<byte[], byte[]> record = ProducerRecord.of(PARTITION.topic(), null, VALUE);
    try (MillraceClient client = connect();
        var producer = client.producer(config.build())) {
      var acks = new ArrayList<CompletableFuture<RecordMetadata>>();
      for (int i = 0; i < RECORDS_EACH; i++) {
        var ack = producer.trySend(record);
        if (ack.isCompletedExceptionally()) {
          assertThat(ack)
              .failsWithin(Duration.ZERO)
              .withThrowableThat()
              .withCauseInstanceOf(BufferFullException.class);
          blockedSends.incrementAndGet();
          ack = producer.send(record);
        }
        acks.add(ack);
      }
      acks.forEach(CompletableFuture::join);
    }
    return null;
  }

  /** Sends large fetches on every connection until the leader stops reading from all of them. */
  private void stallClients(TopicDescription topic) throws IOException {
    var leader =
        new InetSocketAddress(
            "127.0.0.1", CLUSTER.basePort() + topic.partitions().get(0).leader() - 1);
    var hello = HelloRequest.newBuilder().setMinVersion(1).setMaxVersion(1).build();
    var fetch = FetchRequest.newBuilder().setMaxBytes(8 << 20).setPrefetchRecords(1_000);
    fetch.addPartitionsBuilder().setTopicId(Uuids.toBytes(topic.id()));
    byte[] frame = RawClient.frame(ApiKind.FETCH, 2, fetch.build(), new byte[0]);
    ByteBuffer requests = ByteBuffer.allocate(1_000 * frame.length);
    while (requests.hasRemaining()) {
      requests.put(frame);
    }

    var unsent = new HashMap<SocketChannel, ByteBuffer>();
    for (int i = 0; i < STALLED_CLIENTS; i++) {
      SocketChannel socket = SocketChannel.open();
      sockets.add(socket);
      socket.setOption(StandardSocketOptions.SO_RCVBUF, 4096);
      socket.setOption(StandardSocketOptions.SO_SNDBUF, 64 * 1024);
      socket.connect(leader);
      socket.write(ByteBuffer.wrap(RawClient.frame(ApiKind.HELLO, 1, hello, new byte[0])));
      socket.configureBlocking(false);
      unsent.put(socket, requests.duplicate());
    }
    await().atMost(TIMEOUT).during(Duration.ofSeconds(2)).until(() -> write(unsent) == 0);
    assertThat(unsent).as("connections that are paused rather than closed").isNotEmpty();
  }

  /** Returns the number of bytes that the sockets accepted, and forgets the closed ones. */
  private static long write(Map<SocketChannel, ByteBuffer> unsent) {
    long written = 0;
    for (SocketChannel socket : List.copyOf(unsent.keySet())) {
      ByteBuffer requests = unsent.get(socket);
      try {
        written += socket.write(requests.hasRemaining() ? requests : requests.rewind());
      } catch (IOException closedByBroker) {
        unsent.remove(socket);
      }
    }
    return written;
  }
}
