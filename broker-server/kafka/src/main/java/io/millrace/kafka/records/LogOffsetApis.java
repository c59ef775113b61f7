package io.millrace.kafka.records;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.PartitionWrites;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Futures;
import io.millrace.broker.log.OffsetAndTimestamp;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.read.OffsetLookup;
import io.millrace.common.ErrorCode;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.kafka.protocol.KafkaRequest;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.message.DeleteRecordsRequestData;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsPartition;
import org.apache.kafka.common.message.DeleteRecordsRequestData.DeleteRecordsTopic;
import org.apache.kafka.common.message.DeleteRecordsResponseData;
import org.apache.kafka.common.message.DeleteRecordsResponseData.DeleteRecordsPartitionResult;
import org.apache.kafka.common.message.DeleteRecordsResponseData.DeleteRecordsTopicResult;
import org.apache.kafka.common.message.ListOffsetsRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.ListOffsetsResponseData;
import org.apache.kafka.common.message.ListOffsetsResponseData.ListOffsetsPartitionResponse;
import org.apache.kafka.common.message.ListOffsetsResponseData.ListOffsetsTopicResponse;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData.OffsetForLeaderPartition;
import org.apache.kafka.common.message.OffsetForLeaderEpochRequestData.OffsetForLeaderTopic;
import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData;
import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.EpochEndOffset;
import org.apache.kafka.common.message.OffsetForLeaderEpochResponseData.OffsetForLeaderTopicResult;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.DeleteRecordsRequest;
import org.apache.kafka.common.requests.ListOffsetsRequest;

/** Handles ListOffsets, OffsetForLeaderEpoch and DeleteRecords. */
public record LogOffsetApis(BrokerServices broker, Partitions partitions) {

  private static final int FIRST_VERSION_WITH_EPOCH = 4;

  public void register(ApiTable apis) {
    apis.add(ApiKeys.LIST_OFFSETS, 1, 8, this::listOffsets);
    apis.add(ApiKeys.OFFSET_FOR_LEADER_EPOCH, 2, 4, this::endOffsets);
    apis.add(ApiKeys.DELETE_RECORDS, 0, 2, this::deleteRecords);
  }

  /** Runs off the event loop, because a lookup by timestamp reads files. */
  private CompletableFuture<ListOffsetsResponseData> listOffsets(
      KafkaRequest<ListOffsetsRequestData> request) {
    return CompletableFuture.supplyAsync(
            () -> lookUp(request.caller(), request.data()), broker.readPool())
        .thenCompose(response -> response)
        .thenApply(
            response ->
                request.version() < FIRST_VERSION_WITH_EPOCH ? withoutEpochs(response) : response);
  }

  /** Kafka's encoder fails on a leader epoch that the version has no field for. */
  private static ListOffsetsResponseData withoutEpochs(ListOffsetsResponseData response) {
    response.topics().forEach(topic -> topic.partitions().forEach(each -> each.setLeaderEpoch(-1)));
    return response;
  }

  private CompletableFuture<ListOffsetsResponseData> lookUp(
      Caller caller, ListOffsetsRequestData request) {
    boolean uncommitted = request.isolationLevel() == IsolationLevel.READ_UNCOMMITTED.id();
    return Futures.inOrder(
            request.topics().stream().map(topic -> lookUp(caller, topic, uncommitted)).toList())
        .thenApply(new ListOffsetsResponseData()::setTopics);
  }

  private CompletableFuture<ListOffsetsTopicResponse> lookUp(
      Caller caller, ListOffsetsTopic topic, boolean uncommitted) {
    return Futures.inOrder(
            topic.partitions().stream()
                .map(item -> lookUp(caller, topic.name(), item, uncommitted))
                .toList())
        .thenApply(new ListOffsetsTopicResponse().setName(topic.name())::setPartitions);
  }

