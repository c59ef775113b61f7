package io.millrace.inspect;

import io.millrace.client.MillraceClient;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** Explains why a consumer group is lagging. */
final class GroupDiagnosis {
  private static final int MAX_KEY_BYTES = 256;

  private final MillraceClient client;
  private final GroupDetails group;
  private final Deadline readDeadline;

  /**
   * Starts a diagnosis.
   *
   * @param readTime the total time for reading the keys of stuck records; later keys are omitted
   */
  GroupDiagnosis(MillraceClient client, GroupDetails group, Duration readTime) {
    this.client = client;
    this.group = group;
    this.readDeadline = Deadline.after(readTime.toMillis());
  }

  List<GroupMemberInfo> members() {
    return group.membership() == null ? List.of() : group.membership().getMembersList();
  }

  /** Returns an empty list unless the member is idle or reports a problem of its own. */
  static List<String> reasons(GroupMemberInfo member) {
    List<String> reasons = new ArrayList<>();
    if (member.getAssignedCount() == 0 && member.getPendingCount() == 0) {
      reasons.add("idle, no partition is available for it");
    }
    for (MemberNote note : member.getNotesList()) {
      if (note.getTopicId().isEmpty()) {
        reasons.add(withDuration(note));
      }
    }
    return reasons;
  }

  /** Explains one of the partitions of the group. May block to read a key. */
  List<String> reasons(OffsetFetchResult each) {
    List<String> reasons = new ArrayList<>();
    if (each.hasError()) {
      reasons.add(each.getError().getText());
      return reasons;
    }
    if (each.getRecordsLost() > 0) {
      reasons.add(
          each.getRecordsLost() + " records were removed by retention before they were processed");
    }
    if (each.getCommitted() && each.getLagRecords() == 0) {
      reasons.add("up to date");
      addHolds(each, reasons);
      return reasons;
    }
    List<GroupMemberInfo> members = members();
    addOwner(each, members, reasons);
    addHolds(each, reasons);
    addNotes(each, members, reasons);
    if (each.getProcessedCount() > 0) {
      long above = each.getProcessedRecords();
      reasons.add(
          "offset "
              + each.getOffset()
              + key(each)
              + " has been unprocessed for "
              + Formats.millis(each.getLagMillis())
              + ", "
              + above
              + " later records are processed");
    }
    return reasons;
  }

  private static void addHolds(OffsetFetchResult each, List<String> reasons) {
    if (!each.getBlocker().isEmpty()) {
      reasons.add(each.getBlocker());
    }
    if (each.getStaged()) {
      reasons.add(
          "an open transaction has acknowledged records, and no member can claim the partition"
              + " until it ends (see `transaction list`)");
    }
  }

  private static void addOwner(
      OffsetFetchResult each, List<GroupMemberInfo> members, List<String> reasons) {
    if (members.isEmpty()) {
      reasons.add("the group has no members");
      return;
    }
    for (GroupMemberInfo member : members) {
      boolean pending =
          member.getPendingList().stream()
              .anyMatch(
                  p ->
                      p.getTopicId().equals(each.getTopicId())
                          && p.getPartition() == each.getPartition());
      if (pending) {
        reasons.add(
            "moves to member "
                + member.getMember()
                + " when "
                + (each.getHolder().isEmpty() ? "its owner" : "member " + each.getHolder())
                + " has released it");
        return;
      }
    }
    reasons.add(
        each.getHolder().isEmpty()
            ? "not claimed by any member"
            : "owned by member " + each.getHolder());
  }

  private static void addNotes(
      OffsetFetchResult each, List<GroupMemberInfo> members, List<String> reasons) {
    for (GroupMemberInfo member : members) {
      for (MemberNote note : member.getNotesList()) {
        if (note.getTopicId().equals(each.getTopicId())
            && note.getPartition() == each.getPartition()) {
          reasons.add(location(note) + withDuration(note));
        }
      }
    }
  }

  private static String location(MemberNote note) {
    if (note.getOffset() < 0) {
      return "";
    }
    String key = note.getKey().isEmpty() ? "" : " (key " + note.getKey().toStringUtf8() + ")";
    return "offset " + note.getOffset() + key + ": ";
  }

  private static String withDuration(MemberNote note) {
    return note.getText() + ", for " + Formats.millis(note.getSinceMillis());
  }

  /** Describes the key of the first unprocessed record, or returns an empty string. */
  private String key(OffsetFetchResult each) {
    if (readDeadline.remainingMillis() == 0) {
      return "";
    }
    TopicPartition partition = new TopicPartition(each.getTopic(), each.getPartition());
    long offset = Math.max(each.getOffset(), each.getLogStartOffset());
    try (RecordScanner scanner = RecordScanner.at(client, partition, offset)) {
      var record = scanner.poll(Duration.ofMillis(readDeadline.remainingMillis()));
      byte[] key = record == null ? null : record.key();
      return key == null
          ? ""
          : " (key "
              + new String(key, 0, Math.min(key.length, MAX_KEY_BYTES), StandardCharsets.UTF_8)
              + ")";
    }
  }
}
