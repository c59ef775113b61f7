package io.millrace.tools.backup;

import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.common.TopicPartition;
import io.millrace.tools.backup.Snapshot.Positions;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.PartitionName;
import io.millrace.tools.topic.Topics;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * {@code millrace backup}. It saves the positions of all consumers first, and copies the records
 * afterwards. A snapshot therefore has everything that a consumer wrote before it advanced. In the
 * other order, a restore would lose work:
 *
 * <pre>
 * backup      copies the topic invoices
 * consumer    reads order 7, writes its invoice, and commits offset 8 of orders
 * backup      saves offset 8
 * restore     has no invoice for order 7, and the consumer never reads that order again
 * </pre>
 */
@Command(
    name = "backup",
    description = {
      "Copy topics, group offsets and queues to a directory, while the cluster runs.",
      "Each run adds the new records and a snapshot. If it is interrupted, run it again."
    })
public final class BackupCommand extends ClientCommand {

  @Parameters(paramLabel = "DIR", description = "The backup directory. It is created if missing.")
  private Path path;

  @Option(
      names = "--topic",
      paramLabel = "TOPIC",
      description = "Copy only this topic. Repeatable. Default: all topics")
  private Set<String> selected = new TreeSet<>();

  /** A topic's queues, and the positions in each of its partitions. */
  private record Consumers(List<QueueSpec> queues, Map<Integer, Positions> positions) {
    static final Consumers NONE = new Consumers(List.of(), Map.of());
  }

  private Transfer transfer;
  private Snapshot previous;
  private long missedRecords;

  @Override
  protected void run() throws IOException, InterruptedException {
    transfer = new Transfer(client(), new BackupDirectory(path), requestTimeout(), progress());
    for (String name : selected) {
      Topics.existing(admin(), name, requestTimeout());
    }
    try (Closeable lock = transfer.directory.openForWriting()) {
      String time = Instant.now().truncatedTo(ChronoUnit.SECONDS).toString();
      String clusterId = await(admin().describeCluster()).clusterId();
      var newest = transfer.directory.snapshots().lastEntry();
      if (newest != null) {
        previous = transfer.directory.readSnapshot(newest.getValue());
        checkContinuesPrevious(clusterId);
      }
      int number = newest == null ? 1 : newest.getKey() + 1;

      Map<UUID, Consumers> consumers = new HashMap<>();
      List<QueueSpec> queues = await(admin().queues().list());
      forEachTopic(topic -> consumers.put(topic.id(), consumersOf(topic, queues)));
      // The topics are listed again, because a consumer may have created its dead-letter topic.
      List<Snapshot.Topic> topics = new ArrayList<>();
      forEachTopic(
          topic ->
              topics.add(copy(topic, consumers.getOrDefault(topic.id(), Consumers.NONE), number)));
      transfer.directory.writeSnapshot(
          new Snapshot(Snapshot.FORMAT, number, clusterId, time, topics));

      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("snapshot", number);
      fields.put("topics", topics.size());
      fields.put("missedRecords", missedRecords);
      transfer.report(fields);
      output().fields(fields);
    }
  }

  /** A restore takes the newest snapshot, so that one must not hide the topics of the others. */
  private void checkContinuesPrevious(String clusterId) throws InterruptedException {
    if (!previous.clusterId().equals(clusterId)) {
      throw new CommandException(
          "%s is a backup of cluster %s, but this is cluster %s; use another directory",
          path, previous.clusterId(), clusterId);
    }
    List<String> existing = await(admin().listTopics());
    for (Snapshot.Topic topic : previous.topics()) {
      if (!selected.isEmpty()
          && !selected.contains(topic.name())
          && existing.contains(topic.name())) {
        throw new CommandException(
            "%s also has topic %s; add it with --topic, or use another directory",
            path, topic.name());
      }
    }
  }