  private CompletableFuture<ListOffsetsPartitionResponse> lookUp(
      Caller caller, String topic, ListOffsetsPartition item, boolean uncommitted) {
    var result = new ListOffsetsPartitionResponse().setPartitionIndex(item.partitionIndex());
    var leader =
        partitions.leader(
            caller,
            Permission.TOPIC_DESCRIBE,
            topic,
            item.partitionIndex(),
            item.currentLeaderEpoch());
    if (leader.partition() == null) {
      return completedFuture(result.setErrorCode(leader.error().code()));
    }
    CompletableFuture<OffsetLookup.Result> lookup;
    boolean byTime = item.timestamp() >= 0 || item.timestamp() == ListOffsetsRequest.MAX_TIMESTAMP;
    if (item.timestamp() == ListOffsetsRequest.EARLIEST_TIMESTAMP
        || item.timestamp() == ListOffsetsRequest.EARLIEST_LOCAL_TIMESTAMP) {
      lookup = completedFuture(leader.partition().offsets().earliest());
    } else if (item.timestamp() == ListOffsetsRequest.LATEST_TIMESTAMP) {
      OffsetLookup offsets = leader.partition().offsets();
      lookup = uncommitted ? offsets.latest() : offsets.lastStable();
    } else if (item.timestamp() == ListOffsetsRequest.MAX_TIMESTAMP) {
      lookup = newest(leader.partition(), uncommitted);
    } else if (item.timestamp() >= 0) {
      lookup = leader.partition().offsets().atTimestamp(item.timestamp(), uncommitted);
    } else {
      return completedFuture(result.setErrorCode(Errors.UNSUPPORTED_VERSION.code()));
    }
    return lookup.thenApply(
        found -> {
          if (found.status() instanceof Failure error) {
            return result.setErrorCode(KafkaErrors.ofRead(error.code()).code());
          }
          if (byTime && found.timestampMillis() < 0) {
            return result.setOffset(-1).setTimestamp(found.timestampMillis());
          }
          long term =
              requireNonNull(leader.partition()).log().epochs().termOfOffset(found.offset());
          return result
              .setOffset(found.offset())
              .setLeaderEpoch(term == 0 ? -1 : (int) term)
              .setTimestamp(found.timestampMillis());
        });
  }

  /**
   * Finds the first record with the largest timestamp (KIP-734). The index knows the largest of the
   * stored records. If that record is deleted or not yet committed, a binary search finds the
   * largest time at or after which there still is a readable record.
   */
  private static CompletableFuture<OffsetLookup.Result> newest(
      Partition partition, boolean uncommitted) {
    PartitionLog log = partition.log();
    long start = partition.logStartOffset();
    long end =
        Math.min(
            partition.readableEnd(), uncommitted ? Long.MAX_VALUE : partition.lastStableOffset());
    long low = 0;
    long high = log.maxTimestamp();
    try {
      for (long probe = high; low < high; probe = high - (high - low) / 2) {
        OffsetAndTimestamp found = log.offsetForTimestamp(probe, start, end);
        if (found == null) {
          high = probe - 1;
        } else {
          low = found.timestampMillis();
        }
      }
    } catch (IOException | CorruptLogException e) {
      return completedFuture(new OffsetLookup.Result(partition.readFailed(start, e), -1, -1));
    }
    return partition.offsets().atTimestamp(low, uncommitted);
  }

  /** Consumers ask for the end of their last epoch after a failover, to detect truncation. */
  private CompletableFuture<OffsetForLeaderEpochResponseData> endOffsets(
      KafkaRequest<OffsetForLeaderEpochRequestData> request) {
    return Futures.inOrder(
            request.data().topics().stream()
                .map(topic -> endOffsetsOf(request.caller(), topic))
                .toList())
        .thenApply(
            topics -> {
              var response = new OffsetForLeaderEpochResponseData();
              HashTables.fill(response.topics(), topics);
              return response;
            });
  }

  private CompletableFuture<OffsetForLeaderTopicResult> endOffsetsOf(
      Caller caller, OffsetForLeaderTopic topic) {
    return Futures.inOrder(
            topic.partitions().stream()
                .map(item -> endOffset(caller, topic.topic(), item))
                .toList())
        .thenApply(new OffsetForLeaderTopicResult().setTopic(topic.topic())::setPartitions);
  }

