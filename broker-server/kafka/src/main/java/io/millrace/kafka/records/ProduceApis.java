package io.millrace.kafka.records;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.auth.Authorizer;
import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.ClientActivity;
import io.millrace.broker.api.PartitionMessages;
import io.millrace.broker.api.PartitionWrites;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.common.Failure;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.append.AppendOptions;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.common.ErrorCode;
import io.millrace.kafka.config.Changes;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.CloseConnectionException;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.TransactionRef;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.kafka.common.errors.InvalidRequiredAcksException;
import org.apache.kafka.common.errors.TransactionalIdAuthorizationException;
import org.apache.kafka.common.message.ProduceRequestData;
import org.apache.kafka.common.message.ProduceRequestData.PartitionProduceData;
import org.apache.kafka.common.message.ProduceRequestData.TopicProduceData;
import org.apache.kafka.common.message.ProduceResponseData;
import org.apache.kafka.common.message.ProduceResponseData.PartitionProduceResponse;
import org.apache.kafka.common.message.ProduceResponseData.TopicProduceResponse;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.requests.ApiError;
import org.jspecify.annotations.Nullable;

/**
 * Handles Produce. Batches take the same path as native ones, so {@code acks=1} waits for a
 * majority just as {@code acks=all} does. {@link OrderedAppends} keeps them in order.
 */
public final class ProduceApis {

  /** Lets an unknown producer start at any sequence. */
  private static final AppendOptions RESUME = new AppendOptions(0, true, null, 0);

  private static final int FIRST_VERSION_WITH_ABORTABLE = 11;
  private static final int FIRST_VERSION_THAT_ADDS_PARTITIONS = 12;

  /** Identifies a batch without retaining it. The id is null without idempotence. */
  private record Target(
      String topic, int partition, @Nullable BatchId id, RecordErrors recordErrors) {}

  private final BrokerServices broker;
  private final Partitions partitions;
  private final PendingRetries retries = new PendingRetries();
  private final UnknownProducers unknownProducers = new UnknownProducers();

  public ProduceApis(BrokerServices broker, Partitions partitions) {
    this.broker = broker;
    this.partitions = partitions;
  }

  public void register(ApiTable apis) {
    // Versions below 3 are rejected, but older librdkafka compresses only if they are listed.
    apis.add(
        ApiKeys.PRODUCE,
        0,
        12,
        (KafkaRequest<ProduceRequestData> request) ->
            Futures.orError(() -> produce(request), error -> rejectAll(request.data(), error)));
  }

  private static ProduceResponseData rejectAll(ProduceRequestData request, ApiError error) {
    var results =
        request.topicData().stream()
            .flatMap(topic -> topic.partitionData().stream())
            .map(item -> newResult(item.index(), error.error(), error.message()));
    return toResponse(request, results.iterator());
  }

  private CompletableFuture<ProduceResponseData> produce(KafkaRequest<ProduceRequestData> request) {
    ProduceRequestData data = request.data();
    if (data.acks() < -1 || data.acks() > 1) {
      throw new InvalidRequiredAcksException("acks is " + data.acks() + ". Use 0, 1 or all");
    }
    var options = new AppendOptions(0, false, null, 0, transactionOf(request));
    PartitionWrites<PartitionProduceResponse> writes = partitions.newWrites(data.timeoutMs());
    RecordErrors recordErrors = new RecordErrors();
    Queue<OrderedAppends.Write> batches = new ArrayDeque<>();
    for (TopicProduceData topic : data.topicData()) {
      if (!request.caller().authorize(Permission.TOPIC_WRITE, topic.name())) {
        topic.partitionData().forEach(item -> writes.reject(denied(item, null)));
        continue;
      }
      ByteString topicId = partitions.topicId(topic.name());
      for (PartitionProduceData item : topic.partitionData()) {
        ByteBuffer batch = takeBatch(item);
        BatchId id = batch.remaining() < BatchHeader.SIZE ? null : BatchId.of(batch, 0);
        if (id != null && !request.caller().authorizeProducerId(id.producerId())) {
          String reason = Authorizer.explainProducerId(id.producerId());
          writes.reject(denied(item, reason));
          continue;
        }
        Target target = new Target(topic.name(), item.index(), id, recordErrors);
        var write =
            new BatchWrite(target, topicId, batch, options, request.connection().activity());
        batches.add(write);
        writes.add(write.response, error -> toResult(target, ErrorCode.of(error.getCode()), null));
      }
    }
    // Without acks, nobody would hear of a timeout and send the records again.
    boolean oneWay = data.acks() == 0;
    long timeoutMillis =
        oneWay ? Long.MAX_VALUE : Deadlines.millisFor(Changes.context(data.timeoutMs()));
    var appends =
        new OrderedAppends(
            request.connection(), broker.decompressionPool(), batches, timeoutMillis);
    request.admitWhen().accept(appends.start());
    boolean canAbort =
        !options.transaction().getId().isEmpty()
            && request.version() >= FIRST_VERSION_WITH_ABORTABLE;
    return (oneWay ? writes.resultsWithoutDeadline() : writes.results())
        .thenApply(
            results -> canAbort ? results.stream().map(ProduceApis::abortable).toList() : results)
        .thenApply(results -> toResponse(data, results.iterator()));
  }

