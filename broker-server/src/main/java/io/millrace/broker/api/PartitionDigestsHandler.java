package io.millrace.broker.api;

import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import java.util.concurrent.Executor;

/** Somebody compares the replicas of a partition. */
public final class PartitionDigestsHandler extends ReadingHandler {

  private final ReplicaSource source;

  public PartitionDigestsHandler(
      ReplicaSource source, Executor executor, DeduplicatingErrorLog errors) {
    super(executor, errors);
    this.source = source;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.PARTITION_DIGESTS;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    PartitionDigestsRequest header = request.header(PartitionDigestsRequest.parser());
    read(
        responder,
        () -> {
          PartitionDigestsResponse digests = source.digests(header);
          if (digests == null) {
            notOpen(responder, header.getGroup());
          } else {
            responder.respond(digests);
          }
        });
  }
}
