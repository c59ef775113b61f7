package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.GroupResetResponse;
import io.millrace.protocol.message.ResponseContext;
import java.util.Collection;

/** Builds the coordinator's responses. */
final class GroupResponses {

  private static final int NAMED_MEMBERS = 10;

  private GroupResponses() {}

  static Message error(ErrorCode code, String text) {
    return BareResponse.newBuilder()
        .setContext(ResponseContext.newBuilder().setError(Errors.info(code, text)))
        .build();
  }

  static Message unknownMember(String group, String member) {
    return error(
        ErrorCode.UNKNOWN_MEMBER,
        "group "
            + group
            + " has no member "
            + member
            + ": its session has expired, or it was removed; join again");
  }

  static Message memberFenced(String group, String instance) {
    return error(
        ErrorCode.MEMBER_FENCED,
        "another consumer has joined group " + group + " as instance " + instance);
  }

  static Message left() {
    return GroupHeartbeatResponse.getDefaultInstance();
  }

  static Message assignment(
      ConsumerGroupEntry entry,
      Assignment assignment,
      long revision,
      int heartbeatMillis,
      int sessionMillis) {
    return GroupHeartbeatResponse.newBuilder()
        .setEpoch(entry.epoch())
        .setRevision(revision)
        .addAllAssigned(assignment.assigned())
        .addAllPending(assignment.pending())
        .setHeartbeatMillis(heartbeatMillis)
        .setSessionTimeoutMillis(sessionMillis)
        .build();
  }

  static Message active(String group, Collection<String> members) {
    StringBuilder names = new StringBuilder();
    members.stream()
        .limit(NAMED_MEMBERS)
        .forEach(name -> names.append(names.length() == 0 ? "" : ", ").append(name));
    int more = members.size() - NAMED_MEMBERS;
    return error(
        ErrorCode.GROUP_ACTIVE,
        "group "
            + group
            + " has "
            + members.size()
            + " members: "
            + names
            + (more > 0 ? " and " + more + " more" : "")
            + "; stop them, or force it");
  }

  static Message reset(long fenceEpoch, Collection<String> removed) {
    return GroupResetResponse.newBuilder().setFenceEpoch(fenceEpoch).addAllRemoved(removed).build();
  }

  static Message deleted(long fenceEpoch, Collection<String> removed) {
    return GroupDeleteResponse.newBuilder()
        .setFenceEpoch(fenceEpoch)
        .addAllRemoved(removed)
        .build();
  }
}
