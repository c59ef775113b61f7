package io.millrace.broker.api;

import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.partition.AppendOptions;
import io.millrace.broker.partition.AppendResult;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResult;
import io.millrace.protocol.message.RetryInfo;
import io.netty.buffer.ByteBuf;
import io.netty.util.Timer;
import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.junit.jupiter.api.condition.OS;

/**
 * Hands the batches of a request to their partitions, in order, and answers when all have a result
 * or the deadline is there.
 *
 * <p>Each batch is copied once, out of the receive buffer onto the heap: it lives there until it is
 * applied, while the receive buffer is needed for the next request. Whether a batch is good, its
 * checksum beside the partition included, is checked by the partition.
 *
 * <p>Errors: sizes that do not add up to the payload refuse the whole request before anything is
 * appended; everything else is an error of one batch.
 */
public final class ProduceHandler implements RequestHandler {

  private final PartitionLookup partitions;
  private final Timer timer;
  private final RequestLimits limits;

  /**
   * @param timer of the deadlines
   */
  public ProduceHandler(PartitionLookup partitions, Timer timer, RequestLimits limits) {
    this.partitions = partitions;
    this.timer = timer;
    this.limits = limits;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    ProduceRequest header = request.header(ProduceRequest.parser());
    ByteBuf payload = request.payload();
    check(header, payload.readableBytes());
    long waitMillis = Deadlines.millisFor(header.getContext());
    PendingProduce pending = new PendingProduce(header.getBatchesCount(), waitMillis, responder);
    pending.start(timer.newTimeout(expired -> pending.expire(), waitMillis, TimeUnit.MILLISECONDS));
    int position = payload.readerIndex();
    for (int i = 0; i < header.getBatchesCount(); i++) {
      ProduceBatch batch = header.getBatches(i);
      byte[] bytes = new byte[batch.getSize()];
      payload.getBytes(position, bytes);
      position += bytes.length;
      int index = i;
      produce(batch, ByteBuffer.wrap(bytes), result -> pending.done(index, result));
    }
  }

  private void check(ProduceRequest header, int payloadBytes) {
    if (header.getBatchesCount() == 0) {
      throw RequestLimits.malformed("a produce request without a batch");
    }
    limits.checkPartitions(header.getBatchesCount());
    RequestLimits.notNegative("deadline_millis", header.getContext().getDeadlineMillis());
    long sum = 0;
    for (ProduceBatch batch : header.getBatchesList()) {
      RequestLimits.notNegative("size of a batch", batch.getSize());
      sum += batch.getSize();
    }
    if (sum != payloadBytes) {
      throw RequestLimits.malformed(
          "the sizes of "
              + header.getBatchesCount()
              + " batches add up to "
              + sum
              + " bytes, the payload has "
              + payloadBytes);
    }
  }

  private void produce(ProduceBatch batch, ByteBuffer bytes, Consumer<ProduceResult> done) {
    Partition partition =
        PartitionMessages.find(partitions, batch.getTopicId(), batch.getPartition());
    if (partition == null) {
      done.accept(
          error(PartitionMessages.notFound(partitions, batch.getTopicId(), batch.getPartition())));
    } else if (bytes.remaining() >= BatchHeader.SIZE
        && BatchHeader.crc(bytes, 0) != batch.getCrc()) {
      // The request repeats the CRC to tie each batch to its partition.
      String message = partition.id() + ": the request and its batch have different checksums";
      done.accept(error(Errors.info(ErrorCode.CORRUPT_BATCH, message)));
    } else {
      partition.append(bytes, toOptions(batch), result -> done.accept(toResult(partition, result)));
    }
  }

  private static ProduceResult toResult(Partition partition, AppendResult result) {
    if (result.error() != null) {
      return error(PartitionMessages.toInfo(result.error()));
    }
    FsyncPolicy fsync =
        switch (partition.fsyncPolicy()) {
          case ALWAYS -> FsyncPolicy.FSYNC_ALWAYS;
          case INTERVAL -> FsyncPolicy.FSYNC_INTERVAL;
          case OS -> FsyncPolicy.FSYNC_OS;
        };
    return ProduceResult.newBuilder()
        .setBaseOffset(result.baseOffset())
        .setTerm(result.term())
        .setDuplicate(result.duplicate())
        .setFsync(fsync)
        .setLogStartOffset(partition.logStartOffset())
        .build();
  }

  private static ProduceResult error(ErrorInfo error) {
    return ProduceResult.newBuilder().setError(error).setBaseOffset(-1).build();
  }

  private static AppendOptions toOptions(ProduceBatch batch) {
    RetryInfo retry = batch.getRetry();
    return new AppendOptions(
        batch.getExpectedTerm(),
        batch.getResume(),
        batch.hasRetry()
            ? new AppendOptions.Retry(retry.getAgeMillis(), retry.getCreatedMillis())
            : null);
  }
}
