package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import java.util.Collection;
import java.util.List;

/** Builds the coordinator's responses. */
final class GroupResponses {

  private static final int NAMED_MEMBERS = 10;

  private GroupResponses() {}

  static Message error(ErrorCode code, String text) {
    return Errors.response(Errors.info(code, text));
  }

  static Message unknownMember(String group, String member) {
    return error(
        ErrorCode.UNKNOWN_MEMBER,
        "Member %s of group %s has expired or was removed. Rejoin".formatted(member, group));
  }

  static Message memberFenced(String group, String instance) {
    return error(
        ErrorCode.MEMBER_FENCED,
        "Another consumer has joined group " + group + " as instance " + instance);
  }

  static Message usedByOtherKind(String group, boolean kafkaJoins) {
    return error(
        ErrorCode.REJECTED,
        "Group %s has %s clients as members. Stop them, or use another group"
            .formatted(group, kafkaJoins ? "other kinds of" : "Kafka"));
  }

  static Message overLimit(String group, LimitExceededException cause) {
    return error(cause.code(), "Group " + group + ": " + cause.text());
  }

  static Message left() {
    return GroupHeartbeatResponse.getDefaultInstance();
  }

  static Message active(String group, Collection<String> members) {
    List<String> shown = members.stream().limit(NAMED_MEMBERS).toList();
    String names = String.join(", ", shown) + (members.size() > shown.size() ? ", ..." : "");
    return error(
        ErrorCode.GROUP_ACTIVE,
        "Group %s has members (%s): %s. Stop them, or force the operation"
            .formatted(group, members.size(), names));
  }
}
