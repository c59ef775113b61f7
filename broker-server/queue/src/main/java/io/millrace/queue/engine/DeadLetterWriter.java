package io.millrace.queue.engine;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.append.AppendOptions;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchPermit;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.DeadLetterRequest;
import io.millrace.protocol.message.DeadLetterResponse;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.queue.message.Delivery;
import io.millrace.queue.state.QueueState;
import io.millrace.queue.state.Queues;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Appends copies of dead records to a dead-letter topic, through its leader. The copies have the
 * same headers as those that the Java client writes for consumer groups. Thread-safe.
 */
public record DeadLetterWriter(
    MetadataService metadata, PartitionLookup partitions, LeaderCaller leaders) {

  private static final int BATCH_BYTES = 512 << 10;

  /** The headers of an earlier failure, and times that would prevent a delivery after a redrive. */
  private static final Set<String> DROPPED_HEADERS =
      Stream.concat(
              FailureHeaderNames.ALL.stream(),
              Stream.of(
                  QueueHeaders.DELIVER_AT,
                  QueueHeaders.EXPIRES_AT,
                  QueueHeaders.DELAY,
                  QueueHeaders.TTL))
          .collect(Collectors.toUnmodifiableSet());

  /** Returns the record size limit of a queue's dead-letter topic, or 0 if that is missing. */
  int maxRecordBytes(QueueInfo queue) {
    TopicEntry topic = metadata.state().topic(Queues.deadLetterTopic(queue));
    return topic == null ? 0 : topic.settings().getMaxRecordBytes();
  }

  /**
   * Writes copies of the first records, and at least one. Call it on the queue's thread.
   *
   * @return the offsets of the records whose copies are acknowledged
   * @throws InvalidBatchException if the copy of the first record is too large for the topic
   */
  CompletableFuture<List<Long>> copy(
      QueueInfo queue, Partition source, List<Long> offsets, QueueLog log, QueueState state)
      throws InvalidBatchException {
    TopicEntry topic = metadata.state().topic(Queues.deadLetterTopic(queue));
    if (topic == null) {
      return failed(ErrorCode.UNKNOWN_TOPIC, "it does not exist; create it with `topic create`");
    }
    if (TopicSetting.isCompacted(topic.settings())) {
      return failed(ErrorCode.REJECTED, "it is compacted; change its cleanup policy");
    }
    // Reserving the uncompressed size first avoids building a copy that cannot be kept.
    int bytes = log.read(offsets.get(0)).content().remaining();
    ByteBudget budget = source.appendBudget();
    if (!budget.tryAcquire(bytes)) {
      return failed(
          ErrorCode.THROTTLED,
          "%s of %s bytes of this broker are waiting to be appended; will retry"
              .formatted(budget.used(), budget.limit()));
    }
    int partition = source.id().partition();
    ByteBuffer batch;
    BatchPermit permit = BatchPermit.acquire(bytes);
    try (permit) {
      batch = encode(queue, partition, offsets, log, state, topic.settings().getMaxRecordBytes());
    } finally {
      budget.release(bytes);
    }
    List<Long> copied = offsets.subList(0, BatchHeader.recordCount(batch, 0));
    return write(topic, partition, batch, budget).thenApply(done -> copied);
  }

  private static ByteBuffer encode(
      QueueInfo queue,
      int partition,
      List<Long> offsets,
      QueueLog log,
      QueueState state,
      int maxRecordBytes)
      throws InvalidBatchException {
    // A record may fit only with its own codec: gzip misses repetitions that zstd finds.
    Compression codec = log.read(offsets.get(0)).compression();
    int batchBytes = Math.min(BATCH_BYTES, maxRecordBytes);
    var writer = new BatchWriter(codec == Compression.NONE ? Compression.GZIP : codec, batchBytes);
    for (long offset : offsets) {
      RecordCursor record = log.read(offset);
      List<Header> failure =
          headers(queue, partition, record, requireNonNull(state.delivery(offset)));
      if (!writer.tryAppendCopy(record, DROPPED_HEADERS, failure)
          || writer.estimatedBytes() >= batchBytes) {
        break;
      }
    }
    ByteBuffer batch =
        writer.build(
            BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
    int maxBytes = maxRecordBytes + BatchValidator.OVERHEAD_BYTES;
    BatchValidator.checkSize(batch, writer.estimatedBytes() - BatchHeader.SIZE, maxBytes, true);
    return batch;
  }

  private static List<Header> headers(
      QueueInfo queue, int partition, RecordCursor record, Delivery delivery) {
    Map<String, Object> failure = new LinkedHashMap<>();
    failure.put(FailureHeaderNames.ORIGIN_TOPIC, queue.getTopic());
    failure.put(FailureHeaderNames.ORIGIN_PARTITION, partition);
    failure.put(FailureHeaderNames.ORIGIN_OFFSET, record.offset());
    failure.put(FailureHeaderNames.ORIGIN_TIMESTAMP, record.timestamp());
    failure.put(FailureHeaderNames.GROUP, queue.getName());
    failure.put(FailureHeaderNames.ATTEMPTS, delivery.getAttempts());
    failure.put(FailureHeaderNames.KIND, delivery.getPermanent() ? "PERMANENT" : "UNKNOWN");
    failure.put(FailureHeaderNames.REASON, delivery.getReason());
    failure.put(FailureHeaderNames.STACK, delivery.getStack());
    failure.put(FailureHeaderNames.FIRST_AT, delivery.getFirstFailureMillis());
    failure.put(FailureHeaderNames.LAST_AT, delivery.getLastFailureMillis());
    List<Header> headers = new ArrayList<>();
    failure.forEach(
        (name, value) -> {
          if (!value.equals("")) {
            headers.add(new Header(name, value.toString().getBytes(StandardCharsets.UTF_8)));
          }
        });
    return headers;
  }

  /** Writes a batch. Each source partition has one target partition, which keeps keys in order. */
  private CompletableFuture<?> write(
      TopicEntry topic, int sourcePartition, ByteBuffer batch, ByteBudget budget) {
    int partition = sourcePartition % topic.settings().getPartitions();
    var header =
        DeadLetterRequest.newBuilder()
            .setTopicId(Uuids.toBytes(topic.id()))
            .setPartition(partition)
            .build();
    // The copy stays on this heap until the call ends. A local partition takes over the charge.
    var charged = new AtomicInteger(batch.remaining());
    budget.charge(charged.get());
    Runnable release = () -> budget.release(charged.getAndSet(0));
    var request =
        new LeaderCaller.Request<>(
            ApiKind.DEAD_LETTER,
            header,
            batch,
            () -> {
              release.run();
              return appendLocally(topic.id(), partition, batch);
            });
    return leaders
        .call(
            new PartitionKey(topic.id(), partition),
            request,
            LeaderCaller.Policy.noRetry(/* timeoutMillis= */ 0))
        .whenComplete((response, failure) -> release.run());
  }

  public CompletableFuture<DeadLetterResponse> appendLocally(
      UUID topicId, int number, ByteBuffer batch) {
    Partition partition = partitions.find(topicId, number);
    if (partition == null) {
      return failed(ErrorCode.NOT_LEADER, "the leader of partition " + number + " is not known");
    }
    if (!BatchHeader.isIntact(batch, 0)) {
      return failed(ErrorCode.CORRUPT_BATCH, "the batch was corrupted in transit");
    }
    CompletableFuture<AppendResult> appended = new CompletableFuture<>();
    partition.appendTrusted(batch, AppendOptions.NONE, appended::complete);
    return appended.thenApply(
        result -> {
          result.status().throwIfFailed();
          return DeadLetterResponse.getDefaultInstance();
        });
  }

  private static <T> CompletableFuture<T> failed(ErrorCode code, String text) {
    return CompletableFuture.failedFuture(new MillraceException(code, text));
  }
}
