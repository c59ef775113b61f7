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
import org.jspecify.annotations.Nullable;

/** Explains why a consumer group is lagging. */
final class GroupDiagnosis {
  private static final int MAX_KEY_BYTES = 256;

  private final MillraceClient client;
  private final GroupDetails group;
  private final Deadline readDeadline;
  private final LagTrends trends;

  /**
   * Starts a diagnosis.
   *
   * @param readTime the total time for reading the keys of stuck records; later keys are omitted
   */
  GroupDiagnosis(MillraceClient client, GroupDetails group, Duration readTime, LagTrends trends) {
    this.trends = trends;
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
    // Programs such as a schema registry use a group only to elect a leader.
    boolean subscribes = member.getTopicsCount() + member.getPatternsCount() > 0;
    if (subscribes && member.getAssignedCount() == 0 && member.getPendingCount() == 0) {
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
    if (hasLag(each) && each.getLagRecords() == 0) {
      reasons.add("up to date");
      addHolds(each, reasons);
      return reasons;
    }
    List<GroupMemberInfo> members = members();
    if (hasLag(each) && !each.getHolder().isEmpty() && !members.isEmpty()) {
      reasons.add(
          trend(group.group() + " " + each.getTopic() + "/" + each.getPartition(), List.of(each)));
    }
    addOwner(each, members, reasons);
    if (each.getStartsAtBeginning()) {
      reasons.add("it has no offset here yet, so all records count");
    }
    addHolds(each, reasons);
    addNotes(each, members, reasons);
    if (each.getProcessedCount() > 0) {
      String age = Formats.millis(each.getLagMillis());
      reasons.add(
          "offset %s%s has been unprocessed for %s, %s later records are processed"
              .formatted(each.getOffset(), key(each), age, each.getProcessedRecords()));
    }
    return reasons;
  }

  /** Returns whether the group has an offset in the partition, or is expected to read it. */
  static boolean hasLag(OffsetFetchResult each) {
    return each.getCommitted() || each.getStartsAtBeginning();
  }

  /** Explains the lag of all partitions together, or returns null if none has one. */
  @Nullable String trend() {
    var partitions = group.partitions().stream().filter(GroupDiagnosis::hasLag).toList();
    // A sample can be compared only with one of as many partitions.
    return partitions.isEmpty() ? null : trend(group.group() + " " + partitions.size(), partitions);
  }

  private String trend(String subject, List<OffsetFetchResult> partitions) {
    return trends.explain(
        subject,
        new LagTrends.Lag(
            partitions.stream().mapToLong(OffsetFetchResult::getLagRecords).sum(),
            partitions.stream().mapToLong(OffsetFetchResult::getLagMillis).max().orElse(0),
            !members().isEmpty(),
            partitions.stream()
                .mapToLong(each -> each.getHighWatermark() - each.getRecordsLost())
                .sum()));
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

  private void addOwner(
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
        String owner = each.getHolder().isEmpty() ? "its owner" : "member " + each.getHolder();
        reasons.add(
            "moves to member %s when %s has released it".formatted(member.getMember(), owner));
        return;
      }
    }
    if (members.stream().allMatch(member -> ignores(member, each.getTopic()))) {
      reasons.add(
          "no member reads this topic; to drop it, run: group delete %s --topic %s"
              .formatted(group.group(), each.getTopic()));
      return;
    }
    reasons.add(
        each.getHolder().isEmpty()
            ? "not claimed by any member"
            : "owned by member " + each.getHolder());
  }

  /** Returns false also if the member's subscription is unknown, or has a pattern. */
  private static boolean ignores(GroupMemberInfo member, String topic) {
    return member.getTopicsCount() > 0
        && member.getPatternsCount() == 0
        && member.getTopicsList().stream()
            .noneMatch(name -> name.equals(topic) || name.matches(".*[*?].*"));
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
