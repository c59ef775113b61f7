package io.millrace.tools.backup;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.backup.message.CapturedMetadata;
import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.Cut;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * {@code millrace backup}. It makes a {@link ClusterCut}, copies each partition up to that cut, and
 * writes the cut as a snapshot.
 *
 * <p>Meanwhile a broker can fail, or retention can delete what is not copied yet. The command then
 * makes a new cut. The files that it has stay useful, so each round is shorter than the one before.
 */
@Command(
    name = "backup",
    description = {
      "Copy the topics, groups, queues and users to a directory, while the cluster runs.",
      "Each run adds the new records and a snapshot. If it is interrupted, run it again."
    })
public final class BackupCommand extends ClientCommand {

  private static final int MAX_ROUNDS = 20;

  /** A round after one this short is short too, so the brokers can afford to delete nothing. */
  private static final Duration SHORT_ROUND = Duration.ofSeconds(30);

  private static final Duration KEEP_FILES_INTERVAL = Duration.ofSeconds(3);

  /** How much of the older files each run verifies. */
  private static final long VERIFIED_BYTES = 1L << 30;

  @Parameters(paramLabel = "DIR", description = "The backup directory. It is created if missing.")
  private Path path;

  @Option(
      names = "--topic",
      paramLabel = "TOPIC",
      description = "Copy only this topic. Repeatable. Default: all topics")
  private Set<String> selected = new TreeSet<>();

  @Option(
      names = "--keep",
      paramLabel = "N",
      description =
          "Afterwards, delete all but the newest N snapshots, and the records that only those had. Default: delete nothing")
  private Integer keep;

  @Option(names = "--prune-only", description = "Only apply --keep. Needs no cluster.")
  private boolean pruneOnly;

  @Option(
      names = "--partial",
      description =
          "Write a snapshot even if some partitions are unavailable. Names them, and exits with 1.")
  private boolean partial;

  @Mixin private DryRun dryRun;

  /** What this run has failed to do. */
  private final Set<String> failures = new LinkedHashSet<>();

  @SuppressWarnings("NullAway.Init") // Set by run.
  private BackupDirectory directory;

  @SuppressWarnings("NullAway.Init") // Set by run.
  private Brokers brokers;

  @SuppressWarnings("NullAway.Init") // Set by addSnapshot.
  private Transfer transfer;

  /** The brokers that are asked to keep their files, and the time since they last were. */
  private List<Integer> keepingFiles = List.of();

  private Stopwatch sinceKeepFiles = Stopwatch.start();

  @Override
  protected void run() throws IOException, InterruptedException {
    if (keep == null ? pruneOnly || dryRun.isSet() : keep < 1) {
      throw new UsageException("pruning needs --keep with a number of 1 or more");
    }
    directory = new BackupDirectory(path);
    if (dryRun.stops(progress())) {
      output().fields(prune());
      return;
    }
    if (pruneOnly) {
      directory.requireSnapshots();
    } else {
      brokers = new Brokers(admin(), requestTimeout());
      for (String name : selected) {
        Topics.existing(admin(), name, requestTimeout());
      }
    }
    Map<String, Object> fields = new LinkedHashMap<>();
    try (Closeable lock = directory.openForWriting()) {
      if (!pruneOnly) {
        addSnapshot(fields);
      }
      if (keep != null) {
        fields.putAll(prune());
      }
      for (Path file : directory.deleteRepairedFiles()) {
        failures.add(
            file
                + " could not be copied again, so older snapshots lack its records; put an"
                + " intact copy beside it, or move it elsewhere to accept that");
      }
    }
    output().fields(fields);
    failIfIncomplete(List.copyOf(failures));
  }

  /** Applies {@code --keep}, which counts only intact snapshots. Returns the fields to print. */
  private Map<String, Object> prune() throws IOException {
    NavigableMap<Integer, Path> snapshots = directory.requireSnapshots();
    var catalog = new Catalog(directory, snapshots);
    catalog.damaged().forEach(this::warn);
    List<Integer> intact =
        new ArrayList<>(catalog.entries().stream().map(Catalog.Entry::number).toList());
    if (dryRun.isSet() && !pruneOnly) {
      intact.add(snapshots.lastKey() + 1); // The snapshot that the run would add.
    }
    failIfIncomplete(intact.isEmpty() ? catalog.damaged() : List.of());
    // The run that is the first to warn about a last copy does not also delete it.
    boolean firstWarning =
        !pruneOnly
            && catalog.onlyInOlderSnapshots().stream()
                .anyMatch(topic -> intact.indexOf(topic.snapshot()) == intact.size() - 2);
    int count = firstWarning ? Math.max(keep, 2) : keep;
    for (Catalog.Topic topic : catalog.onlyInOlderSnapshots()) {
      int newer = intact.size() - 1 - intact.indexOf(topic.snapshot());
      warn(
          "snapshot %s has the last copy of the deleted topic %s, with %s; --keep deletes it %s"
              .formatted(
                  topic.snapshot(),
                  topic.name(),
                  Formats.count(topic.records(), "record"),
                  newer >= count ? "now" : "in " + Formats.count(count - newer, "run")));
    }
    List<Integer> kept = intact.subList(Math.max(0, intact.size() - count), intact.size());
    if (!dryRun.isSet()) {
      directory.prune(kept);
    }
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("prunedSnapshots", snapshots.headMap(kept.get(0)).size());
    fields.put("oldFirstSnapshot", snapshots.firstKey());
    fields.put("newFirstSnapshot", kept.get(0));
    return fields;
  }

