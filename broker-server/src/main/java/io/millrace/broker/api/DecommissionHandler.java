package io.millrace.broker.api;

import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.DecommissionRequest;
import io.millrace.protocol.message.DecommissionResponse;
import io.millrace.protocol.message.ResponseContext;

/** Says that a broker shall lose what it has, shall keep it after all, or is gone for good. */
public final class DecommissionHandler implements RequestHandler {

  private final MetadataService metadata;
  private final DeduplicatingErrorLog errors;

  public DecommissionHandler(MetadataService metadata, DeduplicatingErrorLog errors) {
    this.metadata = metadata;
    this.errors = errors;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.DECOMMISSION;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    DecommissionRequest header = request.header(DecommissionRequest.parser());
    MetadataCommand command =
        switch (header.getAction()) {
          case DECOMMISSION_BEGIN -> MetadataCommands.setDraining(header.getBroker(), true);
          case DECOMMISSION_CANCEL -> MetadataCommands.setDraining(header.getBroker(), false);
          case DECOMMISSION_FORGET -> MetadataCommands.forgetBroker(header.getBroker());
          case UNRECOGNIZED ->
              throw new RequestRejectedException(
                  ErrorCode.MALFORMED_REQUEST,
                  "action " + header.getActionValue() + " is not known: upgrade the broker");
        };
    FutureAnswers.answer(
        metadata.submit(command, Deadlines.millisFor(header.getContext())),
        result -> {
          ResponseContext.Builder context =
              ResponseContext.newBuilder().setMetadataIndex(result.getIndex());
          if (!MetadataResults.isDone(result)) {
            context.setError(MetadataResults.errorInfo(result));
          }
          return DecommissionResponse.newBuilder().setContext(context).build();
        },
        responder,
        errors,
        "decommission of broker " + header.getBroker());
  }
}
