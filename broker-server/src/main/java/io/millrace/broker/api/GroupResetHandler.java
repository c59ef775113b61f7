package io.millrace.broker.api;

import io.millrace.broker.group.GroupRuntime;
import io.millrace.broker.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.GroupResetRequest;

/** First step of a reset: nobody holds anything, and the new offsets get a fence. */
public final class GroupResetHandler implements RequestHandler {

  private final GroupRuntime groups;

  public GroupResetHandler(GroupRuntime groups) {
    this.groups = groups;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.GROUP_RESET;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    GroupResetRequest header = request.header(GroupResetRequest.parser());
    String fault = GroupNames.validate(header.getGroup());
    if (fault != null) {
      responder.fail(ErrorCode.INVALID_GROUP_NAME, fault);
      return;
    }
    groups.reset(header, responder::respond);
  }
}
