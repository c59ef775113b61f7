package io.millrace.http.console;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.GroupView;
import io.millrace.inspect.LagTrends;
import io.millrace.inspect.QueueView;
import io.millrace.protocol.message.OffsetFetchResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** Describes consumer groups and queues, and explains their lag. Thread-safe. */
final class ConsumerApi {

  private static final int MAX_DEAD_RECORDS = 100;

  /** The first unprocessed offset of a group, and the processed ranges above it. */
  record Position(String name, long offset, List<ProcessedRange> processed, long lag) {}

  /** {@code trends} has an entry for each group. */
  record Groups(List<GroupAdmin.Group> groups, List<String> trends, List<String> brokerErrors) {}

  private final LagTrends trends = new LagTrends();
  private final MillraceClient client;
  private final ClusterOperations operations;

  ConsumerApi(MillraceClient client) {
    this.client = client;
    this.operations = ClusterOperations.of(client.admin());
  }

  Groups groups() throws InterruptedException {
    GroupAdmin.Listing all = Calls.await(client.admin().groups().list());
    var groups =
        all.groups().stream()
            .filter(group -> !group.name().equals(DeadLetterTopics.PROGRESS_GROUP))
            .toList();
    return new Groups(groups, groups.stream().map(this::trend).toList(), all.brokerErrors());
  }

  private String trend(GroupAdmin.Group group) {
    boolean mayHaveMembers = group.members() > 0 || group.state() == GroupAdmin.State.UNKNOWN;
    var lag =
        new LagTrends.Lag(group.lagRecords(), group.lagTime().toMillis(), mayHaveMembers, null);
    return trends.explain("list " + group.name() + " " + group.partitions(), lag);
  }

  GroupView group(String name) throws InterruptedException {
    // The page links to stuck records instead of reading their keys on every poll.
    return GroupView.of(client, Calls.await(operations.describeGroup(name)), Duration.ZERO, trends);
  }

  List<QueueView> queues() throws InterruptedException {
    QueueAdmin admin = client.admin().queues();
    List<QueueSpec> specs = Calls.await(admin.list());
    // Describing a queue on a hidden topic would be denied, and audited, on every poll.
    Set<String> visible = Set.copyOf(Calls.await(client.admin().listTopics()));
    List<CompletableFuture<QueueView>> calls = new ArrayList<>();
    for (QueueSpec spec : specs) {
      calls.add(
          visible.contains(spec.topic())
              ? admin
                  .describe(spec.name())
                  .thenApply(queue -> QueueView.of(queue, MAX_DEAD_RECORDS))
              : CompletableFuture.completedFuture(withHiddenTopic(spec)));
    }
    List<QueueView> queues = new ArrayList<>();
    for (var call : calls) {
      queues.add(Calls.await(call));
    }
    return queues;
  }

  private static QueueView withHiddenTopic(QueueSpec spec) {
    String error = "the counts need a permission on the topic " + spec.topic();
    return new QueueView(
        spec.name(), spec, null, null, List.of(), List.of(), Map.of(), List.of(error));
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
