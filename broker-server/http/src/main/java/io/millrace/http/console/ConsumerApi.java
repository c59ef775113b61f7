package io.millrace.http.console;

import static java.util.Objects.requireNonNull;
import static java.util.Objects.requireNonNullElse;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.GroupView;
import io.millrace.inspect.LagTrends;
import io.millrace.inspect.QueueView;
import io.millrace.protocol.message.OffsetFetchResult;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;

/** Describes consumer groups and queues, and explains their lag. Thread-safe. */
final class ConsumerApi {

  private static final int MAX_DEAD_RECORDS = 100;

  /** Measuring a group costs a request to each broker, so one listing measures only this many. */
  private static final int MAX_MEASURED_GROUPS = 25;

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
    List<String> texts = new ArrayList<>(groups.stream().map(this::trendWithoutRates).toList());
    // A listing does not say how much was written, so the rates come from the group's own page.
    Map<Integer, CompletableFuture<String>> measured = new HashMap<>();
    for (int i = 0; i < groups.size(); i++) {
      if (texts.get(i).equals(LagTrends.MEASURING)) {
        texts.set(i, "see the group's page");
        if (measured.size() < MAX_MEASURED_GROUPS) {
          measured.put(i, trend(groups.get(i).name()));
        }
      }
    }
    for (var call : measured.entrySet()) {
      texts.set(call.getKey(), Calls.await(call.getValue()));
    }
    return new Groups(groups, texts, all.brokerErrors());
  }

  private CompletableFuture<String> trend(String group) {
    return operations
        .describeGroup(group)
        .thenApply(details -> requireNonNullElse(view(details).trend(), "unknown"))
        .exceptionally(failure -> "unknown: " + requireNonNull(failure.getCause()).getMessage());
  }

  private String trendWithoutRates(GroupAdmin.Group group) {
    var lag =
        new LagTrends.Lag(
            group.lagRecords(), group.lagTime().toMillis(), group.members() > 0, null);
    return trends.explain("list " + group.name() + " " + group.partitions(), lag);
  }

  GroupView group(String name) throws InterruptedException {
    return view(Calls.await(operations.describeGroup(name)));
  }

  private GroupView view(GroupDetails details) {
    // The page links to stuck records instead of reading their keys on every poll.
    return GroupView.of(client, details, Duration.ZERO, trends);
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
