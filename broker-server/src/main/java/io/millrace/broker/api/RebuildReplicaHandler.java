package io.millrace.broker.api;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.RebuildReplicaRequest;

/** An operator wants a replica of this broker filled anew. */
public final class RebuildReplicaHandler implements RequestHandler {

  private final ReplicaOperations operations;
  private final DeduplicatingErrorLog errors;

  public RebuildReplicaHandler(ReplicaOperations operations, DeduplicatingErrorLog errors) {
    this.operations = operations;
    this.errors = errors;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.REBUILD_REPLICA;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    RebuildReplicaRequest header = request.header(RebuildReplicaRequest.parser());
    FutureAnswers.answer(
        operations.rebuild(header),
        response -> response,
        responder,
        errors,
        "rebuild of a replica");
  }
}
