package io.millrace.broker.api;

import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.append.AppendOptions;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.ProduceResult;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.RetryInfo;
import io.millrace.protocol.message.TransactionRef;
import io.netty.buffer.ByteBuf;
import io.netty.util.Timer;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.function.Consumer;

/**
 * Passes the batches of a PRODUCE request to {@link Partition#append}, and responds when all have a
 * result or the deadline passes.
 *
 * <p>For example, one request with batches for three partitions:
 *
 * <pre>
 * partition    what happens                       result in the response
 * orders-0     committed                          base offset 4711
 * orders-1     another broker leads it            NOT_LEADER: not stored; send it there
 * orders-2     no majority before the deadline    an unknown outcome: it may still commit
 * </pre>
 *
 * <p>Each batch is copied to the heap, because it must outlive the receive buffer. If the sizes do
 * not match the payload, or a producer id belongs to another user, the whole request is rejected.
 * All other errors affect a single batch.
 */
public record ProduceHandler(
    PartitionLookup partitions, DecompressionQueue decompression, Timer timer)
    implements RequestHandler {

  /** How long a throttled producer should wait before it retries. */
  static final int THROTTLE_MILLIS = 50;

  @Override
  public void handle(RequestContext request, Responder responder) {
    ProduceRequest header = request.header(ProduceRequest.parser());
    ByteBuf payload = request.payload();
    check(header, payload.readableBytes());
    checkProducerIds(header, payload, request.scope());
    PartitionWrites<ProduceResult> writes =
        new PartitionWrites<>(request.scope().writable(partitions), timer, header.getContext());
    var transaction = TransactionRef.newBuilder().setId(header.getTransactionalId()).build();
    int position = payload.readerIndex();
    for (ProduceBatch batch : header.getBatchesList()) {
      AppendOptions options = toOptions(batch, transaction);
      byte[] bytes = new byte[batch.getSize()];
      payload.getBytes(position, bytes);
      position += bytes.length;
      writes.start(
          batch.getTopicId(),
          batch.getPartition(),
          (partition, done) ->
              append(request.connection(), partition, batch, ByteBuffer.wrap(bytes), options, done),
          ProduceHandler::error);
    }
    writes.respond(responder, ProduceHandler::toResponse);
  }

  private void check(ProduceRequest header, int payloadBytes) {
    if (header.getBatchesCount() == 0) {
      throw RequestLimits.malformed("a produce request without a batch");
    }
    RequestLimits.checkPartitions(header.getBatchesCount());
    long sum = 0;
    for (ProduceBatch batch : header.getBatchesList()) {
      RequestLimits.notNegative("size of a batch", batch.getSize());
      sum += batch.getSize();
    }
    if (sum != payloadBytes) {
      throw RequestLimits.malformed(
          "the sizes of %d batches add up to %d bytes, the payload has %d",
          header.getBatchesCount(), sum, payloadBytes);
    }
  }

  private static void checkProducerIds(ProduceRequest header, ByteBuf payload, Scope scope) {
    int position = payload.readerIndex();
    for (ProduceBatch batch : header.getBatchesList()) {
      if (batch.getSize() >= BatchHeader.SIZE) { // The partition rejects a shorter batch.
        scope.requireProducerId(payload.getLong(position + BatchHeader.PRODUCER_ID_OFFSET));
      }
      position += batch.getSize();
    }
  }

  private void append(
      Connection connection,
      Partition partition,
      ProduceBatch batch,
      ByteBuffer bytes,
      AppendOptions options,
      Consumer<ProduceResult> done) {
    if (bytes.remaining() >= BatchHeader.SIZE && BatchHeader.crc(bytes, 0) != batch.getCrc()) {
      // The request repeats the CRC to tie each batch to its partition.
      String message = partition.id() + ": the request and its batch have different checksums";
      done.accept(error(Errors.info(ErrorCode.CORRUPT_BATCH, message)));
      return;
    }
    var policyBefore = partition.fsyncPolicy();
    int size = bytes.remaining();
    int records = size < BatchHeader.SIZE ? 0 : BatchHeader.recordCount(bytes, 0);
    decompression.append(
        connection,
        partition,
        bytes,
        options,
        result -> {
          if (result.status().isOk()) {
            connection.activity().wrote(partition.id().topicName(), size, records);
          }
          done.accept(toResult(partition, result, policyBefore));
        });
  }

  private static ProduceResponse toResponse(List<ProduceResult> results) {
    ProduceResponse.Builder response = ProduceResponse.newBuilder().addAllResults(results);
    if (results.stream().anyMatch(r -> r.getError().getCode() == ErrorCode.THROTTLED.number())) {
      response.setContext(ResponseContext.newBuilder().setThrottleMillis(THROTTLE_MILLIS));
    }
    return response.build();
  }

  private static ProduceResult toResult(
      Partition partition, AppendResult result, FsyncPolicy policyBefore) {
    if (!result.status().isOk()) {
      return error(result.status().toInfo());
    }
    // Report the weaker of the policies before and after the append. It may have changed between.
    FsyncPolicy fsync = policyBefore.weaker(partition.fsyncPolicyAt(result.baseOffset()));
    return ProduceResult.newBuilder()
        .setBaseOffset(result.baseOffset())
        .setTerm(result.term())
        .setDuplicate(result.duplicate())
        .setFsync(PartitionMessages.toWire(fsync))
        .setLogStartOffset(partition.logStartOffset())
        .build();
  }

  private static ProduceResult error(ErrorInfo error) {
    return ProduceResult.newBuilder().setError(error).setBaseOffset(-1).build();
  }

  private static AppendOptions toOptions(ProduceBatch batch, TransactionRef transaction) {
    RetryInfo retry = batch.getRetry();
    return new AppendOptions(
        batch.getExpectedTerm(),
        batch.getResume(),
        batch.hasRetry()
            ? new AppendOptions.Retry(retry.getAgeMillis(), retry.getCreatedMillis())
            : null,
        batch.getPartitionCount(),
        transaction);
  }
}
