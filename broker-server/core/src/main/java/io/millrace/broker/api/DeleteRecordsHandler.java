package io.millrace.broker.api;

import io.millrace.broker.partition.PartitionLookup;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.DeleteRecordsResult;
import io.netty.util.Timer;

/** Handles DELETE_RECORDS, which advances the log start offset of partitions. Idempotent. */
public record DeleteRecordsHandler(PartitionLookup partitions, Timer timer)
    implements RequestHandler {

  @Override
  public void handle(RequestContext request, Responder responder) {
    DeleteRecordsRequest header = request.header(DeleteRecordsRequest.parser());
    RequestLimits.checkPartitions(header.getPartitionsCount());
    var writes = new PartitionWrites<DeleteRecordsResult>(partitions, timer, header.getContext());
    for (DeleteRecordsPartition item : header.getPartitionsList()) {
      writes.start(
          item.getTopicId(),
          item.getPartition(),
          (partition, done) -> PartitionMessages.deleteRecords(partition, item, done),
          error ->
              DeleteRecordsResult.newBuilder()
                  .setTopicId(item.getTopicId())
                  .setPartition(item.getPartition())
                  .setError(error)
                  .build());
    }
    writes.respond(
        responder, results -> DeleteRecordsResponse.newBuilder().addAllResults(results).build());
  }
}
