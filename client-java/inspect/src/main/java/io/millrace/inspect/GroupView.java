package io.millrace.inspect;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * A consumer group as operators see it. In all parts of this view, null means unknown or none.
 *
 * @param protocol native or kafka; null if the group has never had members
 * @param trend where the lag of all partitions is heading, or null without any
 * @param errors one message for each broker or partition that did not respond
 */
public record GroupView(
    GroupAdmin.State state,
    @Nullable String protocol,
    long epoch,
    String assignor,
    List<Member> members,
    List<Note> notes,
    List<Partition> partitions,
    @Nullable String trend,
    List<String> errors) {

  /** A member. {@code reasons} explains why it is idle or in trouble. */
  public record Member(
      String member,
      @Nullable String instance,
      String client,
      String host,
      long heartbeatAgeMillis,
      List<String> assigned,
      List<String> pending,
      List<String> reasons) {}

  /** What a member reports about a record or partition that it is stuck on. */
  public record Note(
      String member,
      @Nullable Integer partition,
      @Nullable Long offset,
      @Nullable String key,
      long sinceMillis,
      String note) {}

  /**
   * The group's progress in one partition. {@code reasons} explains its lag.
   *
   * @param processedAbove the number of records above the committed offset that are processed
   * @param highWatermark null if the partition did not respond
   */
  public record Partition(
      String topic,
      int partition,
      @Nullable Long committed,
      long processedAbove,
      long logStartOffset,
      @Nullable Long highWatermark,
      @Nullable Long lagRecords,
      @Nullable Long lagMillis,
      long recordsLost,
      @Nullable Long retentionLeftMillis,
      @Nullable String holder,
      long claimEpoch,
      List<String> reasons) {}

  /**
   * Builds the view.
   *
   * @param readTime how long this may block to read the keys of stuck records; may be zero
   * @param trends has the samples of earlier views
   */
  public static GroupView of(
      MillraceClient client, GroupDetails details, Duration readTime, LagTrends trends) {
    var diagnosis = new GroupDiagnosis(client, details, readTime, trends);
    GroupDescribeResponse group =
        Objects.requireNonNullElse(
            details.membership(), GroupDescribeResponse.getDefaultInstance());
    List<String> errors = new ArrayList<>(details.brokerErrors());
    List<Partition> partitions = new ArrayList<>();
    for (OffsetFetchResult each : details.partitions()) {
      // Deleted offsets leave only a fence, which is no longer a part of the group.
      if (each.hasError()
          || GroupDiagnosis.hasLag(each)
          || each.getStaged()
          || !each.getHolder().isEmpty()) {
        partitions.add(partition(each, diagnosis.reasons(each)));
      }
      if (each.hasError()) {
        errors.add(each.getTopic() + "/" + each.getPartition() + ": " + each.getError().getText());
      }
    }
    List<Note> notes = new ArrayList<>();
    for (GroupMemberInfo member : group.getMembersList()) {
      member.getNotesList().forEach(note -> notes.add(note(member.getMember(), note)));
    }
    String protocol = group.getKafka() ? "kafka" : "native";
    return new GroupView(
        Conversions.state(group.getPhase()),
        details.membership() == null ? null : protocol,
        group.getEpoch(),
        group.getAssignor(),
        group.getMembersList().stream().map(GroupView::member).toList(),
        notes,
        partitions,
        diagnosis.trend(),
        errors);
  }

  private static Member member(GroupMemberInfo info) {
    return new Member(
        info.getMember(),
        orNull(info.getInstance()),
        info.getClientId(),
        info.getHost(),
        info.getHeartbeatAgeMillis(),
        names(info.getAssignedList()),
        names(info.getPendingList()),
        GroupDiagnosis.reasons(info));
  }

  private static List<String> names(List<AssignedPartition> partitions) {
    return partitions.stream().map(each -> each.getTopic() + "/" + each.getPartition()).toList();
  }

  private static Note note(String member, MemberNote note) {
    return new Note(
        member,
        note.getTopicId().isEmpty() ? null : note.getPartition(),
        note.getOffset() < 0 ? null : note.getOffset(),
        orNull(note.getKey().toStringUtf8()),
        note.getSinceMillis(),
        note.getText());
  }

  private static Partition partition(OffsetFetchResult each, List<String> reasons) {
    boolean committed = each.getCommitted();
    boolean hasLag = GroupDiagnosis.hasLag(each);
    return new Partition(
        each.getTopic(),
        each.getPartition(),
        committed ? each.getOffset() : null,
        each.getProcessedRecords(),
        each.getLogStartOffset(),
        each.hasError() ? null : each.getHighWatermark(),
        hasLag ? each.getLagRecords() : null,
        hasLag ? each.getLagMillis() : null,
        each.getRecordsLost(),
        hasLag && each.getRetentionLeftMillis() >= 0 ? each.getRetentionLeftMillis() : null,
        orNull(each.getHolder()),
        each.getFenceEpoch(),
        reasons);
  }

  private static @Nullable String orNull(String text) {
    return text.isEmpty() ? null : text;
  }
}
