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
 * Offsets by name or time. A search by time reads files, so such a request is answered by a reader
 * thread; all others on the event loop.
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
      responder.respond(answer(header));
      return;
    }
    responder.execute(readers, () -> responder.respond(answer(header)));
  }

  private ListOffsetsResponse answer(ListOffsetsRequest header) {
    ListOffsetsResponse.Builder response = ListOffsetsResponse.newBuilder();
    for (ListOffsetsPartition wanted : header.getPartitionsList()) {
      response.addResults(answer(wanted));
    }
    return response.build();
  }

  private ListOffsetsResult answer(ListOffsetsPartition wanted) {
    Partition partition =
        PartitionMessages.find(partitions, wanted.getTopicId(), wanted.getPartition());
    ListOffsetsResult.Builder result =
        ListOffsetsResult.newBuilder().setOffset(-1).setTimestamp(-1);
    result.setTopicId(wanted.getTopicId()).setPartition(wanted.getPartition());
    if (partition == null) {
      return result
          .setError(
              PartitionMessages.notFound(partitions, wanted.getTopicId(), wanted.getPartition()))
          .build();
    }
    Partition.OffsetResult found =
        switch (wanted.getKind()) {
          case OFFSET_EARLIEST -> partition.earliestOffset();
          case OFFSET_LATEST -> partition.latestOffset();
          case OFFSET_TIMESTAMP -> partition.offsetForTimestamp(wanted.getTimestamp());
          case UNRECOGNIZED ->
              throw RequestLimits.malformed("unknown offset kind " + wanted.getKindValue());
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
