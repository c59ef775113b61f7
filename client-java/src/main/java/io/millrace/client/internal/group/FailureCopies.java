package io.millrace.client.internal.group;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Sends copies of records to retry and dead-letter topics, which it makes when they are first
 * needed: as many partitions and replicas as the topic that they belong to, records as long as
 * there with room for the headers.
 *
 * <p>A copy goes where the key's hash says, so the copies of a key keep their order.
 *
 * <p>Owns: one producer, from the first copy on. Threads: any; futures complete on the client's
 * callback thread.
 */
final class FailureCopies implements AutoCloseable {

  /** What the headers of a failure take at most, with some reserve. */
  private static final int HEADERS_BYTES = 32 << 10;

  private static final int MAX_RECORD_BYTES = 16 << 20;

  private final Admin admin;
  private final Supplier<Producer<byte[], byte[]>> producers;
  private final Map<String, CompletableFuture<Void>> topics = new ConcurrentHashMap<>();
  private Producer<byte[], byte[]> producer;
  private boolean closed;

  FailureCopies(Admin admin, Supplier<Producer<byte[], byte[]>> producers) {
    this.admin = admin;
    this.producers = producers;
  }

  /** Completes with the receipt: only then the record may count as processed where it was. */
  CompletableFuture<RecordMetadata> send(
      String target,
      String baseTopic,
      ConsumerRecord<byte[], byte[]> record,
      FailureHeaders headers) {
    return exists(target, baseTopic)
        .thenCompose(made -> send(copy(target, record, headers)))
        .handle(
            (receipt, failure) ->
                failure != null && cause(failure) instanceof RecordTooLargeException
                    ? send(copy(target, record, withoutStack(headers)))
                    : same(receipt, failure))
        .thenCompose(future -> future)
        .whenComplete(
            (receipt, failure) -> {
              if (failure != null && cause(failure) instanceof UnknownTopicException) {
                // Deleted since it was made: the next try makes it again.
                topics.remove(target);
              }
            });
  }

  private static CompletableFuture<RecordMetadata> same(RecordMetadata receipt, Throwable failure) {
    return failure == null
        ? CompletableFuture.completedFuture(receipt)
        : CompletableFuture.failedFuture(cause(failure));
  }

  private static ProducerRecord<byte[], byte[]> copy(
      String target, ConsumerRecord<byte[], byte[]> record, FailureHeaders headers) {
    ProducerRecord<byte[], byte[]> copy =
        ProducerRecord.of(target, record.key(), record.value())
            .withHeaders(headers.addTo(record.headers()));
    return record.timestampMillis() < 0 ? copy : copy.withTimestamp(record.timestampMillis());
  }

  private static FailureHeaders withoutStack(FailureHeaders h) {
    return new FailureHeaders(
        h.originTopic(),
        h.originPartition(),
        h.originOffset(),
        h.originTimestampMillis(),
        h.group(),
        h.stage(),
        h.attempts(),
        h.kind(),
        null,
        null,
        h.firstFailureMillis(),
        h.lastFailureMillis(),
        h.dueMillis());
  }

  private CompletableFuture<RecordMetadata> send(ProducerRecord<byte[], byte[]> record) {
    Producer<byte[], byte[]> sender;
    synchronized (this) {
      if (closed) {
        return CompletableFuture.failedFuture(
            new MillraceException(ErrorCode.CLIENT_CLOSED, "the consumer is closed"));
      }
      producer = producer == null ? producers.get() : producer;
      sender = producer;
    }
    return sender.send(record);
  }

  /** Nothing can be sent any more. */
  synchronized boolean isClosed() {
    return closed;
  }

  private CompletableFuture<Void> exists(String topic, String baseTopic) {
    CompletableFuture<Void> known = topics.computeIfAbsent(topic, t -> make(t, baseTopic));
    if (known.isCompletedExceptionally()) {
      topics.remove(topic, known);
    }
    return known;
  }

  private CompletableFuture<Void> make(String topic, String baseTopic) {
    return admin
        .describeTopic(topic)
        .handle(
            (there, failure) -> {
              if (failure == null) {
                return CompletableFuture.<Void>completedFuture(null);
              }
              return cause(failure) instanceof UnknownTopicException
                  ? create(topic, baseTopic)
                  : CompletableFuture.<Void>failedFuture(cause(failure));
            })
        .thenCompose(future -> future);
  }

  private CompletableFuture<Void> create(String topic, String baseTopic) {
    return admin
        .describeTopic(baseTopic)
        .thenCompose(base -> admin.createTopic(like(base, topic)))
        .handle(
            (made, failure) -> {
              Throwable cause = failure == null ? null : cause(failure);
              boolean there =
                  cause == null
                      || cause instanceof MillraceException e
                          && (e.code() == ErrorCode.TOPIC_EXISTS
                              || e.code() == ErrorCode.IN_PROGRESS);
              return there
                  ? CompletableFuture.<Void>completedFuture(null)
                  : CompletableFuture.<Void>failedFuture(cause);
            })
        .thenCompose(future -> future);
  }

  private static TopicSpec like(TopicDescription base, String topic) {
    TopicSpec.Builder spec =
        TopicSpec.builder(topic)
            .partitions(base.partitions().size())
            .replicas(base.replicas())
            .fsync(base.fsync())
            .maxRecordBytes(Math.min(MAX_RECORD_BYTES, base.maxRecordBytes() + HEADERS_BYTES));
    return base.fsync() == FsyncPolicy.INTERVAL
        ? spec.fsyncInterval(base.fsyncInterval()).build()
        : spec.build();
  }

  private static Throwable cause(Throwable failure) {
    return failure instanceof CompletionException && failure.getCause() != null
        ? failure.getCause()
        : failure;
  }

  @Override
  public void close() {
    Producer<byte[], byte[]> open;
    synchronized (this) {
      closed = true;
      open = producer;
    }
    if (open != null) {
      // Whoever waits for a copy has given up its record, which comes again.
      open.close(Duration.ZERO);
    }
  }
}
