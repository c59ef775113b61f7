package io.millrace.client.internal.produce;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.errors.BufferFullException;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.util.CallbackExecutor;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.TextHeaders;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchValidator;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Validates a record, chooses its partition and copies it into a batch. Thread-safe. It locks only
 * the partition's queue, or the topic's route while the topic's metadata is missing.
 */
final class RecordAppender {

  private final ProducerConfig config;
  private final MemoryBudget budget;
  private final MetadataCache metadata;
  private final CallbackExecutor callbacks;
  private final Map<String, TopicRoute> routes;
  private final Sender sender;

  RecordAppender(Sender sender, ClientContext context) {
    this.config = sender.config;
    this.budget = sender.budget;
    this.metadata = context.metadata();
    this.callbacks = context.callbacks();
    this.routes = sender.routes;
    this.sender = sender;
  }

  /**
   * Buffers a record. If this throws, the record is not retained.
   *
   * @throws BufferFullException if the caller may retry after memory has been released
   */
  void append(ProducerRecord<byte[], byte[]> record, CompletableFuture<RecordMetadata> future) {
    long recordBytes = check(record);
    long nowMillis = System.currentTimeMillis();
    while (true) {
      TopicRoute route = routes.get(record.topic());
      if (route == null) {
        route = newRoute(record.topic());
      }
      // Checked once the route is in the map. A sender that exits before that cannot retire the
      // route, although it may have resolved it, so the record's future would never complete.
      if (sender.isFinished()) {
        throw sender.closedError();
      }
      TopicRoute.Resolved resolved = route.resolved();
      if (resolved != null
          && record.partition() != null
          && record.partition() >= resolved.queues().length) {
        route.suspend(); // The topic may have grown.
        resolved = null;
      }
      boolean done =
          resolved == null
              ? enqueue(route, record, recordBytes, future)
              : appendResolved(
                  route,
                  resolved,
                  record,
                  recordBytes,
                  nowMillis,
                  PartitionQueue.NOW,
                  future,
                  false);
      if (done) {
        return;
      }
      // The topic was resolved, grown or deleted, or the producer closed, so start again.
      routes.computeIfPresent(record.topic(), (name, r) -> r.isRetired() ? null : r);
    }
  }

  private long check(ProducerRecord<byte[], byte[]> record) {

    for (int i = 0; i < record.headers().size(); i++) {
      if (record.headers().get(i) == null) {
        throw new IllegalArgumentException("header " + i + " is null");
      }
    }
    Long timestamp = record.timestampMillis();
    if (timestamp != null) {
      Checks.atLeast("timestampMillis", timestamp, BatchHeader.NO_TIMESTAMP);
    }
    long bytes = ProducerRecords.bytesOf(record);
    if (bytes + ProducerBatch.RECORD_OVERHEAD_BYTES > budget.limit()) {
      throw new RecordTooLargeException(
          "the record is %s bytes but the buffer holds only %s; increase bufferBytes"
              .formatted(bytes, budget.limit()));
    }
    return bytes;
  }

  private TopicRoute newRoute(String topic) {
    Checks.topicName(topic);
    TopicRoute route =
        routes.computeIfAbsent(
            topic,
            name -> {
              TopicRoute fresh = new TopicRoute(name, sender);
              // Register before other threads can use the route, so that their flush finds it.
              sender.register(fresh);
              return fresh;
            });
    metadata.track(topic);
    return route;
  }

  /** Buffers a record until its topic is resolved. Returns false if the route has changed. */
  private boolean enqueue(
      TopicRoute route,
      ProducerRecord<byte[], byte[]> record,
      long recordBytes,
      CompletableFuture<RecordMetadata> future) {
    long memory = recordBytes + ProducerBatch.RECORD_OVERHEAD_BYTES;
    // Buffer no more for this topic once its waiting records take as much memory as is still free.
    // The topic may never be created, and the others need the space.
    long waitingBytes = route.waitingBytes();
    if (waitingBytes > 0 && waitingBytes >= budget.limit() - budget.used()) {
      if (callbacks.onCallbackThread() && metadata.reportedUnknownNanos(route.topic) >= 0) {
        // A callback that waited here would delay the results of all other topics.
        throw new UnknownTopicException(
            route.topic,
            "topic '%s' does not exist, and %d bytes already wait for it; check the name or create the topic"
                .formatted(route.topic, waitingBytes));
      }
      throw bufferFull("check that the brokers are up and have topic '" + route.topic + "'");
    }
    if (!budget.tryReserve(memory)) {
      throw bufferFull();
    }
    if (route.enqueue(
        new TopicRoute.Waiting(ProducerRecords.copyOf(record), future, memory, Ticks.now()))) {
      return true;
    }
    budget.release(memory);
    return false;
  }

