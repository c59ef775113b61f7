package io.millrace.tools.backup;

import io.millrace.backup.message.Cut;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreProgress;
import io.millrace.backup.message.RestoreSpec;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.RestoreRequest.Step;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * {@code millrace restore}. It verifies a snapshot's files, uploads its partitions, and then has
 * the cluster publish all of it at once. {@code RestoreApi} in the broker describes the steps.
 */
@Command(
    name = "restore",
    description = {
      "Bring back the topics, groups, queues and users of a backup.",
      "It verifies the backup first, and never overwrites a topic. If it is interrupted, run it again."
    })
public final class RestoreCommand extends ClientCommand {

  @Parameters(
      paramLabel = "DIR",
      arity = "0..1",
      description = "A directory that backup has written.")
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
      description =
          "Also restore the older records that the cluster had already deleted, and remove the size limits of their topics.")
  private boolean includeDeleted;

  @Option(
      names = "--replicas",
      paramLabel = "N",
      description = "Replication factor of all topics: 1, 3 or 5. Default: as it was")
  private Integer replicas;

  @Option(
      names = "--users",
      description =
          "Restore the users and ACLs even if the cluster is in use. They replace those of the same name.")
  private boolean users;

  @Option(names = "--only-users", description = "Like --users, but restore no topic.")
  private boolean onlyUsers;

  @Option(
      names = "--cancel",
      description = "Only give up an unfinished restore, and delete what it has uploaded.")
  private boolean cancel;

  @Option(
      names = "--compression",
      hidden = true,
      paramLabel = "CODEC",
      description = "Has no effect.")
  private String compression;

  private BackupDirectory directory;

  @Override
  protected void run() throws IOException, InterruptedException {
    checkOptions();
    if (cancel) {
      var ended =
          new Brokers(admin(), requestTimeout())
              .askLeader(Step.END, 0, RestoreSpec.getDefaultInstance());
      output()
          .fields(
              Map.of("cancelled", ended.getPlan().getId() != 0 && !ended.getPlan().getPublished()));
      return;
    }
    directory = new BackupDirectory(path);
    NavigableMap<Integer, Path> snapshots = directory.requireSnapshots();
    if (list) {
      printSnapshots(snapshots);
    } else if (number == null || snapshots.containsKey(number)) {
      verifyAndRestore(number == null ? snapshots : snapshots.headMap(number, true));
    } else {
      throw new CommandException("%s has no snapshot %d; see: restore --list", path, number);
    }
  }

  private void checkOptions() {
    if (replicas != null && !Set.of(1, 3, 5).contains(replicas)) {
      throw new UsageException("--replicas must be 1, 3 or 5, but is %d", replicas);
    }
    if (path == null && !cancel) {
      throw new UsageException("name the backup directory");
    }
    if (cancel && (list || dryRun)) {
      throw new UsageException("--cancel changes the cluster, so leave out --list and --dry-run");
    }
    if (onlyUsers && !selected.isEmpty()) {
      throw new UsageException("--only-users restores no topic; use --users with --topic");
    }
    if (compression != null) {
      warn("--compression has no effect, because each batch keeps its codec");
    }
  }

  private void printSnapshots(NavigableMap<Integer, Path> snapshots) throws IOException {
    Rows rows = Rows.of("snapshot", "time", "topics");
    List<String> damaged = new ArrayList<>();
    for (var snapshot : snapshots.entrySet()) {
      try {
        Cut cut = directory.readSnapshot(snapshot.getValue());
        rows.add(snapshot.getKey(), timeOf(cut), ClusterCut.topicNames(cut));
      } catch (CommandException e) {
        damaged.add(e.getMessage()); // The list is needed to find an intact one.
      }
    }
    output().rows(rows);
    failIfIncomplete(damaged);
  }

  private static String timeOf(Cut cut) {
    return Instant.ofEpochSecond(cut.getMetadata().getWallMillis() / 1000).toString();
  }

  /** Restores the last of the given snapshots. */
  private void verifyAndRestore(NavigableMap<Integer, Path> snapshots)
      throws IOException, InterruptedException {
    Cut cut = select(directory.readSnapshot(snapshots.lastEntry().getValue()), snapshots.lastKey());
    List<StoredPartition> partitions =
        SnapshotPartition.allOf(cut).stream()
            .map(each -> new StoredPartition(directory, each))
            .toList();
    if (includeDeleted) {
      includeDeleted(partitions, snapshots);
    }
    var verified = new Transfer("verified", progress());
    verified.forEach(partitions, each -> each.prepare(verified), () -> {});

    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("snapshot", snapshots.lastKey());
    fields.put("time", timeOf(cut));
    fields.put("topics", ClusterCut.topicNames(cut).size());
    fields.put("verifiedBytes", verified.bytes());
    if (!dryRun) {
      var transfer = new Transfer("uploaded", progress());
      restore(specOf(cut, partitions), partitions, transfer);
      transfer.report(fields);
    }
    output().fields(fields);
    failIfIncomplete(partitions.stream().flatMap(each -> each.omitted().stream()).toList());
  }

  private Cut select(Cut cut, int snapshot) {
    Set<String> missing = new TreeSet<>(selected);
    ClusterCut.topicNames(cut).forEach(missing::remove);
    if (!missing.isEmpty()) {
      throw new CommandException(
          "snapshot %d has no topic %s; find an earlier --snapshot with: restore --list",
          snapshot, String.join(", ", missing));
    }
    return ClusterCut.select(
        cut, name -> selected.contains(name) || (selected.isEmpty() && !onlyUsers));
  }

  private void includeDeleted(
      List<StoredPartition> partitions, NavigableMap<Integer, Path> snapshots) throws IOException {
    Map<String, StoredPartition> byName = new HashMap<>();
    partitions.forEach(each -> byName.put(each.snapshot.toString(), each));
    for (var snapshot : snapshots.descendingMap().entrySet()) {
      for (SnapshotPartition older :
          SnapshotPartition.allOf(directory.readSnapshot(snapshot.getValue()))) {
        if (byName.containsKey(older.toString())) {
          byName.get(older.toString()).includeDeleted(older, snapshot.getKey());
        }
      }
    }
  }

  private RestoreSpec specOf(Cut cut, List<StoredPartition> partitions) {
    var spec = RestoreSpec.newBuilder().setBackup(cut.getMetadata());
    for (TopicImage.Builder topic :
        spec.getBackupBuilder().getImageBuilder().getTopicsBuilderList()) {
      var settings = topic.getOverridesBuilder();
      if (replicas != null) {
        settings.setReplicas(replicas);
      }
      if (includeDeleted
          && !settings.getEverCompacted()
          && settings.getRetentionBytes() + settings.getMaxPartitionBytes() > 0) {
        settings
            .clearRetentionBytes()
            .clearMaxPartitionBytes()
            .removeKafkaConfigs("retention.bytes");
        warn(
            "topic "
                + topic.getName()
                + " gets no size limit, so that the deleted records fit; set one with `topic alter`");
      }
    }
    // The metadata has the time of the cut. Pruning can change which deleted entries there are.
    long entries = partitions.stream().mapToLong(StoredPartition::entryCount).sum();
    return spec.setFingerprint(
            UUID.nameUUIDFromBytes(spec.build().toByteArray())
                + "/"
                + entries
                + "/"
                + includeDeleted)
        .setReplaceUsers(users || onlyUsers)
        .build();
  }

  private void restore(RestoreSpec spec, List<StoredPartition> partitions, Transfer transfer)
      throws IOException, InterruptedException {
    var brokers = new Brokers(admin(), requestTimeout());
    RestoreProgress planned = brokers.askLeader(Step.PLAN, 0, spec);
    planned.getNoticesList().forEach(this::warn);
    RestorePlan plan = planned.getPlan();
    var upload =
        new PartitionRestore.Context(brokers, directory, transfer, plan, new ConcurrentHashMap<>());
    if (!plan.getPublished()) {
      transfer.forEach(partitions, each -> new PartitionRestore(upload, each).run(), () -> {});
    }
    brokers.askLeader(Step.PUBLISH, plan.getId(), spec).getNoticesList().forEach(this::warn);
    upload
        .failedBrokers()
        .forEach(
            (broker, error) ->
                warn(
                    "broker %s lacks replicas until it has copied them from the others: %s"
                        .formatted(broker, error)));
    new Transfer("started", progress())
        .forEach(partitions, each -> awaitLeader(each.snapshot), () -> {});
    brokers.askLeader(Step.END, plan.getId(), RestoreSpec.getDefaultInstance());
  }

  /** Waits until a leader serves all records of a partition, unless a growth still hides it. */
  private void awaitLeader(SnapshotPartition restored) throws InterruptedException {
    var partition =
        new TopicPartition(restored.topic().getName(), restored.replica().getPartition());
    if (partition.partition() < restored.topic().getOverrides().getPartitions()) {
      long end =
          await(admin().listOffsets(List.of(partition), OffsetSpec.latest()))
              .get(partition)
              .offset();
      if (end < restored.endOffset()) {
        throw new CommandException(
            "%s ends at offset %d instead of %d; see `cluster status`",
            restored, end, restored.endOffset());
      }
    }
  }

  private void warn(String text) {
    context.terminal().err().println("warning: " + text);
  }
}
