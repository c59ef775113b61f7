package io.millrace.client.internal.metadata;

import io.millrace.client.internal.network.Api;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import java.util.function.Function;

/**
 * The formats of the requests that a group's members and its administrators send to partition
 * leaders. Each call returns a new format, whose calls share no request with those of another.
 */
public final class GroupFormats {

  private GroupFormats() {}

  /** Returns the format of claims. {@code error} decides which results count as errors. */
  public static PartitionCall.Format<ClaimPartition, ?, ClaimResult> claim(
      String group, String member, Function<ClaimResult, ErrorInfo> error) {
    var request = ClaimRequest.newBuilder().setGroup(group).setMember(member).build();
    return new PartitionCall.Format<>(
        Api.CLAIM,
        (ctx, entries) -> request.toBuilder().setContext(ctx).addAllPartitions(entries).build(),
        ClaimResponse::getResultsList,
        error);
  }

  /** Returns the format of commits. The member is empty for a commit from outside the group. */
  public static PartitionCall.Format<CommitPartition, ?, CommitResult> commit(
      String group, String member) {
    var request = CommitRequest.newBuilder().setGroup(group).setMember(member).build();
    return new PartitionCall.Format<>(
        Api.COMMIT,
        (ctx, entries) -> request.toBuilder().setContext(ctx).addAllPartitions(entries).build(),
        CommitResponse::getResultsList,
        CommitResult::getError);
  }
}
