package io.millrace.tools.where;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.Admin;
import io.millrace.client.GroupAdmin;
import io.millrace.client.MillraceClient;
import io.millrace.client.OffsetSpec;
import io.millrace.client.OnLost;
import io.millrace.client.Reader;
import io.millrace.client.ReaderConfig;
import io.millrace.client.TopicDescription;
import io.millrace.client.TopicPartition;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.protocol.error.ErrorCode;
import io.millrace.protocol.error.MillraceException;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.tools.Calls;
import io.millrace.tools.CommandFailure;
import io.millrace.tools.ConnectOptions;
import io.millrace.tools.ExitCodes;
import io.millrace.tools.MillraceCommand;
import io.millrace.tools.Output.Rows;
import io.millrace.tools.Quantities;
import io.millrace.tools.UsageFailure;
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
      "Say where one record is, for each group: waiting, in flight at which member, committed,",
      "waiting for a retry, a dead letter, or removed before it was processed."
    })
public final class WhereCommand implements Callable<Integer> {

  private static final int MOST_KEY_CHARS = 80;
  private static final int READ_MILLIS = 5_000;

  private final MillraceCommand root;

  @Mixin private ConnectOptions connect;

  @Parameters(
      paramLabel = "TOPIC/PARTITION/OFFSET",
      description = "The record, as in orders/0/4711")
  private String record;

  @Option(names = "--group", paramLabel = "G", description = "Only this group")
  private String onlyGroup;

  @Option(
      names = "--search-records",
      paramLabel = "N",
      defaultValue = "200000",
      description =
          "Read at most so many records of retry and dead-letter topics, 0 = none. Default: 200000")
  private long searchRecords;

  @Option(
      names = "--search-time",
      paramLabel = "TIME",
      defaultValue = "10s",
      converter = Quantities.DurationConverter.class,
      description = "Read them for at most so long. Default: 10s")
  private Duration searchTime;

  /** Of the run. */
  private final Map<String, GroupDescribeResponse> described = new TreeMap<>();

  private final List<String> unanswered = new ArrayList<>();

  WhereCommand(MillraceCommand root) {
    this.root = root;
  }

  @Override
  public Integer call() throws InterruptedException {
    RecordPlace place = RecordPlace.parse(record);
    if (searchRecords < 0) {
      throw new UsageFailure("--search-records " + searchRecords + " is below 0");
    }
    try (MillraceClient client = connect.connect(root)) {
      show(client, place);
    }
    if (!unanswered.isEmpty()) {
      throw new CommandFailure("incomplete: " + String.join("; ", unanswered));
    }
    return ExitCodes.OK;
  }

  private void show(MillraceClient client, RecordPlace place) throws InterruptedException {
    Duration timeout = connect.requestTimeout();
    Admin admin = client.admin();
    TopicDescription topic = Topics.existing(admin, place.topic(), timeout);
    Topics.requirePartition(place.topic(), place.partition(), topic.partitions().size());
    TopicPartition tp = place.topicPartition();
    long start = offset(admin, tp, OffsetSpec.earliest());
    long end = offset(admin, tp, OffsetSpec.latest());
    if (place.offset() >= end) {
      throw new CommandFailure(
          place + " is not written yet: the committed end of " + tp + " is " + end);
    }
    // Read first: what groups have done by then can only be more.
    ConsumerRecord read = place.offset() < start ? null : read(client, place);
    List<OffsetFetchResult> groups =
        Calls.await(admin.groups().at(tp), timeout).stream()
            .filter(each -> onlyGroup == null || each.getGroup().equals(onlyGroup))
            .toList();
    CopySearch.Found found = search(client, place, read, groups);
    FailureHeaders own = read == null ? null : FailureHeaders.of(read);
    var asked =
        new GroupPlace.Asked(
            place, read == null ? null : read.key(), own == null ? 0 : own.dueMillis());
    List<GroupPlace> places = new ArrayList<>();
    for (OffsetFetchResult at : groups) {
      boolean processed = GroupPlace.isProcessed(at, place.offset());
      places.add(
          GroupPlace.of(
              asked,
              at,
              processed ? null : holder(admin, at),
              found.of(at.getGroup()),
              found.isComplete()));
    }
    places.addAll(unclaimed(admin, tp, groups));
    print(place, read, own, start, end, places, found);
  }

  private long offset(Admin admin, TopicPartition tp, OffsetSpec spec) throws InterruptedException {
    return Calls.await(admin.listOffsets(List.of(tp), spec), connect.requestTimeout())
        .get(tp)
        .offset();
  }

  /** Null when retention takes it at this moment. */
  private static ConsumerRecord read(MillraceClient client, RecordPlace place) {
    TopicPartition tp = place.topicPartition();
    ReaderConfig one = new ReaderConfig().withPrefetchRecords(1).withOnLost(OnLost.SKIP);
    try (Reader reader = client.reader(one)) {
      reader.assign(List.of(tp));
      reader.seek(tp, place.offset());
      List<ConsumerRecord> records = reader.poll(READ_MILLIS);
      if (records.isEmpty()) {
        throw new CommandFailure(place + " cannot be read: " + reader.health());
      }
      return records.get(0).offset() == place.offset() ? records.get(0) : null;
    }
  }