  /** Returns where the previous snapshot ends. A first backup misses nothing that is gone. */
  private long previousEnd(TopicDescription topic, int index, Positions positions) {
    if (previous == null) {
      return positions.logStart();
    }
    return previous.topics().stream()
        .filter(each -> each.id().equals(topic.id()) && index < each.partitions().size())
        .mapToLong(each -> each.partitions().get(index).records().live().end())
        .findFirst()
        .orElse(0);
  }

  private interface TopicAction {
    void run(TopicDescription topic) throws IOException, InterruptedException;
  }

  private void forEachTopic(TopicAction action) throws IOException, InterruptedException {
    for (String name : selected.isEmpty() ? await(admin().listTopics()) : selected) {
      try {
        TopicDescription topic = await(admin().describeTopic(name));
        if (TopicRestore.isUnfinished(topic)) {
          // The restore would take this half of the topic for its newest state when it continues.
          transfer.progress.step("skipping topic %s, which is being restored", name);
        } else {
          action.run(topic);
        }
      } catch (UnknownTopicException e) {
        // Only a deleted topic may be left out. One that was recreated needs another run.
        if (await(admin().listTopics()).contains(name)) {
          throw e;
        }
        transfer.progress.step("topic %s was deleted during the backup", name);
      }
    }
  }

  private Consumers consumersOf(TopicDescription topic, List<QueueSpec> allQueues)
      throws InterruptedException {
    Map<Integer, Positions> positions = new HashMap<>();
    for (int index = 0; index < topic.partitions().size(); index++) {
      var partition = new TopicPartition(topic.name(), index);
      long logStart = transfer.offset(partition, OffsetSpec.earliest());
      positions.put(index, new Positions(logStart, committedOffsets(partition), new TreeMap<>()));
      if (transfer.progress.due()) {
        transfer.progress.show("reading the positions in %s", PartitionName.of(partition));
      }
    }
    var queues = allQueues.stream().filter(queue -> queue.topic().equals(topic.name())).toList();
    for (QueueSpec queue : queues) {
      QueueAdmin.Description state = await(admin().queues().describe(queue.name()));
      failIfIncomplete(state.errors());
      for (QueueAdmin.PartitionStatus each : state.partitions()) {
        if (positions.containsKey(each.partition())) { // The topic may just have grown.
          positions.get(each.partition()).queues().put(queue.name(), each.firstUnfinishedOffset());
        }
      }
    }
    return new Consumers(queues, positions);
  }

  /** Asks the partition's leader, because the list of groups is incomplete if a broker is down. */
  private Map<String, CommittedOffset> committedOffsets(TopicPartition partition)
      throws InterruptedException {
    Map<String, CommittedOffset> offsets = new TreeMap<>();
    for (var group : await(operations().groupsAt(partition))) {
      if (group.getCommitted()) {
        List<ProcessedRange> above =
            group.getProcessedList().stream()
                .map(range -> new ProcessedRange(range.getFirst(), range.getEnd()))
                .toList();
        offsets.put(group.getGroup(), new CommittedOffset(group.getOffset(), above, ""));
      }
    }
    return offsets;
  }

  private Snapshot.Topic copy(TopicDescription topic, Consumers consumers, int number)
      throws IOException, InterruptedException {
    Map<Integer, Integer> generations = transfer.directory.generations(topic.name(), topic.id());
    List<Snapshot.Partition> partitions = new ArrayList<>();
    for (int index = 0; index < topic.partitions().size(); index++) {
      Positions positions = consumers.positions().getOrDefault(index, Positions.NONE);
      var backup = new PartitionBackup(transfer, topic, index, positions);
      Snapshot.Records records =
          backup.run(
              generations.getOrDefault(index, number),
              number,
              previousEnd(topic, index, positions));
      missedRecords += backup.missedRecords();
      partitions.add(new Snapshot.Partition(records, positions));
    }
    return new Snapshot.Topic(
        topic.name(),
        topic.id(),
        topic.replicas(),
        topic.settings(),
        topic.overridden(),
        consumers.queues(),
        partitions);
  }
}