  /** Lets a producer abort after a write outside its transaction, where older ones must stop. */
  private static PartitionProduceResponse abortable(PartitionProduceResponse result) {
    return result.errorCode() == Errors.INVALID_TXN_STATE.code()
        ? result.setErrorCode(Errors.TRANSACTION_ABORTABLE.code())
        : result;
  }

  /** One batch, which stays in the receive buffer until its turn. */
  private final class BatchWrite implements OrderedAppends.Write {
    final CompletableFuture<PartitionProduceResponse> response = new CompletableFuture<>();
    private final Target target;
    private final ByteString topicId;
    private final ByteBuffer received;
    private final AppendOptions options;
    private final ClientActivity activity;
    private @Nullable Partition partition;
    private ByteBuffer batch = ByteBuffer.allocate(0);

    /** Whether the last attempt has lacked only room, so that its copy is valid. */
    private boolean validated;

    BatchWrite(
        Target target,
        ByteString topicId,
        ByteBuffer received,
        AppendOptions options,
        ClientActivity activity) {
      this.activity = activity;
      this.target = target;
      this.topicId = topicId;
      this.received = received;
      this.options = options;
    }

    @Override
    public boolean isCompressed() {
      return received.remaining() >= BatchHeader.SIZE
          && (BatchHeader.attributes(received, 0) & BatchHeader.CODEC_MASK) != 0;
    }

    @Override
    public boolean isIdempotent() {
      return target.id != null;
    }

    @Override
    public CompletableFuture<AppendResult> attempt() {
      Partition found = PartitionMessages.find(broker.partitions(), topicId, target.partition);
      partition = found;
      if (found == null) {
        return rejected(PartitionMessages.notFound(broker.partitions(), topicId, target.partition));
      }
      long maxBytes = partitions.maxBatchBytes(target.topic);
      if (received.remaining() > maxBytes) {
        String message =
            "The batch has %d bytes, but max.message.bytes is %d. Send less or raise that";
        return rejected(
            new Failure(
                ErrorCode.RECORD_TOO_LARGE, message.formatted(received.remaining(), maxBytes)));
      }
      CompletableFuture<AppendResult> result = new CompletableFuture<>();
      Consumer<AppendResult> done = first -> resumeIfUnknown(found, first, result);
      if (validated) {
        found.appendTrusted(batch, options, done);
      } else {
        batch = ByteBuffer.allocate(received.remaining()).put(received.duplicate()).flip();
        found.append(batch, options, done);
      }
      // A transactional batch is throttled before it has joined its transaction, too.
      validated =
          result.isDone()
              && result.join().status().code() == ErrorCode.THROTTLED
              && options.transaction().getId().isEmpty();
      return result;
    }

    private static CompletableFuture<AppendResult> rejected(Failure error) {
      return CompletableFuture.completedFuture(AppendResult.failed(error));
    }

    /** The second append runs in the callback of the first, and so before the next batch. */
    private void resumeIfUnknown(
        Partition found, AppendResult first, CompletableFuture<AppendResult> result) {
      if (first.status().code() == ErrorCode.UNKNOWN_PRODUCER
          && unknownProducers.mayResume(
              target.topic, target.partition, requireNonNull(target.id), found.leaderTerm())) {
        found.appendTrusted(batch, RESUME, result::complete);
      } else {
        result.complete(first);
      }
    }

    @Override
    public void finish(AppendResult result) {
      if (result.status().isOk()) {
        activity.wrote(target.topic, batch.limit(), BatchHeader.recordCount(batch, 0));
      }
      if (partition == null) {
        response.complete(toResult(target, result.status().code(), null));
      } else {
        respond(target, partition, batch, result, response::complete);
      }
    }
  }

