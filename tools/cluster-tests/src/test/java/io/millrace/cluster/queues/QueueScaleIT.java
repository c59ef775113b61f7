package io.millrace.cluster.queues;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.BrokerMain;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serdes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs large backlogs through a broker process that has a 256 MB heap. */
@Tag("faults")
class QueueScaleIT {

  private static final Duration WAIT = Duration.ofMinutes(5);
  private static final String NAME = "jobs";

  @TempDir Path directory;

  private final AtomicReference<Throwable> sendFailure = new AtomicReference<>();
  private Process broker;
  private MillraceClient client;
  private Producer<String, String> producer;

  @BeforeEach
  void format() throws IOException {
    BrokerStorage.format(new LocalDisk(), directory.resolve("data"), "scale", 1, List.of(1));
    start();
    client.admin().createTopic(TopicSpec.of(NAME, 1, 1)).join();
  }

  private void start() throws IOException {
    Path config =
        Files.write(
            directory.resolve("broker.properties"),
            List.of("broker.id=1", "listen=127.0.0.1:0", "data.dir=" + directory.resolve("data")));
    Path output = directory.resolve("output");
    broker =
        new ProcessBuilder(
                jdkTool("java"),
                "-Xmx256m",
                "-Dcom.google.protobuf.use_unsafe_pre22_gencode=true",
                "-cp",
                System.getProperty("java.class.path"),
                BrokerMain.class.getName(),
                "--config",
                config.toString())
            .redirectOutput(output.toFile())
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    Pattern ready = Pattern.compile("READY .*listen=(\\S+)\n");
    client =
        MillraceClient.connect(
            await()
                .atMost(WAIT)
                .until(() -> ready.matcher(Files.readString(output)), Matcher::find)
                .group(1));
    producer = client.producer(Serdes.string(), Serdes.string());
  }

  @AfterEach
  void kill() throws InterruptedException {
    try {
      client.close();
    } finally {
      broker.destroyForcibly().waitFor();
    }
  }

  @Test
  void fiveMillionDelayedRecordsTakeNoHeapAndHoldNothingUp() throws Exception {
    client.admin().queues().create(QueueSpec.of(NAME, NAME)).join();
    Random random = new Random(1);
    List<Long> heap = new ArrayList<>();
    for (int million = 1; million <= 5; million++) {
      for (int i = 0; i < 1_000_000; i++) {
        sendWhenThereIsRoom(
            ProducerRecord.<String, String>of(NAME, "later")
                .withDelay(Duration.ofSeconds(3600 + random.nextInt(86_400))));
      }
      assertOnlyANewRecordIsDelivered(Duration.ZERO);
      heap.add(liveHeapBytes());
    }
    System.out.println("Live heap after each million: " + heap);
    assertThat(heap.get(4) - heap.get(0)).isLessThan(16 << 20);
    assertOnlyANewRecordIsDelivered(Duration.ofSeconds(1));

    kill();
    start();
    assertOnlyANewRecordIsDelivered(Duration.ZERO);
    // The scan of the delayed records takes many seconds, and the delivery did not wait for it.
    assertThat(counts().delayed()).isLessThan(5_000_000);
    await().atMost(WAIT).until(() -> counts().delayed() == 5_000_000);
  }

  @Test
  void aMillionRecordsBehindABlockedKeyDoNotStopOtherKeys() throws InterruptedException {
    client
        .admin()
        .queues()
        .create(QueueSpec.builder(NAME, NAME).ordered(true).blockKeyOnFailure(true).build())
        .join();
    producer.send(ProducerRecord.of(NAME, "stuck", "v0"));
    try (var consumer = consumer()) {
      consumer.poll(WAIT).get(0).reject("poison").join();
    }
    for (int i = 1; i <= 1_000_000; i++) {
      sendWhenThereIsRoom(ProducerRecord.of(NAME, "stuck", "v" + i));
    }
    assertOnlyANewRecordIsDelivered(Duration.ZERO);
    assertThat(counts().blocked()).isEqualTo(1_000_000);

    client.admin().queues().skip(NAME, 0, 0).join();
    assertThat(consumer().poll(WAIT)).extracting(QueueRecord::value).containsExactly("v1");
  }

  private void sendWhenThereIsRoom(ProducerRecord<String, String> record) {
    producer.send(record).whenComplete((ack, error) -> sendFailure.compareAndSet(null, error));
  }

  private void assertOnlyANewRecordIsDelivered(Duration delay) {
    producer.flush();
    assertThat(sendFailure).hasNullValue();
    long due = System.currentTimeMillis() + delay.toMillis();
    producer.send(ProducerRecord.of(NAME, "other", "new").withDelay(delay)).join();
    try (var consumer = consumer()) {
      var records = consumer.poll(WAIT);
      long lateMillis = System.currentTimeMillis() - due;
      System.out.println("Delivered " + lateMillis + " ms after it was due");
      assertThat(lateMillis).isNotNegative();
      assertThat(records).extracting(QueueRecord::value).containsExactly("new");
      records.get(0).ack().join();
    }
  }

  private QueueConsumer<String, String> consumer() {
    return client.queueConsumer(
        QueueConsumerConfig.builder(NAME).prefetch(100).build(), Serdes.string(), Serdes.string());
  }

  private QueueAdmin.Counts counts() {
    return client.admin().queues().describe(NAME).join().counts();
  }

  /** The histogram forces a full collection, and ends with the total size. */
  private long liveHeapBytes() throws IOException {
    Process jcmd =
        new ProcessBuilder(jdkTool("jcmd"), Long.toString(broker.pid()), "GC.class_histogram")
            .start();
    String histogram = new String(jcmd.getInputStream().readAllBytes(), UTF_8).strip();
    return Long.parseLong(histogram.substring(histogram.lastIndexOf(' ') + 1));
  }

  private static String jdkTool(String name) {
    return Path.of(System.getProperty("java.home"), "bin", name).toString();
  }
}