  private CompletableFuture<EpochEndOffset> endOffset(
      Caller caller, String topic, OffsetForLeaderPartition item) {
    var result = new EpochEndOffset().setPartition(item.partition());
    var leader =
        partitions.leader(
            caller, Permission.TOPIC_DESCRIBE, topic, item.partition(), item.currentLeaderEpoch());
    if (leader.partition() == null) {
      return completedFuture(result.setErrorCode(leader.error().code()));
    }
    // Read the term first, so that losing leadership is an error and not an unknown epoch.
    long term = leader.partition().leaderTerm();
    // Epoch 0 never ends. Terms start at 1, so it comes from a commit that did not know the term.
    // If it ended where term 1 starts, the consumer would detect a truncation and start over.
    long asked = item.leaderEpoch() == 0 ? term : item.leaderEpoch();
    return leader
        .partition()
        .offsets()
        .endOfTerm(asked)
        .thenApply(
            end -> {
              if (end.status() instanceof Failure error) {
                return result.setErrorCode(KafkaErrors.ofRead(error.code()).code());
              }
              boolean known = item.leaderEpoch() >= 0 && item.leaderEpoch() <= term;
              return known
                  ? result.setLeaderEpoch(item.leaderEpoch()).setEndOffset(end.offset())
                  : result;
            });
  }

  private CompletableFuture<DeleteRecordsResponseData> deleteRecords(
      KafkaRequest<DeleteRecordsRequestData> request) {
    PartitionWrites<DeleteRecordsPartitionResult> writes =
        partitions.newWrites(request.data().timeoutMs());
    for (DeleteRecordsTopic topic : request.data().topics()) {
      if (!request.caller().authorize(Permission.TOPIC_DELETE, topic.name())) {
        topic.partitions().forEach(item -> writes.reject(deletion(ErrorCode.NOT_AUTHORIZED, -1)));
        continue;
      }
      request.caller().audit("delete records of topic " + topic.name());
      for (DeleteRecordsPartition item : topic.partitions()) {
        writes.start(
            partitions.topicId(topic.name()),
            item.partitionIndex(),
            (partition, done) -> delete(topic.name(), partition, item.offset(), done),
            error -> deletion(ErrorCode.of(error.getCode()), -1));
      }
    }
    return writes.results().thenApply(results -> toResponse(request.data(), results.iterator()));
  }

  private void delete(
      String topic, Partition partition, long offset, Consumer<DeleteRecordsPartitionResult> done) {
    // As in Kafka, because the oldest records can be the current values of their keys.
    if (partitions.isCompactOnly(topic)) {
      done.accept(
          new DeleteRecordsPartitionResult()
              .setErrorCode(Errors.POLICY_VIOLATION.code())
              .setLowWatermark(-1));
      return;
    }
    if (offset == DeleteRecordsRequest.HIGH_WATERMARK) {
      // The high watermark of a deposed leader could leave acknowledged records undeleted.
      partition
          .offsets()
          .latest()
          .thenAccept(
              latest -> {
                if (latest.status() instanceof Failure error) {
                  done.accept(deletion(error.code(), -1));
                } else {
                  delete(topic, partition, latest.offset(), done);
                }
              })
          .whenComplete(FatalErrorHandler::reportIfError);
      return;
    }
    if (offset < 0) {
      done.accept(deletion(ErrorCode.OFFSET_OUT_OF_RANGE, -1));
      return;
    }
    partition
        .maintenance()
        .deleteRecords(
            offset, status -> done.accept(deletion(status.code(), partition.logStartOffset())));
  }

  private static DeleteRecordsPartitionResult deletion(ErrorCode code, long logStartOffset) {
    return new DeleteRecordsPartitionResult()
        .setErrorCode(KafkaErrors.ofWrite(code).code())
        .setLowWatermark(logStartOffset);
  }

  private static DeleteRecordsResponseData toResponse(
      DeleteRecordsRequestData request, Iterator<DeleteRecordsPartitionResult> results) {
    List<DeleteRecordsTopicResult> topics = new ArrayList<>();
    for (DeleteRecordsTopic topic : request.topics()) {
      var topicResult = new DeleteRecordsTopicResult().setName(topic.name());
      HashTables.fill(
          topicResult.partitions(),
          topic.partitions().stream()
              .map(item -> results.next().setPartitionIndex(item.partitionIndex()))
              .toList());
      topics.add(topicResult);
    }
    var response = new DeleteRecordsResponseData();
    HashTables.fill(response.topics(), topics);
    return response;
  }
}
