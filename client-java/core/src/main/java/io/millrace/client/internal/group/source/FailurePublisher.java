package io.millrace.client.internal.group.source;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Writes copies of failed records to dead-letter topics. A missing topic is created with one
 * partition and the replicas of the original topic. It always fsyncs, because the original may
 * change to that policy later. In an existing topic with more partitions, copies are partitioned by
 * key.
 *
 * <p>Thread-safe. The producer is created on first use.
 */
public final class FailurePublisher {

  /** The highest limit that a topic can have. A copy may compress less well than its original. */
  private static final int MAX_RECORD_BYTES = 16 << 20;

  private final ClientContext context;
  private final Admin admin;
  private final Function<ProducerConfig, Producer<byte[], byte[]>> producerFactory;
  private final Map<String, CompletableFuture<?>> topics = new ConcurrentHashMap<>();

  @GuardedBy("this")
  private @Nullable Producer<byte[], byte[]> producer;

  @GuardedBy("this")
  private boolean closed;

  public FailurePublisher(
      ClientContext context,
      Admin admin,
      Function<ProducerConfig, Producer<byte[], byte[]>> producerFactory) {
    this.context = context;
    this.admin = admin;
    this.producerFactory = producerFactory;
  }

  /** Sends a copy, then passes the error to the callback, or null if the copy was acknowledged. */
  void send(
      String topic, PendingRecord source, FailureHeaders headers, Consumer<Throwable> callback) {
    String originTopic = source.record().topic();
    // Starting from a completed future turns an invalid topic name into an ordinary failure.
    CompletableFuture.completedFuture(topic)
        .thenCompose(name -> topics.computeIfAbsent(name, key -> ensureExists(name, originTopic)))
        .thenCompose(exists -> send(topic, source.record(), headers))
        .whenComplete(
            (metadata, error) -> {
              if (error != null) {
                topics.remove(topic); // It may have been deleted, or never created.
              }
              context.errors().run(() -> callback.accept(Futures.unwrap(error)));
            });
  }

  private CompletableFuture<RecordMetadata> send(
      String topic, ConsumerRecord<byte[], byte[]> record, FailureHeaders headers) {
    ProducerRecord<byte[], byte[]> copy =
        ProducerRecord.of(topic, record.key(), record.value())
            .withHeaders(headers.addTo(record.storedHeaders()));
    long timestamp = record.timestampMillis();
    return producer().trySend(timestamp < 0 ? copy : copy.withTimestamp(timestamp));
  }

  private synchronized Producer<byte[], byte[]> producer() {
    if (closed) {
      throw context.closedError("consumer");
    }
    if (producer == null) {
      // The original topic may have accepted a record that fits only when it is compressed.
      // A copy does not wait for a deleted topic, because its retry creates the topic again.
      producer =
          producerFactory.apply(
              ProducerConfig.builder()
                  .maxBlock(Duration.ZERO)
                  .compression(Compression.GZIP)
                  .build());
    }
    return producer;
  }

  private CompletableFuture<TopicDescription> ensureExists(String topic, String originTopic) {
    return admin
        .describeTopic(topic)
        .exceptionallyCompose(
            error ->
                Futures.codeOf(error) == ErrorCode.UNKNOWN_TOPIC
                    ? create(topic, originTopic)
                    : CompletableFuture.failedFuture(error));
  }

  private CompletableFuture<TopicDescription> create(String topic, String originTopic) {
    return admin
        .describeTopic(originTopic)
        .thenCompose(origin -> admin.createTopic(specLike(origin, topic)))
        // Another member may be creating the same topic.
        .exceptionallyCompose(
            error ->
                switch (Futures.codeOf(error)) {
                  case TOPIC_EXISTS, IN_PROGRESS -> CompletableFuture.completedFuture(null);
                  default -> CompletableFuture.failedFuture(error);
                });
  }

  /**
   * Returns the settings of a topic that holds copies of the records of {@code origin}. It keeps
   * them all, whatever the cluster's defaults are.
   */
  private static TopicSpec specLike(TopicDescription origin, String topic) {
    return TopicSpec.builder(topic)
        .partitions(1)
        .replicas(origin.replicas())
        .maxRecordBytes(MAX_RECORD_BYTES)
        .cleanupPolicy(CleanupPolicy.DELETE)
        .retention(Duration.ZERO)
        .retentionBytes(0)
        .build();
  }

  /** Fails the copies in flight. Their records are not acknowledged. */
  void close() {
    Producer<byte[], byte[]> open;
    synchronized (this) {
      closed = true;
      open = producer;
    }
    if (open != null) {
      open.close(Duration.ZERO);
    }
  }
}
