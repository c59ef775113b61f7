package io.millrace.tools.backup;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.Compression;
import io.millrace.inspect.Formats;
import io.millrace.tools.backup.BackupDirectory.RecordFile;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeSet;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace restore}. {@link TopicRestore} describes the steps. */
@Command(
    name = "restore",
    description = {
      "Create topics, group offsets and queues from a backup.",
      "It verifies the backup first, and never overwrites a topic. If it is interrupted, run it"
          + " again."
    })
public final class RestoreCommand extends ClientCommand {

  private static final int BATCH_BYTES = 512 << 10;

  @Parameters(paramLabel = "DIR", description = "A directory that backup has written.")
  private Path path;

  @Option(names = "--list", description = "Only list the snapshots. Needs no cluster.")
  private boolean list;

  @Option(names = "--dry-run", description = "Only verify the files. Needs no cluster.")
  private boolean dryRun;

  @Option(
      names = "--snapshot",
      paramLabel = "N",
      description = "Number of the snapshot to restore. Default: the newest")
  private Integer number;

  @Option(
      names = "--topic",
      paramLabel = "TOPIC",
      description = "Restore only this topic. Repeatable. Default: all topics")
  private Set<String> selected = new TreeSet<>();

  @Option(
      names = "--include-deleted",
      description = "Also restore the older records that the cluster had already deleted.")
  private boolean includeDeleted;

  @Option(
      names = "--replicas",
      paramLabel = "N",
      description = "Replication factor of all topics: 1, 3 or 5. Default: as it was")
  private Integer replicas;

  @Option(
      names = "--compression",
      paramLabel = "CODEC",
      description = "Codec of the restored records: ${COMPLETION-CANDIDATES}. Default: none")
  private Compression compression = Compression.NONE;

  private BackupDirectory directory;

  @Override
  protected void run() throws IOException, InterruptedException {
    if (replicas != null && !Set.of(1, 3, 5).contains(replicas)) {
      throw new UsageException("--replicas must be 1, 3 or 5, but is %d", replicas);
    }
    directory = new BackupDirectory(path);
    NavigableMap<Integer, Path> snapshots = directory.snapshots();
    if (snapshots.isEmpty()) {
      throw new CommandException(
          "%s has no snapshot; check the path, or let the backup finish",
          path.resolve("snapshots"));
    }
    if (list) {
      printSnapshots(snapshots);
      return;
    }
    Path file = snapshots.get(number == null ? snapshots.lastKey() : number);
    if (file == null) {
      throw new CommandException("%s has no snapshot %d; see: restore --list", path, number);
    }
    Snapshot snapshot = directory.readSnapshot(file);
    String marker =
        "millrace-restore-" + BackupDirectory.checksumInName(file) + (includeDeleted ? "-all" : "");
    List<TopicRestore> topics = new ArrayList<>();
    for (Snapshot.Topic topic : select(snapshot)) {
      topics.add(new TopicRestore(directory, topic, includeDeleted, marker));
    }

    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("snapshot", snapshot.number());
    fields.put("time", snapshot.time());
    fields.put("topics", topics.size());
    fields.put("verifiedBytes", verify(topics));
    if (!dryRun && !topics.isEmpty()) {
      var transfer = new Transfer(client(), directory, requestTimeout(), progress());
      checkCluster(transfer, topics);
      restore(transfer, topics);
      await(admin().groups().delete(marker, false));
      transfer.report(fields);
    }
    output().fields(fields);
  }

  private void printSnapshots(NavigableMap<Integer, Path> snapshots) throws IOException {
    Rows rows = Rows.of("snapshot", "time", "topics");
    List<String> damaged = new ArrayList<>();
    for (Path file : snapshots.values()) {
      try {
        Snapshot snapshot = directory.readSnapshot(file);
        var names = snapshot.topics().stream().map(Snapshot.Topic::name).toList();
        rows.add(snapshot.number(), snapshot.time(), names);
      } catch (CommandException e) {
        damaged.add(e.getMessage()); // The list is needed to find an intact one.
      }
    }
    output().rows(rows);
    failIfIncomplete(damaged);
  }

  private List<Snapshot.Topic> select(Snapshot snapshot) {
    Set<String> missing = new TreeSet<>(selected);
    snapshot.topics().forEach(topic -> missing.remove(topic.name()));
    if (!missing.isEmpty()) {
      throw new CommandException(
          "snapshot %d has no topic %s; find an earlier --snapshot with: restore --list",
          snapshot.number(), String.join(", ", missing));
    }
    return snapshot.topics().stream()
        .filter(topic -> selected.isEmpty() || selected.contains(topic.name()))
        .toList();
  }

  /** Checks every file that the restore needs, and returns their size in bytes. */
  private long verify(List<TopicRestore> topics) throws IOException {
    List<RecordFile> files = new ArrayList<>();
    topics.forEach(topic -> topic.partitions.forEach(each -> files.addAll(each.files())));
    Progress progress = progress();
    long bytes = 0;
    for (int done = 0; done < files.size(); done++) {
      bytes += directory.read(files.get(done).path()).length;
      if (progress.due()) {
        progress.show("verified %,d of %,d files, %s", done, files.size(), Formats.bytes(bytes));
      }
    }
    progress.clear();
    return bytes;
  }

  /** Fails before anything is written if a topic exists, or needs more brokers than there are. */
  private void checkCluster(Transfer transfer, List<TopicRestore> topics)
      throws InterruptedException {
    int brokers = await(admin().describeCluster()).brokers().size();
    Set<String> existing = Set.copyOf(await(admin().listTopics()));
    List<String> foreign = new ArrayList<>();
    for (TopicRestore each : topics) {
      String name = each.topic.name();
      if (!existing.contains(name) && replicasOf(each) > brokers) {
        throw new CommandException(
            "topic %s needs %d replicas, but the cluster has %s; add brokers, or use --replicas 1",
            name, replicasOf(each), Formats.count(brokers, "broker"));
      }
      if (existing.contains(name) && each.inspect(transfer) == TopicRestore.State.FOREIGN) {
        foreign.add(name);
      }
    }
    if (!foreign.isEmpty()) {
      throw new CommandException(
          "the cluster already has %s: %s; delete them, or choose others with --topic",
          Formats.count(foreign.size(), "topic"), String.join(", ", foreign));
    }
  }

  private int replicasOf(TopicRestore restore) {
    return replicas == null ? restore.topic.replicas() : replicas;
  }

  private void restore(Transfer transfer, List<TopicRestore> topics)
      throws IOException, InterruptedException {
    for (TopicRestore topic : topics) {
      topic.create(transfer, replicasOf(topic));
    }
    // A producer that gives up on one batch goes on with the next, which would leave a hole. So it
    // never does. The restore times out instead, and drops all unsent records together.
    var config =
        ProducerConfig.builder()
            .deliveryTimeout(ProducerConfig.MAX_DELIVERY_TIMEOUT)
            .batchBytes(BATCH_BYTES)
            .compression(compression);
    Producer<byte[], byte[]> producer = client().producer(config.build());
    try {
      for (TopicRestore topic : topics) {
        topic.load(transfer, producer);
      }
    } finally {
      producer.close(Duration.ZERO);
    }
    for (TopicRestore topic : topics) {
      topic.finish(transfer);
    }
  }
}
