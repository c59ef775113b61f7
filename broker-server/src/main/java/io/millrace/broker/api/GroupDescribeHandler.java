package io.millrace.broker.api;

import io.millrace.broker.group.GroupRuntime;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.GroupDescribeRequest;

/** Members of a group, and what each has. */
public final class GroupDescribeHandler implements RequestHandler {

  private final GroupRuntime groups;

  public GroupDescribeHandler(GroupRuntime groups) {
    this.groups = groups;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.GROUP_DESCRIBE;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    groups.describe(request.header(GroupDescribeRequest.parser()).getGroup(), responder::respond);
  }
}
