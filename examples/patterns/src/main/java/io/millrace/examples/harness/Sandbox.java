package io.millrace.examples.harness;

import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.EmbeddedCluster;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.IntStream;

/**
 * The cluster and the client of an example, both started on first use. Names are unique, so an
 * example can run repeatedly on the same cluster. This class is thread-safe.
 */
public final class Sandbox implements AutoCloseable {

  private static final Duration AWAIT_TIMEOUT = Duration.ofMinutes(2);

  /** Null if the cluster is embedded. */
  private final String externalBootstrap;

  private final String prefix = "example-" + UUID.randomUUID().toString().substring(0, 8) + "-";
  private final AtomicInteger names = new AtomicInteger();
  private EmbeddedCluster cluster;
  private MillraceClient client;
  private boolean closed;

  private Sandbox(String externalBootstrap) {
    this.externalBootstrap = externalBootstrap;
  }

  /** Returns a sandbox with three brokers in this JVM, which also serve Kafka clients. */
  public static Sandbox embedded() {
    return new Sandbox(null);
  }

  /** Returns a sandbox on a running cluster, given as {@code host:port,...}. */
  public static Sandbox external(String bootstrapServers) {
    return new Sandbox(bootstrapServers);
  }

  /**
   * Returns the embedded cluster, for fault injection.
   *
   * @throws IllegalStateException if the cluster is external
   */
  public synchronized EmbeddedCluster cluster() {
    if (externalBootstrap != null) {
      throw new IllegalStateException("this example needs its own cluster; omit --bootstrap");
    }
    if (cluster == null) {
      say("Starting three embedded brokers");
      try {
        // A lesson isolates a leader and expects a new one. The longer timeout suits a busy
        // machine.
        cluster =
            EmbeddedCluster.builder()
                .kafka()
                .stableLeaders(false)
                .setting("raft.election.timeout.millis", 3000)
                .start();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
    return cluster;
  }

  public String bootstrapServers() {
    return externalBootstrap != null ? externalBootstrap : cluster().bootstrapServers();
  }

  /** Returns a shared client, which the sandbox closes. */
  public synchronized MillraceClient client() {
    if (client == null) {
      client = MillraceClient.connect(bootstrapServers()).awaitConnected(Duration.ofSeconds(15));
    }
    return client;
  }

  /** Returns a new name for a topic, consumer group or queue. */
  public String uniqueName(String label) {
    return prefix + label + "-" + names.incrementAndGet();
  }

  /** Creates a topic and returns its unique name. */
  public String createTopic(String label, int partitions) {
    TopicSpec spec = TopicSpec.builder(uniqueName(label)).partitions(partitions).build();
    client().admin().createTopic(spec).join();
    return spec.name();
  }

  /** Sends the records numbered 0 to {@code count - 1} in order, and waits for every ack. */
  public void produce(int count, IntFunction<ProducerRecord<String, String>> records) {
    try (Producer<String, String> producer = client().producer(string(), string())) {
      var acks = IntStream.range(0, count).mapToObj(records).map(producer::send).toList();
      acks.forEach(CompletableFuture::join);
    }
  }

  /** Reads a topic from its start to its current end. */
  public List<ConsumerRecord<String, String>> readAll(String topic) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    try (Reader<String, String> reader = client().reader(string(), string())) {
      reader.assignAll(topic);
      for (var end : reader.endOffsets().entrySet()) {
        while (reader.position(end.getKey()) < end.getValue()) {
          records.addAll(reader.poll(Duration.ofSeconds(1)));
        }
      }
    }
    return records;
  }

  /** Prints a line of narration to standard error. */
  public void say(String format, Object... arguments) {
    System.err.println(String.format(Locale.ROOT, format, arguments));
  }

  /**
   * Polls until the condition holds.
   *
   * @throws TimeoutException after two minutes
   */
  public void await(String description, Callable<Boolean> condition) throws Exception {
    long deadline = System.nanoTime() + AWAIT_TIMEOUT.toNanos();
    while (!condition.call()) {
      if (System.nanoTime() - deadline > 0) {
        throw new TimeoutException("timed out waiting for " + description);
      }
      Thread.sleep(10);
    }
  }

  /** Deletes the embedded cluster, or this sandbox's queues and topics on an external one. */
  @Override
  public synchronized void close() throws IOException {
    if (closed) {
      return;
    }
    closed = true;
    try (EmbeddedCluster embedded = cluster) {
      if (client != null) {
        if (embedded == null) {
          deleteQueuesAndTopics(client.admin());
        }
        client.close(Duration.ZERO);
      }
    }
  }

  private void deleteQueuesAndTopics(Admin admin) {
    admin.queues().list().join().stream()
        .map(QueueSpec::name)
        .filter(queue -> queue.startsWith(prefix))
        .forEach(queue -> admin.queues().delete(queue).join());
    admin.listTopics().join().stream()
        .filter(topic -> topic.startsWith(prefix))
        .forEach(topic -> admin.deleteTopic(topic).join());
  }
}
