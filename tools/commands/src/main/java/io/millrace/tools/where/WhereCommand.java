package io.millrace.tools.where;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.inspect.Offsets;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace where TOPIC/PARTITION/OFFSET}. */
@Command(
    name = "where",
    description = {
      "Show a record's delivery state in each consumer group and queue.",
      "The states are waiting, delayed, blocked, in flight, committed, finished, dead,"
          + " dead letter, removed and aborted."
    })
public final class WhereCommand extends ClientCommand {

  private static final int MAX_KEY_CHARS = 80;
  private static final int READ_MILLIS = 5_000;

  @Parameters(
      paramLabel = "TOPIC/PARTITION/OFFSET",
      description = "The record, such as orders/0/4711.")
  private String record;

  @Option(
      names = {"-g", "--group", "--queue"},
      paramLabel = "G",
      description = "Show only this consumer group or queue.")
  private String onlyGroup;

  @Option(
      names = "--search-records",
      paramLabel = "N",
      defaultValue = "200000",
      description = "Maximum number of dead letters to search. Default: 200000")
  private long searchRecords;

  @Option(
      names = "--search-time",
      paramLabel = "TIME",
      defaultValue = "10s",
      description = "Maximum search time. Default: 10s")
  private Duration searchTime;

  private final List<String> errors = new ArrayList<>();

  @Override
  protected void run() throws InterruptedException {
    RecordLocation location = RecordLocation.parse(record);
    if (searchRecords < 0) {
      throw new UsageException("--search-records " + searchRecords + " must not be negative");
    }
    show(location);
    if (!errors.isEmpty()) {
      throw new CommandException("The result is incomplete: " + String.join("; ", errors));
    }
  }

  private void show(RecordLocation location) throws InterruptedException {
    TopicDescription topic = Topics.existing(admin(), location.topic(), requestTimeout());
    Topics.requirePartition(topic, location.partition());
    TopicPartition tp = location.topicPartition();
    long start = offsetOf(tp, OffsetSpec.earliest());
    long end = offsetOf(tp, OffsetSpec.latest());
    if (location.offset() >= end) {
      throw new CommandException(
          "%s is not written yet, or an open transaction holds it back: readers of %s stop at %s",
          location, Formats.partition(tp), end);
    }
    // Read the record first, so that the group offsets are at least as recent.
    ConsumerRecord<byte[], byte[]> read = location.offset() < start ? null : read(location);
    List<DeliveryStatus> statuses = inConsumerGroups(location, read == null ? null : read.key());
    statuses.addAll(inQueues(admin().queues(), location));
    // Retention may have passed the record since the first lookup.
    boolean aborted =
        read == null
            && topic.cleanupPolicy() == CleanupPolicy.DELETE
            && location.offset() >= offsetOf(tp, OffsetSpec.earliest());
    if (aborted) {
      statuses.replaceAll(DeliveryStatus::aborted);
    }
    var search = new DeadLetterSearch(client(), requestTimeout(), searchRecords, searchTime);
    Rows rows = rows(statuses, search, location, read == null ? -1 : read.timestampMillis());
    FailureHeaders failure = read == null ? null : FailureHeaders.of(read);
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("record", location.toString());
    fields.put("inLog", read != null);
    fields.put("aborted", aborted);
    fields.put("logStartOffset", start);
    fields.put("lastStableOffset", end);
    fields.put("key", read == null ? null : text(read.key()));
    fields.put("timestamp", read == null ? null : Output.time(read.timestampMillis()));
    fields.put("origin", failure == null ? null : RecordLocation.originOf(failure).toString());
    fields.put("copiesSearchComplete", search.isComplete());
    fields.put("groups", rows);
    output().fields(fields);
    if (statuses.isEmpty()) {
      String subject = onlyGroup == null ? "no group has" : "group " + onlyGroup + " has not";
      output().message(subject + " read this partition");
    }
  }

  private long offsetOf(TopicPartition partition, OffsetSpec spec) {
    return requireNonNull(Offsets.list(client(), List.of(partition), spec).get(partition));
  }

  /** Reads the record, or returns null if it is aborted, compacted or deleted. */
  private ConsumerRecord<byte[], byte[]> read(RecordLocation location) {
    try (var scanner = RecordScanner.at(client(), location.topicPartition(), location.offset())) {
      return scanner.next(Duration.ofMillis(READ_MILLIS));
    }
  }

  private boolean isSelected(String group) {
    return onlyGroup == null || onlyGroup.equals(group);
  }

  private List<DeliveryStatus> inQueues(QueueAdmin queues, RecordLocation location)
      throws InterruptedException {
    List<DeliveryStatus> statuses = new ArrayList<>();
    for (QueueSpec queue : await(queues.list())) {
      if (queue.topic().equals(location.topic()) && isSelected(queue.name())) {
        var call = queues.where(queue.name(), location.partition(), location.offset());
        statuses.add(DeliveryStatus.of(queue.name(), await(call)));
      }
    }
    return statuses;
  }

  private List<DeliveryStatus> inConsumerGroups(RecordLocation location, byte @Nullable [] key)
      throws InterruptedException {
    var groups = operations().groupsAt(location.topicPartition(), location.offset());
    List<DeliveryStatus> statuses = new ArrayList<>();
    for (OffsetFetchResult offsets : await(groups)) {
      if (isSelected(offsets.getGroup())) {
        DeliveryStatus status = DeliveryStatus.of(offsets, location.offset());
        List<MemberNote> notes = status.member() == null ? List.of() : notesOfOwner(status);
        statuses.add(status.withNotes(notes, offsets, location.offset(), key));
      }
    }
    return statuses;
  }

  private List<MemberNote> notesOfOwner(DeliveryStatus status) throws InterruptedException {
    try {
      var group = operations().describeGroup(status.group());
      return Stream.ofNullable(await(group).membership())
          .flatMap(membership -> membership.getMembersList().stream())
          .filter(member -> member.getMember().equals(status.member()))
          .flatMap(member -> member.getNotesList().stream())
          .toList();
    } catch (MillraceException e) {
      // The partition leader's data is still worth showing.
      errors.add("cannot describe group " + status.group() + ": " + e.getMessage());
      return List.of();
    }
  }

  private static Rows rows(
      List<DeliveryStatus> statuses,
      DeadLetterSearch search,
      RecordLocation location,
      long timestamp)
      throws InterruptedException {
    OffsetSpec from = timestamp < 0 ? OffsetSpec.earliest() : OffsetSpec.atTime(timestamp);
    var rows = Rows.of("group", "state", "member", "dueAt", "copy", "attempts", "detail");
    for (DeliveryStatus status : statuses) {
      DeadLetterSearch.Copy copy = null;
      if (status.state() == DeliveryStatus.State.COMMITTED
          || status.state() == DeliveryStatus.State.FINISHED) {
        copy = search.find(status.group(), location, from);
        status = status.withCopy(copy, search.isComplete());
      }
      rows.add(
          status.group(),
          Formats.of(status.state()),
          status.member(),
          Objects.toString(status.dueAt(), null),
          copy == null ? null : copy.location().toString(),
          status.attempts(),
          status.detail());
    }
    return rows;
  }

  private static @Nullable String text(byte @Nullable [] bytes) {
    if (bytes == null) {
      return null;
    }
    String text = new String(bytes, UTF_8);
    return text.length() <= MAX_KEY_CHARS ? text : text.substring(0, MAX_KEY_CHARS) + "...";
  }
}
