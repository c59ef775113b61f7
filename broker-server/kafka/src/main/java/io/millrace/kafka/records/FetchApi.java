package io.millrace.kafka.records;

import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.FetchHandler;
import io.millrace.broker.fetch.FetchParams;
import io.millrace.broker.fetch.FetchedData;
import io.millrace.broker.partition.read.PartitionReader;
import io.millrace.common.ErrorCode;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.kafka.protocol.ZeroCopyFetchResponse;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.message.FetchRequestData;
import org.apache.kafka.common.message.FetchRequestData.FetchPartition;
import org.apache.kafka.common.message.FetchRequestData.FetchTopic;
import org.apache.kafka.common.message.FetchResponseData;
import org.apache.kafka.common.message.FetchResponseData.FetchableTopicResponse;
import org.apache.kafka.common.message.FetchResponseData.PartitionData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.EndTransactionMarker;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;

/**
 * Handles Fetch as a native fetch without a group or credit. Session id 0 in the response declines
 * a fetch session (KIP-227).
 *
 * <p>Kafka sends aborted records, and a list that tells a {@code read_committed} consumer to drop
 * them. Millrace leaves them out, so that list is always empty.
 */
public record FetchApi(BrokerServices broker, Partitions partitions) {

  private static final FetchParams.Window UNLIMITED = new FetchParams.Window(Long.MAX_VALUE, 0);

  private static final int FIRST_VERSION_WITH_TOPIC_IDS = 13;

  public void register(ApiTable apis) {
    apis.add(ApiKeys.FETCH, 4, 18, this::fetch);
  }

  private CompletableFuture<FetchResponseData> fetch(KafkaRequest<FetchRequestData> request) {
    FetchRequestData data = request.data();
    if (data.sessionEpoch() > 0) {
      throw Errors.FETCH_SESSION_ID_NOT_FOUND.exception();
    }
    boolean uncommitted = data.isolationLevel() == IsolationLevel.READ_UNCOMMITTED.id();
    List<Partitions.Leader> leaders = new ArrayList<>();
    List<FetchParams.Target> targets = new ArrayList<>();
    for (FetchTopic topic : data.topics()) {
      for (FetchPartition item : topic.partitions()) {
        var leader = leader(request, topic, item);
        leaders.add(leader);
        int maxBytes = maxBytes(item.partitionMaxBytes());
        var from = new PartitionReader.Request(item.fetchOffset(), 0, "", 0, uncommitted, -1);
        targets.add(new FetchParams.Target(leader.partition(), from, maxBytes, UNLIMITED));
      }
    }
    if (targets.isEmpty()) {
      return CompletableFuture.completedFuture(new FetchResponseData());
    }
    int waitMillis = Math.max(0, Math.min(data.maxWaitMs(), FetchHandler.MAX_WAIT_MILLIS));
    var params =
        new FetchParams(
            targets,
            Math.max(0, data.minBytes()),
            maxBytes(data.maxBytes()),
            data.minBytes() > 0 ? waitMillis : 0,
            UNLIMITED,
            UNLIMITED);
    return read(params)
        .thenApply(
            fetched -> {
              request.connection().activity().read(params, fetched);
              return toResponse(data, leaders, fetched);
            });
  }

  private Partitions.Leader leader(KafkaRequest<?> request, FetchTopic topic, FetchPartition item) {
    Caller caller = request.caller();
    int epoch = item.currentLeaderEpoch();
    return request.version() >= FIRST_VERSION_WITH_TOPIC_IDS
        ? partitions.leader(caller, Permission.TOPIC_READ, topic.topicId(), item.partition(), epoch)
        : partitions.leader(caller, Permission.TOPIC_READ, topic.topic(), item.partition(), epoch);
  }

  private static int maxBytes(int requested) {
    return Math.max(1, Math.min(requested, FetchHandler.MAX_BYTES));
  }

  /** Delays a rejected fetch, because the client would repeat it at once. */
  private CompletableFuture<FetchedData> read(FetchParams params) {
    CompletableFuture<FetchedData> result = new CompletableFuture<>();
    broker
        .fetches()
        .fetch(
            params,
            fetched -> {
              if (fetched.status().isOk()) {
                result.complete(fetched);
              } else {
                broker
                    .timer()
                    .newTimeout(
                        timeout -> result.complete(fetched),
                        FetchHandler.THROTTLE_MILLIS,
                        TimeUnit.MILLISECONDS);
              }
            });
    return result;
  }

  private static FetchResponseData toResponse(
      FetchRequestData request, List<Partitions.Leader> leaders, FetchedData fetched) {
    var response = new ZeroCopyFetchResponse(fetched);
    int index = 0;
    for (FetchTopic topic : request.topics()) {
      var topicResponse =
          new FetchableTopicResponse().setTopic(topic.topic()).setTopicId(topic.topicId());
      response.responses().add(topicResponse);
      for (FetchPartition item : topic.partitions()) {
        PartitionData result = toResult(leaders.get(index), fetched, index);
        topicResponse.partitions().add(result.setPartitionIndex(item.partition()));
        index++;
      }
    }
    return response;
  }

  private static PartitionData toResult(Partitions.Leader leader, FetchedData fetched, int index) {
    // Some clients cannot parse null records (KAFKA-18646).
    var result = new PartitionData().setRecords(MemoryRecords.EMPTY).setHighWatermark(-1);
    if (leader.partition() == null) {
      return result.setErrorCode(leader.error().code());
    }
    result.setLastStableOffset(leader.partition().lastStableOffset());
    result.setHighWatermark(leader.partition().highWatermark());
    result.setLogStartOffset(leader.partition().logStartOffset());
    if (!fetched.status().isOk()) {
      ErrorCode code = fetched.status().code();
      return code == ErrorCode.THROTTLED
          ? result
          : result.setErrorCode(KafkaErrors.ofRead(code).code());
    }
    var read = fetched.results().get(index);
    if (!read.status().isOk()) {
      result.setErrorCode(KafkaErrors.ofRead(read.status().code()).code());
    } else if (read.slice() != null) {
      result.setRecords(new ZeroCopyFetchResponse.Batches(read.slice()));
    } else if (!read.skipped().isEmpty()) {
      result.setRecords(markerAt(read.skipped().get(0).getEnd() - 1));
    }
    return result;
  }

  /**
   * Stands in for aborted records that nothing follows. A consumer advances only over batches, so
   * it would otherwise never reach the end offset. Clients skip a marker without delivering it.
   */
  private static MemoryRecords markerAt(long offset) {
    var marker = new EndTransactionMarker(ControlRecordType.COMMIT, 0);
    return MemoryRecords.withEndTransactionMarker(
        offset,
        RecordBatch.NO_TIMESTAMP,
        RecordBatch.NO_PARTITION_LEADER_EPOCH,
        0,
        (short) 0,
        marker);
  }
}
