package io.millrace.broker.api;

import io.millrace.broker.group.GroupRuntime;
import io.millrace.broker.group.Heartbeat;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupHeartbeatRequest;

/** Joins, keeps and ends memberships; the answer can take as long as the heartbeat may wait. */
public final class GroupHeartbeatHandler implements RequestHandler {

  private final GroupRuntime groups;

  public GroupHeartbeatHandler(GroupRuntime groups) {
    this.groups = groups;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.GROUP_HEARTBEAT;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    GroupHeartbeatRequest header = request.header(GroupHeartbeatRequest.parser());
    ErrorInfo refusal = Heartbeat.validate(header);
    if (refusal != null) {
      responder.fail(ErrorCode.of(refusal.getCode()), refusal.getText());
      return;
    }
    groups.heartbeat(Heartbeat.of(header, request.connection().remote()), responder::respond);
  }
}
