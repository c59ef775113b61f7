package io.millrace.client.internal.produce;

import io.millrace.client.errors.BufferFullException;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.InvalidArgumentException;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.batch.BatchWriter;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Takes a record from the application: checks it, chooses its partition, copies it into a batch.
 *
 * <p>Threads: any; the only locks are those of the record's partition, and of the topic while it is
 * not known.
 */
final class RecordAppender {

  private final ProducerConfig config;
  private final MemoryBudget budget;
  private final MetadataCache metadata;
  private final Map<String, TopicRoute> routes;
  private final Sender sender;

  RecordAppender(
      ProducerConfig config,
      MemoryBudget budget,
      MetadataCache metadata,
      Map<String, TopicRoute> routes,
      Sender sender) {
    this.config = config;
    this.budget = budget;
    this.metadata = metadata;
    this.routes = routes;
    this.sender = sender;
  }

  /** Upper bound of the memory that the record takes while it is undecided. */
  static long memoryBytes(ProducerRecord record) {
    return recordBytes(record) + ProducerConfig.RECORD_OVERHEAD_BYTES;
  }

  private static long recordBytes(ProducerRecord record) {
    return BatchWriter.singleRecordBatchBytes(record.key(), record.value(), record.headers())
        - BatchHeader.SIZE;
  }

  /**
   * Takes the record, or throws why not; then nothing is kept of it.
   *
   * @throws BufferFullException worth another try when memory has come free
   */
  void append(ProducerRecord record, CompletableFuture<RecordMetadata> future) {
    long recordBytes = check(record);
    long nowMillis = System.currentTimeMillis();
    while (true) {
      if (sender.isFinished()) {
        throw new ClientClosedException("the producer is closed", Outcome.NOT_DONE);
      }
      TopicRoute route = routes.get(record.topic());
      if (route == null) {
        route = newRoute(record.topic());
      }
      TopicRoute.Resolved resolved = route.resolved();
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
      // The topic became known or went away, or the producer was closed: look again.
      routes.computeIfPresent(record.topic(), (name, r) -> r.isRetired() ? null : r);
    }
  }

  private long check(ProducerRecord record) {
    if (record.topic() == null) {
      Checks.topicName(null);
    }
    for (int i = 0; i < record.headers().size(); i++) {
      if (record.headers().get(i) == null) {
        throw new InvalidArgumentException("header " + i + " is null; leave it out");
      }
    }
    Long timestamp = record.timestampMillis();
    if (timestamp != null) {
      long latest = System.currentTimeMillis() + BatchValidator.Limits.DAY_MILLIS;
      if (timestamp < 0 || timestamp > latest) {
        throw new InvalidArgumentException(
            "the timestamp is "
                + timestamp
                + "; give milliseconds since the epoch, 0 to "
                + latest
                + " (a day ahead), or null for now");
      }
    }
    long bytes = recordBytes(record);
    if (bytes + ProducerConfig.RECORD_OVERHEAD_BYTES > budget.limit()) {
      throw new RecordTooLargeException(
          "the record takes "
              + bytes
              + " bytes, the producer's whole memory is "
              + budget.limit()
              + "; raise bufferBytes, or send a smaller record");
    }
    return bytes;
  }

  private TopicRoute newRoute(String topic) {
    Checks.topicName(topic);
    TopicRoute route =
        routes.computeIfAbsent(
            topic,
            name -> {
              TopicRoute fresh = new TopicRoute(name, sender::isFinished, sender::register);
              // Before others find it: a flush must see what they put into it.
              sender.register(fresh);
              return fresh;
            });
    metadata.want(topic);
    return route;
  }

  /** False: look again. */
  private boolean enqueue(
      TopicRoute route,
      ProducerRecord record,
      long recordBytes,
      CompletableFuture<RecordMetadata> future) {
    long memory = recordBytes + ProducerConfig.RECORD_OVERHEAD_BYTES;
    if (!budget.tryReserve(memory)) {
      throw bufferFull();
    }
    TopicRoute.Waits waits =
        route.enqueue(new TopicRoute.Waiting(record, future, memory, Ticks.now()));
    if (waits == TopicRoute.Waits.YES) {
      return true;
    }
    budget.release(memory);
    return false;
  }

