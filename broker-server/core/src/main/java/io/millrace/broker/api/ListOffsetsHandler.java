package io.millrace.broker.api;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Futures;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.read.OffsetLookup;
import io.millrace.protocol.message.ListOffsetsPartition;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.ListOffsetsResult;
import io.millrace.protocol.message.OffsetKind;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;

/**
 * Serves LIST_OFFSETS. A lookup by timestamp reads files, so it runs on a reader thread. Other
 * lookups start on the event loop. Those that need a confirmed leader wait for their heartbeat
 * rounds in parallel, without holding a thread.
 */
public record ListOffsetsHandler(PartitionLookup partitions, Executor readers)
    implements RequestHandler {

  @Override
  public void handle(RequestContext request, Responder responder) {
    ListOffsetsRequest header = request.header(ListOffsetsRequest.parser());
    RequestLimits.checkPartitions(header.getPartitionsCount());
    boolean readsFiles =
        header.getPartitionsList().stream()
            .anyMatch(partition -> partition.getKind() == OffsetKind.OFFSET_TIMESTAMP);
    if (!readsFiles) {
      responder.respondWhenDone(lookUp(header));
      return;
    }
    responder.execute(readers, () -> responder.respondWhenDone(lookUp(header)));
  }

  private CompletableFuture<ListOffsetsResponse> lookUp(ListOffsetsRequest header) {
    return Futures.inOrder(header.getPartitionsList().stream().map(this::lookUp).toList())
        .thenApply(results -> ListOffsetsResponse.newBuilder().addAllResults(results).build());
  }

  private CompletableFuture<ListOffsetsResult> lookUp(ListOffsetsPartition query) {
    Partition partition =
        PartitionMessages.find(partitions, query.getTopicId(), query.getPartition());
    ListOffsetsResult.Builder result =
        ListOffsetsResult.newBuilder().setOffset(-1).setTimestamp(-1);
    result.setTopicId(query.getTopicId()).setPartition(query.getPartition());
    if (partition == null) {
      var error =
          PartitionMessages.notFound(partitions, query.getTopicId(), query.getPartition()).toInfo();
      return CompletableFuture.completedFuture(result.setError(error).build());
    }
    CompletableFuture<OffsetLookup.Result> lookup =
        switch (query.getKind()) {
          case OFFSET_EARLIEST -> CompletableFuture.completedFuture(partition.offsets().earliest());
          case OFFSET_LATEST -> partition.offsets().lastStable();
          case OFFSET_HIGH_WATERMARK -> partition.offsets().latest();
          case OFFSET_TIMESTAMP -> partition.offsets().atTimestamp(query.getTimestamp(), false);
          case UNRECOGNIZED ->
              throw RequestLimits.malformed("unknown offset kind " + query.getKindValue());
        };
    return lookup.thenApply(
        found -> {
          if (found.status() instanceof Failure error) {
            result.setError(error.toInfo());
          } else if (query.getKind() == OffsetKind.OFFSET_HIGH_WATERMARK) {
            for (var barrier : partition.barrierGates().barriers().list()) {
              result.putBarriers(barrier.getPartitionCount(), barrier.getOffset());
            }
          }
          return result
              .setOffset(found.offset())
              .setTimestamp(found.timestampMillis())
              .setTerm(partition.leaderTerm())
              .build();
        });
  }
}
