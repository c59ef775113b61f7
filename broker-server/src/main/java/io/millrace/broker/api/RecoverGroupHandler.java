package io.millrace.broker.api;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.RecoverGroupRequest;

/** An operator deals with a group that lost a majority of its voters. */
public final class RecoverGroupHandler implements RequestHandler {

  private final ReplicaOperations operations;
  private final DeduplicatingErrorLog errors;

  public RecoverGroupHandler(ReplicaOperations operations, DeduplicatingErrorLog errors) {
    this.operations = operations;
    this.errors = errors;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.RECOVER_GROUP;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    RecoverGroupRequest header = request.header(RecoverGroupRequest.parser());
    FutureAnswers.answer(
        operations.recover(header), response -> response, responder, errors, "recovery of a group");
  }
}