  private void addSnapshot(Map<String, Object> fields) throws IOException, InterruptedException {
    var newest = directory.snapshots().lastEntry();
    int number = newest == null ? 1 : newest.getKey() + 1;
    Cut previous = newestIntactSnapshot();
    var verified = new Transfer("verified", "older files", progress());
    directory
        .verifyShare(number, VERIFIED_BYTES, verified)
        .forEach(damage -> warn(damage + "; copying it again"));

    transfer = new Transfer("copied", progress());
    var cuts = new ClusterCut(brokers, this::isSelected, partial);
    Cut first = cuts.take();
    if (previous != null) {
      checkSameCluster(previous.getMetadata(), first.getMetadata());
    }
    Cut cut =
        withOmittedPartitions(
            copyUntilComplete(first, cuts), previous == null ? Cut.getDefaultInstance() : previous);
    if (!ClusterCut.topicNames(cut).containsAll(selected)) {
      throw new CommandException("one of the topics %s was deleted during the backup", selected);
    }
    directory.writeSnapshot(number, cut);

    fields.put("snapshot", number);
    fields.put("topics", ClusterCut.topicNames(cut).size());
    fields.put("missedRecords", previous == null ? 0 : reportMissed(previous, cut));
    fields.put("pauseMillis", cuts.longestPauseMillis());
    fields.put("verifiedBytes", verified.bytes());
    transfer.report(fields);
  }

  private boolean isSelected(String topic) {
    return selected.isEmpty() || selected.contains(topic);
  }

  /**
   * Returns null for a new directory. Fails if all snapshots are damaged, because pruning would
   * then take every file for unused, even those of another cluster.
   */
  private @Nullable Cut newestIntactSnapshot() throws IOException {
    for (Path file : directory.snapshots().descendingMap().values()) {
      try {
        return directory.readSnapshot(file);
      } catch (BackupDirectory.DamagedFileException e) {
        failures.add(e.getMessage());
      }
    }
    if (!failures.isEmpty()) {
      throw new CommandException(
          "%.1000s; put an intact copy in its place, or use another directory",
          String.join("; ", failures));
    }
    return null;
  }

  /**
   * Rejects another cluster, even one that was rebuilt with the same id. Otherwise a scheduled
   * backup would add snapshots of the still empty cluster, and prune those that are needed to
   * restore it.
   */
  private void checkSameCluster(CapturedMetadata previous, CapturedMetadata current) {
    if (Collections.disjoint(randomIds(previous), randomIds(current))) {
      throw new CommandException(
          "%s is a backup of another cluster, or of this one before it was rebuilt (the ids are %s and %s); use another directory",
          path, previous.getClusterId(), current.getClusterId());
    }
  }

  /** Topics outlive replaced brokers, and brokers outlive deleted topics. */
  private static Set<ByteString> randomIds(CapturedMetadata metadata) {
    Set<ByteString> ids = new HashSet<>(metadata.getIncarnationsList());
    metadata.getImage().getTopicsList().forEach(topic -> ids.add(topic.getId()));
    return ids;
  }

  /**
   * Completes a cut with the previous state of the partitions that this run has not copied.
   * Otherwise they would look deleted: a restore would omit them without a word, and pruning would
   * remove their files.
   */
  private Cut withOmittedPartitions(Cut copied, Cut previous) {
    Map<ByteString, Map<Integer, CapturedReplica>> byTopic = new HashMap<>();
    Stream.concat(
            previous.getReplicasList().stream()
                .map(each -> each.toBuilder().setOutdated(true).build()),
            copied.getReplicasList().stream())
        .forEach(
            each ->
                byTopic
                    .computeIfAbsent(each.getTopicId(), id -> new HashMap<>())
                    .put(each.getPartition(), each));
    Cut.Builder cut = copied.toBuilder().clearReplicas();
    var image = cut.getMetadataBuilder().getImageBuilder().clearTopics();
    for (TopicImage topic : copied.getMetadata().getImage().getTopicsList()) {
      Map<Integer, CapturedReplica> known = byTopic.getOrDefault(topic.getId(), Map.of());
      if (isSelected(topic.getName()) || !known.isEmpty()) {
        var replicas =
            IntStream.range(0, topic.getPartitionsCount())
                .mapToObj(number -> known.getOrDefault(number, neverCopied(topic, number)))
                .toList();
        image.addTopics(topic);
        cut.addAllReplicas(replicas);
        reportOmitted(topic.getName(), replicas);
      }
    }
    return cut.build();
  }