  private CopySearch.Found search(
      MillraceClient client, RecordPlace place, ConsumerRecord read, List<OffsetFetchResult> groups)
      throws InterruptedException {
    List<String> done =
        groups.stream()
            .filter(at -> GroupPlace.isProcessed(at, place.offset()))
            .map(OffsetFetchResult::getGroup)
            .toList();
    var sought =
        new CopySearch.Sought(
            place, read == null ? null : read.key(), read == null ? -1 : read.timestampMillis());
    return new CopySearch(
            client,
            connect.requestTimeout(),
            sought,
            new CopySearch.Bounds(searchRecords, searchTime))
        .run(done);
  }

  // -------------------------------------------------------------------------------------- members

  /** What the coordinator knows of a group; null = nothing, or it does not answer. */
  private GroupDescribeResponse membership(Admin admin, String group) throws InterruptedException {
    if (!described.containsKey(group)) {
      GroupDescribeResponse told = null;
      try {
        told = Calls.await(admin.groups().describe(group), connect.requestTimeout()).membership();
      } catch (MillraceException e) {
        if (e.code() != ErrorCode.UNKNOWN_GROUP) {
          // The partition's leader has answered: what it said is worth showing.
          unanswered.add("members of group " + group + " are not known: " + e.getMessage());
        }
      }
      described.put(group, told);
    }
    return described.get(group);
  }

  private GroupMemberInfo holder(Admin admin, OffsetFetchResult at) throws InterruptedException {
    return at.getHolder().isEmpty()
        ? null
        : memberOf(membership(admin, at.getGroup()), at.getHolder());
  }

  /** Null = not known. */
  private static GroupMemberInfo memberOf(GroupDescribeResponse told, String name) {
    return told == null
        ? null
        : told.getMembersList().stream()
            .filter(member -> member.getMember().equals(name))
            .findFirst()
            .orElse(null);
  }

  /** Groups whose members are to work on the partition, and that have nothing there yet. */
  private List<GroupPlace> unclaimed(Admin admin, TopicPartition tp, List<OffsetFetchResult> known)
      throws InterruptedException {
    GroupAdmin.Listing listing = Calls.await(admin.groups().list(), connect.requestTimeout());
    unanswered.addAll(listing.unanswered());
    List<GroupPlace> places = new ArrayList<>();
    for (GroupAdmin.Group group : listing.groups()) {
      boolean wanted = onlyGroup == null || group.name().equals(onlyGroup);
      boolean there = known.stream().anyMatch(at -> at.getGroup().equals(group.name()));
      GroupDescribeResponse told =
          wanted && !there && group.members() > 0 ? membership(admin, group.name()) : null;
      if (told != null) {
        for (GroupMemberInfo member : told.getMembersList()) {
          if (isAssigned(member, tp)) {
            places.add(GroupPlace.unclaimed(group.name(), member.getMember()));
          }
        }
      }
    }
    return places;
  }

  private static boolean isAssigned(GroupMemberInfo member, TopicPartition tp) {
    for (AssignedPartition each : member.getAssignedList()) {
      if (each.getTopic().equals(tp.topic()) && each.getPartition() == tp.partition()) {
        return true;
      }
    }
    return false;
  }

  // --------------------------------------------------------------------------------------- output

  private void print(
      RecordPlace place,
      ConsumerRecord read,
      FailureHeaders own,
      long start,
      long end,
      List<GroupPlace> places,
      CopySearch.Found found) {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("record", place.toString());
    fields.put("inLog", read != null);
    fields.put("logStart", start);
    fields.put("committedEnd", end);
    fields.put("key", read == null ? null : text(read.key()));
    fields.put("timestamp", read == null ? null : time(read.timestampMillis()));
    fields.put(
        "origin",
        own == null
            ? null
            : new RecordPlace(own.originTopic(), own.originPartition(), own.originOffset())
                .toString());
    fields.put("copiesSearch", found.words());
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
    for (GroupPlace each : places) {
      GroupMemberInfo member = memberOf(described.get(each.group()), each.member());
      rows.add(
          each.group(),
          each.state().words(),
          each.member(),
          member == null ? null : member.getClientId(),
          member == null ? null : member.getHost(),
          each.dueMillis() == 0 ? null : time(each.dueMillis()),
          each.copy() == null ? null : each.copy().place().toString(),
          each.copy() == null ? null : each.copy().headers().attempts(),
          each.detail());
    }
    fields.put("groups", rows);
    root.output().fields(fields);
    if (places.isEmpty()) {
      root.output()
          .say(
              onlyGroup == null
                  ? "no group has read this partition"
                  : "group " + onlyGroup + " has nothing at this partition");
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
    return text.length() <= MOST_KEY_CHARS ? text : text.substring(0, MOST_KEY_CHARS) + "...";
  }
}
