package io.millrace.client.internal.admin;

import io.millrace.client.internal.network.Api;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupResetResponse;
import io.millrace.protocol.message.OffsetFetchResponse;

/** Kinds of requests that only administrators of groups send. */
final class GroupApis {

  static final Api<GroupListResponse> LIST =
      new Api<>(ApiKind.GROUP_LIST, GroupListResponse.parser(), GroupListResponse::getContext);
  static final Api<GroupDescribeResponse> DESCRIBE =
      new Api<>(
          ApiKind.GROUP_DESCRIBE,
          GroupDescribeResponse.parser(),
          GroupDescribeResponse::getContext);
  static final Api<GroupResetResponse> RESET =
      new Api<>(ApiKind.GROUP_RESET, GroupResetResponse.parser(), GroupResetResponse::getContext);
  static final Api<GroupDeleteResponse> DELETE =
      new Api<>(
          ApiKind.GROUP_DELETE, GroupDeleteResponse.parser(), GroupDeleteResponse::getContext);
  static final Api<GroupEraseResponse> ERASE =
      new Api<>(ApiKind.GROUP_ERASE, GroupEraseResponse.parser(), GroupEraseResponse::getContext);
  static final Api<OffsetFetchResponse> OFFSETS =
      new Api<>(
          ApiKind.OFFSET_FETCH, OffsetFetchResponse.parser(), OffsetFetchResponse::getContext);
  static final Api<CommitResponse> COMMIT =
      new Api<>(ApiKind.COMMIT, CommitResponse.parser(), CommitResponse::getContext);

  private GroupApis() {}
}
