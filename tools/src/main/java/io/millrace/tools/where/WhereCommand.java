package io.millrace.tools.where;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.client.internal.inspect.RecordScanner;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace where TOPIC/PARTITION/OFFSET}. */
@Command(
    name = "where",
    description = {
      "Show a record's delivery state in each consumer group.",
      "The states are waiting, in flight, committed, retry due, dead letter and removed."
    })
public final class WhereCommand implements Callable<Integer> {

  private static final int MAX_KEY_CHARS = 80;
  private static final int READ_MILLIS = 5_000;

  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  @Parameters(
      paramLabel = "TOPIC/PARTITION/OFFSET",
      description = "The record, such as orders/0/4711.")
  private String record;

  @Option(names = "--group", paramLabel = "G", description = "Show only this consumer group.")
  private String onlyGroup;

  @Option(
      names = "--search-records",
      paramLabel = "N",
      defaultValue = "200000",
      description = "Maximum number of retry and dead-letter records to search. Default: 200000")
  private long searchRecords;

  @Option(
      names = "--search-time",
      paramLabel = "TIME",
      defaultValue = "10s",
      description = "Maximum search time. Default: 10s")
  private Duration searchTime;

  /** Caches the coordinator's descriptions by group name. */
  private final Map<String, GroupDescribeResponse> described = new TreeMap<>();

  private final List<String> errors = new ArrayList<>();

  WhereCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    RecordLocation location = RecordLocation.parse(record);
    if (searchRecords < 0) {
      throw new UsageException("--search-records " + searchRecords + " must not be negative");
    }
    try (MillraceClient client = connect.connect(context)) {
      show(client, location);
    }
    if (!errors.isEmpty()) {
      throw new CommandException("The result is incomplete: " + String.join("; ", errors));
    }
    return ExitCodes.OK;
  }

  private void show(MillraceClient client, RecordLocation location) throws InterruptedException {
    Duration timeout = connect.requestTimeout();
    Admin admin = client.admin();
    TopicDescription topic = Topics.existing(admin, location.topic(), timeout);
    Topics.requirePartition(location.topic(), location.partition(), topic.partitions().size());
    TopicPartition tp = location.topicPartition();
    long start = offset(admin, tp, OffsetSpec.earliest());
    long end = offset(admin, tp, OffsetSpec.latest());
    if (location.offset() >= end) {
      throw new CommandException(
          location + " is not written yet: the high watermark of " + tp + " is " + end);
    }
    // Read the record first, so that the group offsets are at least as recent.
    ConsumerRecord<byte[], byte[]> read = location.offset() < start ? null : read(client, location);
    List<OffsetFetchResult> groups =
        Calls.await(ClusterOperations.of(admin).groupsAt(tp), timeout).stream()
            .filter(each -> onlyGroup == null || each.getGroup().equals(onlyGroup))
            .toList();
    CopySearch.Result found = search(client, location, read, groups);
    FailureHeaders own = read == null ? null : FailureHeaders.of(read);
    var query =
        new DeliveryStatus.Query(
            location, read == null ? null : read.key(), own == null ? 0 : own.dueMillis());
    List<DeliveryStatus> statuses = new ArrayList<>();
    for (OffsetFetchResult offsets : groups) {
      boolean processed = DeliveryStatus.isProcessed(offsets, location.offset());
      statuses.add(
          DeliveryStatus.of(
              query,
              offsets,
              processed ? null : holder(admin, offsets),
              found.of(offsets.getGroup()),
              found.isComplete()));
    }
    statuses.addAll(unclaimed(admin, tp, groups));
    print(location, read, own, start, end, statuses, found);
  }

  private long offset(Admin admin, TopicPartition tp, OffsetSpec spec) throws InterruptedException {
    return Calls.await(admin.listOffsets(List.of(tp), spec), connect.requestTimeout())
        .get(tp)
        .offset();
  }

  /** Reads the record, or returns null if retention has just deleted it. */
  private static ConsumerRecord<byte[], byte[]> read(
      MillraceClient client, RecordLocation location) {
    try (var scanner = RecordScanner.at(client, location.topicPartition(), location.offset())) {
      return scanner.next(Duration.ofMillis(READ_MILLIS));
    }
  }

  private CopySearch.Result search(
      MillraceClient client,
      RecordLocation location,
      ConsumerRecord<byte[], byte[]> read,
      List<OffsetFetchResult> groups)
      throws InterruptedException {
    List<String> done =
        groups.stream()
            .filter(offsets -> DeliveryStatus.isProcessed(offsets, location.offset()))
            .map(OffsetFetchResult::getGroup)
            .toList();
    var target =
        new CopySearch.Target(
            location, read == null ? null : read.key(), read == null ? -1 : read.timestampMillis());
    return new CopySearch(
            client,
            connect.requestTimeout(),
            target,
            new CopySearch.Bounds(searchRecords, searchTime))
        .run(done);
  }

  /** Returns a group's membership, or null if it is unknown or unavailable. */
  private GroupDescribeResponse membership(Admin admin, String group) throws InterruptedException {
    if (!described.containsKey(group)) {
      GroupDescribeResponse description = null;
      try {
        description =
            Calls.await(ClusterOperations.of(admin).describeGroup(group), connect.requestTimeout())
                .membership();
      } catch (MillraceException e) {
        if (e.code() != ErrorCode.UNKNOWN_GROUP) {
          // The partition leader's data is still worth showing.
          errors.add("cannot describe group " + group + ": " + e.getMessage());
        }
      }
      described.put(group, description);
    }
    return described.get(group);
  }

  private GroupMemberInfo holder(Admin admin, OffsetFetchResult offsets)
      throws InterruptedException {
    return offsets.getHolder().isEmpty()
        ? null
        : memberOf(membership(admin, offsets.getGroup()), offsets.getHolder());
  }

  /** Returns the member, or null if it is unknown. */
  private static GroupMemberInfo memberOf(GroupDescribeResponse description, String name) {
    return description == null
        ? null
        : description.getMembersList().stream()
            .filter(member -> member.getMember().equals(name))
            .findFirst()
            .orElse(null);
  }

  /** Returns the groups that are assigned the partition but have not claimed it. */
  private List<DeliveryStatus> unclaimed(
      Admin admin, TopicPartition tp, List<OffsetFetchResult> known) throws InterruptedException {
    GroupAdmin.Listing listing = Calls.await(admin.groups().list(), connect.requestTimeout());
    errors.addAll(listing.brokerErrors());
    List<DeliveryStatus> statuses = new ArrayList<>();
    for (GroupAdmin.Group group : listing.groups()) {
      boolean wanted = onlyGroup == null || group.name().equals(onlyGroup);
      boolean there = known.stream().anyMatch(offsets -> offsets.getGroup().equals(group.name()));
      GroupDescribeResponse description =
          wanted && !there && group.members() > 0 ? membership(admin, group.name()) : null;
      if (description != null) {
        for (GroupMemberInfo member : description.getMembersList()) {
          if (isAssigned(member, tp)) {
            statuses.add(DeliveryStatus.unclaimed(group.name(), member.getMember()));
          }
        }
      }
    }
    return statuses;
  }

  private static boolean isAssigned(GroupMemberInfo member, TopicPartition tp) {
    for (AssignedPartition each : member.getAssignedList()) {
      if (each.getTopic().equals(tp.topic()) && each.getPartition() == tp.partition()) {
        return true;
      }
    }
    return false;
  }

  private void print(
      RecordLocation location,
      ConsumerRecord<byte[], byte[]> read,
      FailureHeaders own,
      long start,
      long end,
      List<DeliveryStatus> statuses,
      CopySearch.Result found) {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("record", location.toString());
    fields.put("inLog", read != null);
    fields.put("logStartOffset", start);
    fields.put("highWatermark", end);
    fields.put("key", read == null ? null : text(read.key()));
    fields.put("timestamp", read == null ? null : time(read.timestampMillis()));
    fields.put(
        "origin",
        own == null
            ? null
            : new RecordLocation(own.originTopic(), own.originPartition(), own.originOffset())
                .toString());
    fields.put("copiesSearch", found.description());
    fields.put("copiesSearchComplete", found.isComplete());
    var rows =
        new Rows(
            List.of(
                "group",
                "state",
                "member",
                "client",
                "host",
                "dueAt",
                "copy",
                "attempts",
                "detail"));
    for (DeliveryStatus each : statuses) {
      GroupMemberInfo member = memberOf(described.get(each.group()), each.member());
      rows.add(
          each.group(),
          each.state().description(),
          each.member(),
          member == null ? null : member.getClientId(),
          member == null ? null : member.getHost(),
          each.dueMillis() == 0 ? null : time(each.dueMillis()),
          each.copy() == null ? null : each.copy().location().toString(),
          each.copy() == null ? null : each.copy().headers().attempts(),
          each.detail());
    }
    fields.put("groups", rows);
    context.output().fields(fields);
    if (statuses.isEmpty()) {
      context
          .output()
          .message(
              onlyGroup == null
                  ? "no group has read this partition"
                  : "group " + onlyGroup + " has not read this partition");
    }
  }

  private static String time(long millis) {
    return millis < 0 ? null : Instant.ofEpochMilli(millis).toString();
  }

  private static String text(byte[] bytes) {
    if (bytes == null) {
      return null;
    }
    String text = new String(bytes, UTF_8);
    return text.length() <= MAX_KEY_CHARS ? text : text.substring(0, MAX_KEY_CHARS) + "...";
  }
}