  /** Of a record that waited for its topic; the sender has the route's lock. */
  void appendWaiting(TopicRoute route, TopicRoute.Resolved resolved, TopicRoute.Waiting waiting) {
    ProducerRecord record = waiting.record();
    try {
      long waited = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - waiting.sinceNanos());
      appendResolved(
          route,
          resolved,
          record,
          recordBytes(record),
          Math.max(0, System.currentTimeMillis() - waited),
          waiting.sinceNanos(),
          waiting.future(),
          true);
      budget.release(waiting.memoryBytes());
    } catch (MillraceException e) {
      sender.outcomes().failWaiting(waiting, budget, e);
    } catch (RuntimeException | Error e) {
      // Such as a moment without memory; the records behind it must not wait for ever.
      sender
          .outcomes()
          .failWaiting(
              waiting,
              budget,
              new RequestFailedException(
                  ErrorCode.INVALID_BATCH,
                  "the record cannot be put into a batch: " + e,
                  Outcome.UNKNOWN,
                  e));
    }
  }

  /** False: the lane is gone, look again. */
  private boolean appendResolved(
      TopicRoute route,
      TopicRoute.Resolved resolved,
      ProducerRecord record,
      long recordBytes,
      long nowMillis,
      long sentNanos,
      CompletableFuture<RecordMetadata> future,
      boolean force) {
    checkSize(resolved, record, recordBytes);
    int count = resolved.queues().length;
    boolean sticky = record.partition() == null && record.key() == null;
    int partition;
    if (record.partition() != null) {
      partition = checkPartition(record, count);
    } else if (record.key() != null) {
      partition = Murmur2.partition(record.key(), count);
    } else {
      partition = route.sticky(leaders(resolved));
    }
    boolean mayCreateBatch = !sticky;
    while (true) {
      PartitionQueue queue = resolved.queues()[partition];
      switch (queue.append(
          record, recordBytes, nowMillis, sentNanos, future, mayCreateBatch, force)) {
        case DONE -> {
          return true;
        }
        case DONE_NEW_BATCH -> {
          sender.batchDue(Ticks.now() + TimeUnit.MILLISECONDS.toNanos(config.lingerMillis()));
          return true;
        }
        case DONE_CLOSED_BATCH -> {
          sender.wake();
          return true;
        }
        case NEEDS_BATCH_CLOSED_ONE -> {
          sender.wake();
          partition = route.nextSticky(partition, leaders(resolved));
          mayCreateBatch = true;
        }
        case NEEDS_BATCH -> {
          partition = route.nextSticky(partition, leaders(resolved));
          mayCreateBatch = true;
        }
        case NO_MEMORY -> throw bufferFull();
        case RETIRED -> {
          return false;
        }
      }
    }
  }

  private TopicView leaders(TopicRoute.Resolved resolved) {
    TopicView now = metadata.view().topic(resolved.view().name());
    return now == null || now.partitions() < resolved.queues().length ? resolved.view() : now;
  }

  private static int checkPartition(ProducerRecord record, int count) {
    int partition = record.partition();
    if (partition < 0 || partition >= count) {
      throw new UnknownTopicException(
          ErrorCode.UNKNOWN_PARTITION,
          record.topic(),
          "partition "
              + partition
              + " of topic '"
              + record.topic()
              + "' does not exist; it has partitions 0 to "
              + (count - 1),
          Outcome.NOT_DONE);
    }
    return partition;
  }

  private static void checkSize(
      TopicRoute.Resolved resolved, ProducerRecord record, long recordBytes) {
    long limit = resolved.maxRecordBatchBytes();
    if (limit != 0 && recordBytes + BatchHeader.SIZE > limit) {
      throw new RecordTooLargeException(
          "the record takes "
              + recordBytes
              + " bytes with its key and headers, topic '"
              + record.topic()
              + "' takes at most "
              + resolved.view().maxRecordBytes()
              + "; send a smaller record, or raise the topic's max record bytes");
    }
  }

  private BufferFullException bufferFull() {
    return new BufferFullException(
        "the producer's memory of "
            + budget.limit()
            + " bytes is used up ("
            + budget.used()
            + "); send slower, use sendBlocking, or raise bufferBytes");
  }
}
