package io.millrace.queue;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.partition.AppendOptions;
import io.millrace.broker.partition.AppendResult;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.peer.PeerClient;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.DeadLetterRequest;
import io.millrace.protocol.message.DeadLetterResponse;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.queue.message.Delivery;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/**
 * Appends copies of dead records to a dead-letter topic, through its leader. The copies have the
 * same headers as those that the Java client writes for consumer groups. Thread-safe.
 */
record DeadLetterWriter(
    int brokerId,
    MetadataService metadata,
    LeaderDirectory leaders,
    PartitionLookup partitions,
    PeerClient peers) {

  private static final int BATCH_BYTES = 512 << 10;
  private static final long TIMEOUT_MILLIS = 10_000;

  /** These headers would keep a copy from being delivered after a redrive. */
  private static final Set<String> DROPPED_HEADERS =
      Set.of(
          QueueHeaders.DELIVER_AT,
          QueueHeaders.EXPIRES_AT,
          QueueHeaders.DELAY,
          QueueHeaders.TTL,
          QueueHeaders.REDRIVE_GROUP);

  /** Returns a batch with copies of the first records, and at least one. */
  static ByteBuffer encode(
      QueueInfo queue, int partition, List<Long> offsets, QueueLog log, QueueState state) {
    // The source topic may have accepted a record that fits into a frame only when compressed.
    BatchWriter batch = new BatchWriter(Compression.GZIP, BATCH_BYTES);
    for (long offset : offsets) {
      RecordView record = log.read(offset);
      List<Header> headers = headers(queue, partition, record, state.delivery(offset));
      if (!batch.tryAppend(record.timestamp(), record.key(), record.value(), headers)) {
        break;
      }
    }
    return batch.build(
        BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
  }

  private static List<Header> headers(
      QueueInfo queue, int partition, RecordView record, Delivery delivery) {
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
    List<Header> headers = new ArrayList<>(record.headers());
    headers.removeIf(header -> DROPPED_HEADERS.contains(header.key()));
    failure.forEach(
        (name, value) -> {
          headers.removeIf(header -> header.key().equals(name));
          if (!value.equals("")) {
            headers.add(new Header(name, value.toString().getBytes(StandardCharsets.UTF_8)));
          }
        });
    return headers;
  }

  /** Writes a batch. Each source partition has one target partition, which keeps keys in order. */
  CompletableFuture<Void> write(String topicName, int sourcePartition, ByteBuffer batch) {
    TopicEntry topic = metadata.state().topic(topicName);
    if (topic == null) {
      return failed(ErrorCode.UNKNOWN_TOPIC, "it does not exist; create it with `topic create`");
    }
    if (TopicSetting.isCompacted(topic.settings())) {
      return failed(ErrorCode.REJECTED, "it is compacted; change its cleanup policy");
    }
    int partition = sourcePartition % topic.settings().getPartitions();
    int leader = leaders.leader(topic.id(), partition).broker();
    if (leader == 0 || leader == brokerId) {
      return appendLocally(topic.id(), partition, batch);
    }
    var request =
        DeadLetterRequest.newBuilder()
            .setTopicId(Uuids.toBytes(topic.id()))
            .setPartition(partition)
            .build();
    return peers
        .call(
            leader,
            PeerChannel.PEER_DATA,
            ApiKind.DEAD_LETTER,
            request,
            Unpooled.wrappedBuffer(batch),
            DeadLetterResponse.parser(),
            TIMEOUT_MILLIS)
        .thenAccept(
            response -> {
              if (response.header().getContext().hasError()) {
                throw Errors.exception(response.header().getContext().getError());
              }
            });
  }

  CompletableFuture<Void> appendLocally(UUID topicId, int number, ByteBuffer batch) {
    Partition partition = partitions.find(topicId, number);
    if (partition == null) {
      return failed(ErrorCode.NOT_LEADER, "the leader of partition " + number + " is not known");
    }
    if (!BatchHeader.isIntact(batch, 0)) {
      return failed(ErrorCode.CORRUPT_BATCH, "the batch was corrupted in transit");
    }
    CompletableFuture<AppendResult> appended = new CompletableFuture<>();
    partition.appendTrusted(batch, AppendOptions.NONE, appended::complete);
    return appended.thenAccept(
        result -> {
          if (result.error() != null) {
            throw new MillraceException(result.error().code(), result.error().message());
          }
        });
  }

  private static CompletableFuture<Void> failed(ErrorCode code, String text) {
    return CompletableFuture.failedFuture(new MillraceException(code, text));
  }
}