  private void respond(
      Target target,
      Partition partition,
      ByteBuffer batch,
      AppendResult result,
      Consumer<PartitionProduceResponse> done) {
    PartitionProduceResponse response =
        result.status() instanceof Failure error
            ? toResult(target, error.code(), error.message())
            : toResult(target, ErrorCode.NONE, null);
    response.setBaseOffset(result.baseOffset()).setLogStartOffset(partition.logStartOffset());
    if (result.status().code() == ErrorCode.INVALID_BATCH) {
      target.recordErrors.add(response, batch, partition.rules().limits());
    }
    if (!result.status().isOk() || appendTime(batch) == BatchHeader.NO_TIMESTAMP) {
      done.accept(response);
    } else if (result.duplicate()) {
      broker
          .readPool()
          .execute(
              () ->
                  done.accept(
                      response.setLogAppendTimeMs(
                          storedAppendTime(partition, result.baseOffset()))));
    } else {
      done.accept(response.setLogAppendTimeMs(appendTime(batch)));
    }
  }

  /** Returns the time that the leader has written into a batch, or -1 if it has written none. */
  private static long appendTime(ByteBuffer batch) {
    boolean stamped = (BatchHeader.attributes(batch, 0) & BatchHeader.LOG_APPEND_TIME_BIT) != 0;
    return stamped ? BatchHeader.maxTimestamp(batch, 0) : BatchHeader.NO_TIMESTAMP;
  }

  /** A retry must report the time of the attempt that was stored, not its own. */
  private static long storedAppendTime(Partition partition, long offset) {
    try {
      ByteBuffer stored = partition.log().readAtOffset(offset);
      return stored == null ? BatchHeader.NO_TIMESTAMP : appendTime(stored);
    } catch (IOException | CorruptLogException e) {
      partition.readFailed(offset, e);
      return BatchHeader.NO_TIMESTAMP; // A majority has the batch, so the ack stands.
    }
  }

  /** Authorizes the request's transactional id, if it has a transactional batch. */
  private static TransactionRef transactionOf(KafkaRequest<ProduceRequestData> request) {
    boolean transactional =
        request.data().topicData().stream()
            .flatMap(topic -> topic.partitionData().stream())
            .anyMatch(
                item ->
                    item.records() instanceof MemoryRecords records
                        && records.sizeInBytes() >= BatchHeader.SIZE
                        && BatchHeader.isTransactional(records.buffer(), 0));
    if (!transactional) {
      return TransactionRef.getDefaultInstance();
    }
    String id = request.data().transactionalId();
    if (id == null) {
      throw new TransactionalIdAuthorizationException(
          "A transactional batch needs a transactional id");
    }
    request.caller().require(Permission.TRANSACTION_WRITE, id);
    boolean verifyOnly = request.version() < FIRST_VERSION_THAT_ADDS_PARTITIONS;
    return TransactionRef.newBuilder().setId(id).setVerifyOnly(verifyOnly).build();
  }

  /** Removes a batch from the request, which outlives the receive buffer. */
  private static ByteBuffer takeBatch(PartitionProduceData item) {
    MemoryRecords records =
        item.records() == null ? MemoryRecords.EMPTY : (MemoryRecords) item.records();
    item.setRecords(null);
    return records.buffer().slice();
  }

  private PartitionProduceResponse toResult(
      Target target, ErrorCode code, @Nullable String message) {
    Errors error = KafkaErrors.ofWrite(code);
    if (target.id != null) {
      if (error != Errors.NONE) {
        unknownProducers.rejected(target.topic, target.partition, target.id);
      }
      error = retries.resolve(target.topic, target.partition, target.id, error);
    }
    return newResult(target.partition, error, message);
  }

  private static PartitionProduceResponse denied(
      PartitionProduceData item, @Nullable String reason) {
    return newResult(item.index(), Errors.TOPIC_AUTHORIZATION_FAILED, reason);
  }

  private static PartitionProduceResponse newResult(
      int partition, Errors error, @Nullable String message) {
    return new PartitionProduceResponse()
        .setIndex(partition)
        .setBaseOffset(-1)
        .setErrorCode(error.code())
        .setErrorMessage(message);
  }

  private static ProduceResponseData toResponse(
      ProduceRequestData request, Iterator<PartitionProduceResponse> results) {
    List<TopicProduceResponse> topics = new ArrayList<>();
    for (TopicProduceData topic : request.topicData()) {
      var topicResponse = new TopicProduceResponse().setName(topic.name());
      topics.add(topicResponse);
      for (int i = 0; i < topic.partitionData().size(); i++) {
        PartitionProduceResponse result = results.next();
        if (request.acks() == 0 && result.errorCode() != Errors.NONE.code()) {
          throw new CloseConnectionException(
              "a batch with acks=0 failed with " + Errors.forCode(result.errorCode()));
        }
        topicResponse.partitionResponses().add(result);
      }
    }
    var response = new ProduceResponseData();
    HashTables.fill(response.responses(), topics);
    return response;
  }
}
