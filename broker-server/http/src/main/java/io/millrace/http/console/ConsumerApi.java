package io.millrace.http.console;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.client.internal.inspect.DeadLetterTopics;
import io.millrace.client.internal.inspect.GroupDiagnosis;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.OffsetFetchResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/** Describes consumer groups and queues, and explains their lag. Thread-safe. */
final class ConsumerApi {

  private static final int MAX_DEAD_RECORDS = 100;

  record Group(
      GroupAdmin.State state,
      boolean kafka,
      List<Member> members,
      List<Progress> partitions,
      List<String> brokerErrors) {}

  record Member(String id, String clientId, String host, int partitions, List<String> reasons) {}

  /** A group's progress in one partition. {@code committed} is null if it is unknown. */
  record Progress(String topic, int partition, Committed committed, List<String> reasons) {}

  record Committed(long offset, long lagRecords, long lagMillis) {}

  /** The first unprocessed offset of a group, and the processed ranges above it. */
  record Position(String name, long offset, List<ProcessedRange> processed, long lag) {}

  /** The totals are null unless all partitions responded. */
  record Queue(
      String name,
      QueueSpec spec,
      QueueAdmin.Counts counts,
      Long unfinished,
      List<QueuePartition> partitions,
      List<DeadRecord> dead,
      List<String> errors) {}

  record QueuePartition(
      int partition, QueueAdmin.Counts counts, long unfinished, long offset, String problem) {}

  record DeadRecord(int partition, long offset, String key, int attempts, String reason) {}

  private final MillraceClient client;
  private final ClusterOperations operations;

  ConsumerApi(MillraceClient client) {
    this.client = client;
    this.operations = ClusterOperations.of(client.admin());
  }

  GroupAdmin.Listing groups() throws InterruptedException {
    GroupAdmin.Listing all = Calls.await(client.admin().groups().list());
    var groups =
        all.groups().stream()
            .filter(group -> !group.name().equals(DeadLetterTopics.PROGRESS_GROUP));
    return new GroupAdmin.Listing(groups.toList(), all.brokerErrors());
  }

  Group group(String name) throws InterruptedException {
    GroupDetails details = Calls.await(operations.describeGroup(name));
    GroupDescribeResponse membership =
        Objects.requireNonNullElse(
            details.membership(), GroupDescribeResponse.getDefaultInstance());
    return new Group(
        Conversions.state(membership.getPhase()),
        membership.getKafka(),
        membership.getMembersList().stream().map(ConsumerApi::member).toList(),
        diagnose(details),
        details.brokerErrors());
  }

  private static Member member(GroupMemberInfo info) {
    return new Member(
        info.getMember(),
        info.getClientId(),
        info.getHost(),
        info.getAssignedCount(),
        GroupDiagnosis.reasons(info));
  }

  private List<Progress> diagnose(GroupDetails details) {
    // The page links to stuck records instead of reading their keys on every poll.
    var diagnosis = new GroupDiagnosis(client, details, Duration.ZERO);
    List<Progress> partitions = new ArrayList<>();
    for (OffsetFetchResult each : details.partitions()) {
      Committed committed =
          each.getCommitted()
              ? new Committed(each.getOffset(), each.getLagRecords(), each.getLagMillis())
              : null;
      partitions.add(
          new Progress(each.getTopic(), each.getPartition(), committed, diagnosis.reasons(each)));
    }
    return partitions;
  }

  List<Queue> queues() throws InterruptedException {
    QueueAdmin admin = client.admin().queues();
    var calls =
        Calls.await(admin.list()).stream().map(spec -> admin.describe(spec.name())).toList();
    List<Queue> queues = new ArrayList<>();
    for (var call : calls) {
      queues.add(queue(Calls.await(call)));
    }
    return queues;
  }

  private static Queue queue(QueueAdmin.Description queue) {
    List<QueuePartition> partitions = new ArrayList<>();
    List<DeadRecord> dead = new ArrayList<>();
    for (QueueAdmin.PartitionStatus each : queue.partitions()) {
      int number = each.partition();
      partitions.add(
          new QueuePartition(
              number,
              each.counts(),
              each.counts().unfinished(),
              each.firstUnfinishedOffset(),
              each.problem()));
      each.dead().stream()
          .limit(MAX_DEAD_RECORDS - dead.size())
          .map(r -> new DeadRecord(number, r.offset(), r.key(), r.attempts(), r.reason()))
          .forEach(dead::add);
    }
    QueueAdmin.Counts counts = queue.errors().isEmpty() ? queue.counts() : null;
    Long unfinished = counts == null ? null : counts.unfinished();
    return new Queue(
        queue.spec().name(), queue.spec(), counts, unfinished, partitions, dead, queue.errors());
  }

  List<Position> positions(TopicPartition partition) throws InterruptedException {
    List<Position> positions = new ArrayList<>();
    for (OffsetFetchResult each : Calls.await(operations.groupsAt(partition))) {
      if (each.getCommitted()) {
        List<ProcessedRange> processed = Conversions.committed(each).processedAbove();
        positions.add(
            new Position(each.getGroup(), each.getOffset(), processed, each.getLagRecords()));
      }
    }
    return positions;
  }
}