  private static CapturedReplica neverCopied(TopicImage topic, int partition) {
    var replica = CapturedReplica.newBuilder().setTopicId(topic.getId()).setPartition(partition);
    replica.getStateBuilder().setVersion(1);
    return replica.addSegmentStarts(1).setOutdated(true).build();
  }

  private void reportOmitted(String topic, List<CapturedReplica> replicas) {
    if (isSelected(topic)) {
      replicas.stream()
          .filter(CapturedReplica::getOutdated)
          .forEach(
              each ->
                  failures.add(
                      "%s/%s was unavailable, and is saved only below offset %s"
                          .formatted(topic, each.getPartition(), each.getState().getNextOffset())));
    } else {
      warn("topic " + topic + " is not selected, and stays as in the previous snapshot");
    }
  }

  private Cut copyUntilComplete(Cut first, ClusterCut cuts)
      throws IOException, InterruptedException {
    for (int number = 1; ; number++) {
      Cut cut = number == 1 ? first : cuts.take();
      Stopwatch stopwatch = Stopwatch.start();
      var round = new Round();
      transfer.forEach(
          SnapshotPartition.allOf(ClusterCut.select(cut, this::isSelected)),
          round::copy,
          this::renewKeepFiles);
      if (round.problem == null || (partial && number == MAX_ROUNDS)) {
        return Cut.newBuilder().setMetadata(cut.getMetadata()).addAllReplicas(round.copied).build();
      }
      if (number == MAX_ROUNDS) {
        throw new CommandException(
            "no snapshot was written, although the backup made %d cuts; the last problem was %s",
            number, round.problem);
      }
      progress().step("making a new cut because of %s", round.problem);
      if (stopwatch.nanos() < SHORT_ROUND.toNanos() || number >= MAX_ROUNDS / 4) {
        keepingFiles = brokers.reachable();
        askToKeepFiles();
      }
    }
  }

  /**
   * One attempt to copy a cut. After a problem it still copies the other partitions. Thread-safe.
   */
  private final class Round {
    final Collection<CapturedReplica> copied = new ConcurrentLinkedQueue<>();
    final Set<Integer> unresponsive = ConcurrentHashMap.newKeySet();
    volatile @Nullable String problem;

    void copy(SnapshotPartition partition) throws IOException, InterruptedException {
      int broker = partition.replica().getBroker();
      try {
        if (!unresponsive.contains(broker)) {
          copied.add(new PartitionBackup(brokers, directory, transfer, partition).run().replica());
        }
      } catch (MillraceException e) {
        if (!e.retriable() && partial) {
          warn(partition + ": " + e.text());
          return;
        }
        if (!e.retriable()) {
          throw e;
        }
        if (e.code() != ErrorCode.NOT_READY) {
          unresponsive.add(broker);
        }
        problem = "%s on broker %s: %s".formatted(partition, broker, e.text());
      }
    }
  }

  private void renewKeepFiles() {
    if (sinceKeepFiles.nanos() >= KEEP_FILES_INTERVAL.toNanos()) {
      askToKeepFiles();
    }
  }

  /** Does not wait for the responses. A lost request costs at most another round. */
  private void askToKeepFiles() {
    var request = BackupRequest.newBuilder().setStep(BackupRequest.Step.KEEP_FILES).build();
    keepingFiles.forEach(broker -> brokers.send(broker, request));
    sinceKeepFiles = Stopwatch.start();
  }

  /** Warns about the records that came and went between two snapshots, and returns their number. */
  private long reportMissed(Cut previous, Cut cut) {
    Map<String, SnapshotPartition> earlier = new HashMap<>();
    SnapshotPartition.allOf(previous).forEach(each -> earlier.put(each.toString(), each));
    long total = 0;
    for (SnapshotPartition each : SnapshotPartition.allOf(cut)) {
      long start =
          Math.min(each.replica().getFirstOffset(), each.replica().getState().getLogStartOffset());
      SnapshotPartition before = earlier.get(each.toString());
      // A topic that was created again starts at offset 0, but a restored one continues.
      boolean continues =
          before != null && Catalog.haveSameOrigin(before.topic().getId(), each.topic().getId());
      if (before != null && !continues && each.replica().getPartition() == 0) {
        warn(
            "topic %s was deleted and created again; only earlier snapshots have its old records"
                .formatted(each.topic().getName()));
      }
      long missed = start - (continues ? requireNonNull(before).endOffset() : 0);
      if (missed > 0) {
        total += missed;
        warn(
            "%s of %s came and went since the last backup; to archive all, back up more often"
                .formatted(Formats.count(missed, "record"), each));
      }
    }
    return total;
  }
}
