package io.millrace.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.backup.message.Cut;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreProgress;
import io.millrace.backup.message.RestoreSpec;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.RestoreRequest.Step;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import java.io.IOException;
import java.nio.file.Path;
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
import java.util.function.Predicate;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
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
      "It verifies the backup first, and replaces a topic only if that never had a record.",
      "If it is interrupted, run it again. --dry-run verifies the files even without a cluster."
    })
public final class RestoreCommand extends ClientCommand {

  @Parameters(
      paramLabel = "DIR",
      arity = "0..1",
      description = "A directory that backup has written.")
  private Path path;

  @Option(names = "--list", description = "Only list the snapshots. Needs no cluster.")
  private boolean list;

  @Mixin private DryRun dryRun;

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
      names = "--as",
      paramLabel = "NAME",
      description = "Restore the one --topic under this name, beside the original.")
  private String newName;

  @Option(
      names = "--partial",
      description =
          "Leave out damaged files and topics whose names are taken. Names them, and exits with 1.")
  private boolean partial;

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

  /** What this run leaves out. */
  private final List<String> failures = new ArrayList<>();

  @SuppressWarnings("NullAway.Init") // Set by run.
  private BackupDirectory directory;

  @Override
  protected void run() throws IOException, InterruptedException {
    checkOptions();
    if (cancel) {
      cancel();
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

  private void cancel() throws IOException, InterruptedException {
    Step step = dryRun.isSet() ? Step.PREVIEW : Step.END;
    RestorePlan plan = brokers().askLeader(step, 0, RestoreSpec.getDefaultInstance()).getPlan();
    boolean unfinished = plan.getId() != 0 && !plan.getPublished();
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put(
        "unfinishedTopics",
        unfinished ? plan.getTopicsList().stream().map(TopicImage::getName).toList() : List.of());
    fields.put("cancelled", unfinished && !dryRun.isSet());
    output().fields(fields);
  }

  private void checkOptions() {
    if (newName != null) {
      TopicSettingsRules.checkName(newName);
    }
    if (newName != null && selected.size() != 1) {
      throw new UsageException("--as needs exactly one --topic, but has %d", selected.size());
    }
    if (replicas != null && !Set.of(1, 3, 5).contains(replicas)) {
      throw new UsageException("--replicas must be 1, 3 or 5, but is %d", replicas);
    }
    if (path == null && !cancel) {
      throw new UsageException("name the backup directory");
    }
    if (cancel && list) {
      throw new UsageException("--cancel changes the cluster, so leave out --list");
    }
    if (onlyUsers && !selected.isEmpty()) {
      throw new UsageException("--only-users restores no topic; use --users with --topic");
    }
  }

  private void printSnapshots(NavigableMap<Integer, Path> snapshots) throws IOException {
    var catalog = new Catalog(directory, snapshots);
    Rows rows =
        Rows.of("snapshot", "time", "clusterId", "records", "topics", "createdAgain", "outdated");
    for (Catalog.Entry entry : catalog.entries()) {
      var topics = entry.topics().stream().filter(topic -> isSelected(topic.name())).toList();
      rows.add(
          entry.number(),
          entry.time(),
          entry.clusterId(),
          topics.stream().mapToLong(Catalog.Topic::records).sum(),
          namesOf(topics, topic -> true),
          namesOf(topics, Catalog.Topic::createdAgain),
          namesOf(topics, Catalog.Topic::outdated));
    }
    output().rows(rows);
    Set<String> unknown = new TreeSet<>(selected);
    catalog
        .entries()
        .forEach(entry -> entry.topics().forEach(topic -> unknown.remove(topic.name())));
    unknown.forEach(topic -> failures.add("no snapshot has topic " + topic));
    failures.addAll(catalog.damaged());
    failIfIncomplete(failures);
  }

  private static List<String> namesOf(List<Catalog.Topic> topics, Predicate<Catalog.Topic> filter) {
    return topics.stream().filter(filter).map(Catalog.Topic::name).toList();
  }

  private boolean isSelected(String topic) {
    return selected.contains(topic) || (selected.isEmpty() && !onlyUsers);
  }

  /** Refuses to guess which topic is meant, if a name has also belonged to a deleted one. */
  private void checkUnambiguous(Catalog catalog, int newestNumber, List<String> newest) {
    catalog.damaged().forEach(this::warn);
    List<String> deleted = new ArrayList<>();
    for (Catalog.Topic topic : catalog.deletedTopics()) {
      boolean createdAgain = newest.contains(topic.name());
      String text =
          "topic %s was deleted%s after --snapshot %s, which has %s of it"
              .formatted(
                  topic.name(),
                  createdAgain ? " and created again" : "",
                  topic.snapshot(),
                  Formats.count(topic.records(), "record"));
      if (createdAgain ? isSelected(topic.name()) : selected.contains(topic.name())) {
        deleted.add(text);
      }
    }
    if (!deleted.isEmpty()) {
      throw new CommandException(
          "%.2000s; say which snapshot you mean (the newest is %d), or see: restore --list",
          String.join("; ", deleted), newestNumber);
    }
  }

  /** Restores the last of the given snapshots. */
  private void verifyAndRestore(NavigableMap<Integer, Path> snapshots)
      throws IOException, InterruptedException {
    Cut whole = readSnapshot(snapshots.lastEntry().getValue());
    var catalog = new Catalog(directory, snapshots);
    if (number == null) {
      checkUnambiguous(catalog, snapshots.lastKey(), ClusterCut.topicNames(whole));
    }
    Cut cut = withoutOccupiedNames(select(whole, snapshots.lastKey()));
    List<StoredPartition> partitions =
        SnapshotPartition.allOf(cut).stream()
            .map(each -> new StoredPartition(directory, each, newNameOf(each.topic().getName())))
            .toList();
    if (includeDeleted) {
      includeDeleted(partitions, catalog, snapshots);
    }
    var verified = new Transfer("verified", progress());
    verified.forEach(partitions, each -> each.prepare(verified), () -> {});
    partitions.forEach(each -> failures.addAll(each.damage()));
    if (!failures.isEmpty() && !partial) {
      throw new CommandException(
          "%.4000s%nCopy the backup again, choose another --snapshot, or add --partial to"
              + " restore the rest",
          String.join("\n", failures));
    }

    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("snapshot", snapshots.lastKey());
    fields.put("time", Catalog.timeOf(cut));
    fields.put("topics", ClusterCut.topicNames(cut).size());
    fields.put("verifiedBytes", verified.bytes());
    if (dryRun.stops(progress())) {
      preview(specOf(cut, partitions), partitions);
    } else {
      var transfer = new Transfer("uploaded", progress());
      restore(specOf(cut, partitions), partitions, transfer);
      transfer.report(fields);
    }
    output().fields(fields);
    partitions.forEach(each -> each.omitted().ifPresent(failures::add));
    failIfIncomplete(failures);
  }

  private Cut readSnapshot(Path file) throws IOException {
    try {
      return directory.readSnapshot(file);
    } catch (BackupDirectory.DamagedFileException e) {
      throw new CommandException(
          e.getMessage() + "; copy it again, or choose another --snapshot", e);
    }
  }

  /** Says what the restore would replace, or warns that it could not run now. */
  private void preview(RestoreSpec spec, List<StoredPartition> partitions)
      throws IOException, InterruptedException {
    try {
      checkCluster(spec, partitions).getNoticesList().forEach(this::warn);
    } catch (CommandException | MillraceException e) {
      warn("the restore could not run now: " + e.getMessage());
    }
  }

  private RestoreProgress checkCluster(RestoreSpec spec, List<StoredPartition> partitions)
      throws IOException, InterruptedException {
    RestoreProgress preview = plan(Step.PREVIEW, spec);
    if (!preview.getPlan().getPublished()) {
      SpaceCheck.run(brokers(), preview.getPlan(), partitions);
    }
    return preview;
  }

  /** Connects if necessary. Only the steps that need a cluster call this, unlike a listing. */
  private Brokers brokers() {
    return new Brokers(admin(), requestTimeout());
  }

  private String newNameOf(String topic) {
    return newName == null ? topic : newName;
  }

  /** With {@code --partial}, leaves out the topics whose names are taken. */
  private Cut withoutOccupiedNames(Cut cut) throws IOException, InterruptedException {
    if (!partial) {
      return cut;
    }
    List<String> occupied;
    try {
      occupied =
          brokers().askLeader(Step.PREVIEW, 0, specOf(cut, List.of())).getOccupiedNamesList();
    } catch (CommandException | MillraceException e) {
      if (dryRun.isSet()) {
        return cut; // A dry run needs no cluster, and its preview reports this failure.
      }
      throw e;
    }
    if (occupied.isEmpty() || occupied.size() == ClusterCut.topicNames(cut).size()) {
      return cut; // If no topic would be left, the plan reports the conflict.
    }
    failures.add(describeOccupied(occupied));
    return ClusterCut.select(cut, name -> !occupied.contains(newNameOf(name)));
  }

  private static String describeOccupied(List<String> names) {
    return "the cluster already has records in %.1000s; restore each beside it with --topic TOPIC --as NAME"
        .formatted(String.join(", ", names));
  }

  private Cut select(Cut cut, int snapshot) {
    Set<String> missing = new TreeSet<>(selected);
    ClusterCut.topicNames(cut).forEach(missing::remove);
    if (!missing.isEmpty()) {
      throw new CommandException(
          "snapshot %d has no topic %s; find an earlier --snapshot with: restore --list",
          snapshot, String.join(", ", missing));
    }
    return ClusterCut.select(cut, this::isSelected);
  }

  private void includeDeleted(
      List<StoredPartition> partitions, Catalog catalog, NavigableMap<Integer, Path> snapshots)
      throws IOException {
    Map<String, StoredPartition> byName = new HashMap<>();
    partitions.forEach(each -> byName.put(each.snapshot.toString(), each));
    failures.addAll(catalog.damaged());
    for (int i = catalog.entries().size() - 1; i >= 0; i--) {
      int snapshot = catalog.entries().get(i).number();
      for (SnapshotPartition older :
          SnapshotPartition.allOf(
              directory.readSnapshot(requireNonNull(snapshots.get(snapshot))))) {
        if (byName.containsKey(older.toString())) {
          byName.get(older.toString()).includeDeleted(older, snapshot);
        }
      }
    }
  }

  private RestoreSpec specOf(Cut cut, List<StoredPartition> partitions) {
    var spec =
        RestoreSpec.newBuilder()
            .setBackup(cut.getMetadata())
            .setNewName(newName == null ? "" : newName);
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
    // The metadata has the time of the cut. Pruning and damage can change what is uploaded.
    String uploads =
        partitions.stream()
            .map(each -> each.entryCount() + "/" + each.damage())
            .collect(Collectors.joining(",", includeDeleted + ":", ""));
    ByteString content = spec.build().toByteString().concat(ByteString.copyFromUtf8(uploads));
    return spec.setFingerprint(UUID.nameUUIDFromBytes(content.toByteArray()).toString())
        .setReplaceUsers(users || onlyUsers)
        .build();
  }

  private void restore(RestoreSpec spec, List<StoredPartition> partitions, Transfer transfer)
      throws IOException, InterruptedException {
    Brokers brokers = brokers();
    checkCluster(spec, partitions);
    RestoreProgress planned = plan(Step.PLAN, spec);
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

  private RestoreProgress plan(Step step, RestoreSpec spec)
      throws IOException, InterruptedException {
    RestoreProgress progress = brokers().askLeader(step, 0, spec);
    List<String> occupied = progress.getOccupiedNamesList();
    if (!occupied.isEmpty()) {
      boolean hasOthers = occupied.size() < spec.getBackup().getImage().getTopicsCount();
      throw new CommandException(
          "%s%s", describeOccupied(occupied), hasOthers ? ", and the others with --partial" : "");
    }
    return progress;
  }

  /** Waits until a leader serves all records of a partition, unless a growth still hides it. */
  private void awaitLeader(SnapshotPartition restored) throws InterruptedException {
    var partition =
        new TopicPartition(
            newNameOf(restored.topic().getName()), restored.replica().getPartition());
    if (partition.partition() < restored.topic().getOverrides().getPartitions()) {
      long end =
          requireNonNull(
                  await(admin().listOffsets(List.of(partition), OffsetSpec.latest()))
                      .get(partition))
              .offset();
      if (end < restored.endOffset()) {
        throw new CommandException(
            "%s ends at offset %d instead of %d; see `cluster status`",
            restored, end, restored.endOffset());
      }
    }
  }
}
