package io.millrace.broker.api;

import io.millrace.broker.group.GroupRuntime;
import io.millrace.broker.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.GroupDeleteRequest;

/** First step of a deletion: the group has no members any more, and gets a fence. */
public final class GroupDeleteHandler implements RequestHandler {

  private final GroupRuntime groups;

  public GroupDeleteHandler(GroupRuntime groups) {
    this.groups = groups;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.GROUP_DELETE;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    GroupDeleteRequest header = request.header(GroupDeleteRequest.parser());
    String fault = GroupNames.validate(header.getGroup());
    if (fault != null) {
      responder.fail(ErrorCode.INVALID_GROUP_NAME, fault);
      return;
    }
    groups.delete(header, responder::respond);
  }
}
