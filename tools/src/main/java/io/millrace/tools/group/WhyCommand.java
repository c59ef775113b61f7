package io.millrace.tools.group;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.RecordScanner;
import io.millrace.tools.dlq.DeadLetters;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code millrace group why}. */
@Command(
    name = "why",
    description = "Explain why a consumer group is lagging, and list its idle members.")
final class WhyCommand implements Callable<Integer> {

  private static final int READ_MILLIS = 5000;

  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
  private String group;

  WhyCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    try (MillraceClient client = connect.connect(context)) {
      GroupDetails description =
          Calls.await(
              ClusterOperations.of(client.admin()).describeGroup(group), connect.requestTimeout());
      var rows = new Rows(List.of("topic", "partition", "lagRecords", "reason"));
      for (OffsetFetchResult each : description.partitions()) {
        rows.add(
            each.getTopic(),
            each.getPartition(),
            each.hasError() ? null : each.getLagRecords(),
            String.join("; ", reasons(client, description, each)));
      }
      members(description).forEach(member -> addMemberRow(rows, member));
      context.output().rows(rows);
      printDeadLetters(client, description.partitions());
      GroupCommand.failIfIncomplete(description);
    }
    return ExitCodes.OK;
  }

  private static List<GroupMemberInfo> members(GroupDetails group) {
    return group.membership() == null ? List.of() : group.membership().getMembersList();
  }

  /** Adds a row without a partition if the member is idle or reports a problem of its own. */
  private static void addMemberRow(Rows rows, GroupMemberInfo member) {
    List<String> reasons = new ArrayList<>();
    if (member.getAssignedCount() == 0 && member.getPendingCount() == 0) {
      reasons.add("idle, no partition is available for it");
    }
    for (MemberNote note : member.getNotesList()) {
      if (note.getTopicId().isEmpty()) {
        reasons.add(withDuration(note));
      }
    }
    if (!reasons.isEmpty()) {
      rows.add(
          null, null, null, "member " + member.getMember() + ": " + String.join("; ", reasons));
    }
  }

  /** Dead letters count as processed, so the lag does not include them. */
  private void printDeadLetters(MillraceClient client, List<OffsetFetchResult> partitions)
      throws InterruptedException {
    List<String> existing = Calls.await(client.admin().listTopics(), connect.requestTimeout());
    Set<String> topics =
        partitions.stream()
            .map(each -> ConsumerConfig.deadLetterTopic(each.getTopic(), group))
            .filter(existing::contains)
            .collect(Collectors.toCollection(TreeSet::new));
    for (String topic : topics) {
      long open = new DeadLetters(client, topic, connect.requestTimeout()).open();
      if (open > 0) {
        context
            .output()
            .message(
                Formats.count(open, "dead letter") + " in " + topic + "; see: dlq show " + topic);
      }
    }
  }

  private List<String> reasons(
      MillraceClient client, GroupDetails description, OffsetFetchResult each) {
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
      return reasons;
    }
    List<GroupMemberInfo> members = members(description);
    addOwner(each, members, reasons);
    addNotes(each, members, reasons);
    if (each.getProcessedCount() > 0) {
      long above = each.getProcessedList().stream().mapToLong(r -> r.getEnd() - r.getFirst()).sum();
      reasons.add(
          "offset "
              + each.getOffset()
              + key(client, each)
              + " has been unprocessed for "
              + Formats.millis(each.getLagMillis())
              + ", "
              + above
              + " later records are processed");
    }
    return reasons;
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
  private static String key(MillraceClient client, OffsetFetchResult each) {
    TopicPartition partition = new TopicPartition(each.getTopic(), each.getPartition());
    long offset = Math.max(each.getOffset(), each.getLogStartOffset());
    try (RecordScanner scanner = RecordScanner.at(client, partition, offset)) {
      var record = scanner.poll(Duration.ofMillis(READ_MILLIS));
      byte[] key = record == null ? null : record.key();
      return key == null ? "" : " (key " + new String(key, StandardCharsets.UTF_8) + ")";
    }
  }
}
