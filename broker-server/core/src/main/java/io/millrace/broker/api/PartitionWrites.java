package io.millrace.broker.api;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.common.Futures;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.netty.util.Timeout;
import io.netty.util.Timer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The replicated writes of one request, one per partition. A write that is still uncommitted at the
 * deadline gets {@code REQUEST_TIMEOUT}, whose outcome is unknown.
 *
 * @param <R> the per-partition result
 */
public final class PartitionWrites<R> {

  private record Write<R>(CompletableFuture<R> result, Function<ErrorInfo, R> errorResult) {}

  private final PartitionLookup partitions;
  private final Timer timer;
  private final long timeoutMillis;
  private final List<Write<R>> writes = new ArrayList<>();

  public PartitionWrites(
      PartitionLookup partitions,
      Timer timer,
      io.millrace.protocol.message.RequestContext context) {
    RequestLimits.notNegative("deadline_millis", context.getDeadlineMillis());
    this.partitions = partitions;
    this.timer = timer;
    this.timeoutMillis = Deadlines.millisFor(context);
  }

  /**
   * Starts one write.
   *
   * @param operation receives the partition and a callback for its result
   * @param errorResult builds the result if the partition is missing or the write times out
   */
  public void start(
      ByteString topicId,
      int number,
      BiConsumer<Partition, Consumer<R>> operation,
      Function<ErrorInfo, R> errorResult) {
    CompletableFuture<R> result = new CompletableFuture<>();
    writes.add(new Write<>(result, errorResult));
    Partition partition = PartitionMessages.find(partitions, topicId, number);
    if (partition == null) {
      result.complete(
          errorResult.apply(PartitionMessages.notFound(partitions, topicId, number).toInfo()));
    } else {
      operation.accept(partition, result::complete);
    }
  }

  /** Adds a write that the caller starts itself. Its result is completed at the deadline. */
  public void add(CompletableFuture<R> result, Function<ErrorInfo, R> errorResult) {
    writes.add(new Write<>(result, errorResult));
  }

  /** Adds the result of a write that must not start. */
  public void reject(R result) {
    writes.add(new Write<>(CompletableFuture.completedFuture(result), error -> result));
  }

  /** Responds when every write has a result. The results are in request order. */
  void respond(Responder responder, Function<List<R>, Message> toResponse) {
    responder.respondWhenDone(results().thenApply(toResponse));
  }

  /** Starts the deadline and returns the results. Call it once, after starting all writes. */
  public CompletableFuture<List<R>> results() {
    Timeout timeout = timer.newTimeout(expired -> expire(), timeoutMillis, TimeUnit.MILLISECONDS);
    return resultsWithoutDeadline().whenComplete((results, failure) -> timeout.cancel());
  }

  /** Returns the results of a request whose sender does not wait for them. */
  public CompletableFuture<List<R>> resultsWithoutDeadline() {
    return Futures.inOrder(writes.stream().map(Write::result).toList());
  }

  private void expire() {
    ErrorInfo error =
        Errors.info(
            ErrorCode.REQUEST_TIMEOUT,
            "Not committed within " + timeoutMillis + " ms. It may still commit; retrying is safe");
    writes.forEach(write -> write.result().complete(write.errorResult().apply(error)));
  }
}