  /** Appends a record that was waiting for metadata. The sender holds the route's lock. */
  void appendWaiting(TopicRoute route, TopicRoute.Resolved resolved, TopicRoute.Waiting waiting) {
    ProducerRecord<byte[], byte[]> record = waiting.record();
    try {
      long waited = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - waiting.sinceNanos());
      appendResolved(
          route,
          resolved,
          record,
          ProducerRecords.bytesOf(record),
          Math.max(0, System.currentTimeMillis() - waited),
          waiting.sinceNanos(),
          waiting.future(),
          true);
      budget.release(waiting.memoryBytes());
    } catch (MillraceException e) {
      sender.outcomes.failWaiting(waiting, e);
    }
  }

  /** Returns false if the partition's queue has been retired. */
  private boolean appendResolved(
      TopicRoute route,
      TopicRoute.Resolved resolved,
      ProducerRecord<byte[], byte[]> record,
      long recordBytes,
      long nowMillis,
      long sentNanos,
      CompletableFuture<RecordMetadata> future,
      boolean force) {
    checkSize(resolved, record, recordBytes);
    checkKey(resolved, record);
    checkTimestamp(resolved, record, nowMillis);
    int count = resolved.queues().length;
    byte[] routingKey = routingKey(record);
    boolean sticky = record.partition() == null && routingKey == null;
    int partition;
    if (record.partition() != null) {
      partition = record.partition();
      if (partition < 0 || partition >= count) {
        throw resolved.view().partitionError(partition);
      }
    } else if (routingKey != null) {
      partition = Murmur2.partition(routingKey, count);
    } else {
      partition = route.sticky(leaders(resolved), resolved.queues());
    }
    boolean mayCreateBatch = !sticky;
    while (true) {
      if (partition >= count) {
        return false; // The sticky partition belongs to the queues that have replaced these.
      }
      PartitionQueue queue = resolved.queues()[partition];
      switch (queue.append(
          record, recordBytes, nowMillis, sentNanos, future, mayCreateBatch, force)) {
        case DONE -> {
          return true;
        }
        case DONE_NEW_BATCH -> {
          sender.batchDue(Ticks.now() + config.linger().toNanos());
          return true;
        }
        case DONE_CLOSED_BATCH -> {
          sender.wake();
          return true;
        }
        case NEEDS_BATCH_CLOSED_ONE -> {
          sender.wake();
          partition = route.nextSticky(partition, leaders(resolved), resolved.queues());
          mayCreateBatch = true;
        }
        case NEEDS_BATCH -> {
          partition = route.nextSticky(partition, leaders(resolved), resolved.queues());
          mayCreateBatch = true;
        }
        case NO_MEMORY -> throw bufferFull();
        case RETIRED -> {
          return false;
        }
      }
    }
  }

  /** Queues deduplicate within a partition, so equal message ids must go to the same one. */
  private static byte @Nullable [] routingKey(ProducerRecord<byte[], byte[]> record) {
    if (record.key() != null) {
      return record.key();
    }
    String id = TextHeaders.text(record.headers(), QueueHeaders.MESSAGE_ID);
    return id == null ? null : id.getBytes(UTF_8);
  }

  private TopicView leaders(TopicRoute.Resolved resolved) {
    TopicView now = metadata.view().topic(resolved.view().name());
    return now == null || now.partitions() != resolved.queues().length ? resolved.view() : now;
  }

  /** The leader checks this too, but can only reject the whole batch with its valid records. */
  private void checkKey(TopicRoute.Resolved resolved, ProducerRecord<byte[], byte[]> record) {
    if (record.key() == null && leaders(resolved).requiresKeys()) {
      metadata.refreshSoon(); // The topic's cleanup policy may have changed.
      throw invalidRecord(
          "the record for topic '%s' has no key, which a compacted topic requires"
              .formatted(record.topic()));
    }
  }

  /** Like {@link #checkKey}, this keeps one record from failing the others in its batch. */
  private void checkTimestamp(
      TopicRoute.Resolved resolved, ProducerRecord<byte[], byte[]> record, long nowMillis) {
    Long timestamp = record.timestampMillis();
    if (timestamp == null) {
      return;
    }
    // This machine's clock is not the leader's, so a limit below the default is left to the leader.
    long maxAhead =
        Math.max(BatchValidator.Limits.DAY_MILLIS, leaders(resolved).maxTimestampAheadMillis());
    if (timestamp > nowMillis + maxAhead) {
      metadata.refreshSoon(); // The limit may have been raised.
      throw invalidRecord(
          ("timestamp %s is more than %s ms ahead; check that it is in milliseconds, or raise"
                  + " max-timestamp-ahead of topic '%s'")
              .formatted(timestamp, maxAhead, record.topic()));
    }
  }

  private void checkSize(
      TopicRoute.Resolved resolved, ProducerRecord<byte[], byte[]> record, long recordBytes) {
    if (BatchValidator.hasTooManyHeaders(record.headers())) {
      throw new RecordTooLargeException(BatchValidator.tooManyHeaders(record.headers().size()));
    }
    // Leave the size of a dead letter or a redriven record to the leader. Its original was
    // accepted, perhaps only because it was compressed.
    if (isTooLarge(recordBytes, resolved.view())
        && isTooLarge(recordBytes, leaders(resolved))
        && !BatchValidator.isCopy(record.headers())) {
      metadata.refreshSoon(); // The limit may have been raised.
      throw new RecordTooLargeException(
          "the record is %s bytes but topic '%s' accepts at most %s; send a smaller record"
              .formatted(recordBytes, record.topic(), leaders(resolved).maxRecordBytes()));
    }
  }

  private static boolean isTooLarge(long recordBytes, TopicView topic) {
    long limit = topic.maxRecordBytes();
    return limit != 0 && recordBytes + BatchHeader.SIZE > limit + BatchValidator.OVERHEAD_BYTES;
  }

  /** Returns the error with which the broker would reject the record. */
  private static MillraceException invalidRecord(String text) {
    return BrokerErrorException.toPublic(ErrorCode.INVALID_BATCH, text, Outcome.NOT_DONE, null);
  }

  private BufferFullException bufferFull() {
    return bufferFull(
        budget.waitsForCallbacks()
            ? "the callbacks of earlier sends are too slow"
            : "send more slowly, or increase maxBlock or bufferBytes");
  }

  private BufferFullException bufferFull(String advice) {
    return new BufferFullException(
        "the buffer is full (%s of %s bytes); %s".formatted(budget.used(), budget.limit(), advice));
  }
}
