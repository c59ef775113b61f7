package io.millrace.broker.api;

import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.protocol.message.ListOffsetsPartition;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.ListOffsetsResult;
import io.millrace.protocol.message.OffsetKind;
import java.util.concurrent.Executor;

/**
 * Serves LIST_OFFSETS. A lookup by timestamp reads files, so it runs on a reader thread. Other
 * lookups run on the event loop.
 */
public final class ListOffsetsHandler implements RequestHandler {

  private final PartitionLookup partitions;
  private final Executor readers;
  private final RequestLimits limits;

  public ListOffsetsHandler(PartitionLookup partitions, Executor readers, RequestLimits limits) {
    this.partitions = partitions;
    this.readers = readers;
    this.limits = limits;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    ListOffsetsRequest header = request.header(ListOffsetsRequest.parser());
    limits.checkPartitions(header.getPartitionsCount());
    boolean readsFiles =
        header.getPartitionsList().stream()
            .anyMatch(partition -> partition.getKind() == OffsetKind.OFFSET_TIMESTAMP);
    if (!readsFiles) {
      responder.respond(lookUp(header));
      return;
    }
    responder.execute(readers, () -> responder.respond(lookUp(header)));
  }

  private ListOffsetsResponse lookUp(ListOffsetsRequest header) {
    ListOffsetsResponse.Builder response = ListOffsetsResponse.newBuilder();
    for (ListOffsetsPartition query : header.getPartitionsList()) {
      response.addResults(lookUp(query));
    }
    return response.build();
  }

  private ListOffsetsResult lookUp(ListOffsetsPartition query) {
    Partition partition =
        PartitionMessages.find(partitions, query.getTopicId(), query.getPartition());
    ListOffsetsResult.Builder result =
        ListOffsetsResult.newBuilder().setOffset(-1).setTimestamp(-1);
    result.setTopicId(query.getTopicId()).setPartition(query.getPartition());
    if (partition == null) {
      return result
          .setError(
              PartitionMessages.notFound(partitions, query.getTopicId(), query.getPartition()))
          .build();
    }
    Partition.OffsetResult found =
        switch (query.getKind()) {
          case OFFSET_EARLIEST -> partition.earliestOffset();
          case OFFSET_LATEST -> partition.latestOffset();
          case OFFSET_TIMESTAMP -> partition.offsetForTimestamp(query.getTimestamp());
          case UNRECOGNIZED ->
              throw RequestLimits.malformed("unknown offset kind " + query.getKindValue());
        };
    if (found.error() != null) {
      result.setError(PartitionMessages.toInfo(found.error()));
    }
    return result
        .setOffset(found.offset())
        .setTimestamp(found.timestampMillis())
        .setTerm(partition.leaderTerm())
        .build();
  }
}
