package io.millrace.tools.topic;

import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Plan;
import io.millrace.tools.cli.ReassignmentWait;
import io.millrace.tools.cli.UsageException;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.BinaryOperator;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic alter}. */
@Command(
    name = "alter",
    description = {
      "Add partitions, or change the replicas or settings. A value of 0 removes a limit.",
      "Defaults that are derived from other settings follow the change."
    })
final class AlterCommand extends ClientCommand {

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(
      names = {"-p", "--partitions"},
      paramLabel = "N",
      description = "Grow the topic to N partitions. Keys keep their order for Millrace clients.")
  private Integer partitions;

  @Option(
      names = {"-r", "--replicas"},
      paramLabel = "N",
      description = "Change the replication factor to 1, 3 or 5, and wait for the new replicas.")
  private Integer replicas;

  @Mixin private ReassignmentWait wait;

  @Option(
      names = "--reset",
      split = ",",
      paramLabel = "SETTING",
      description = "Return a setting, such as segment-time, to its default.")
  private List<String> reset = List.of();

  @Mixin private SettingOptions settings;

  @Mixin private DryRun dryRun;

  @Option(names = "--force", description = "Also if the new retention deletes records now.")
  private boolean force;

  /** How many records the new retention deletes at once. */
  private CompletableFuture<Long> deleted = CompletableFuture.completedFuture(0L);

  @Override
  protected void run() throws InterruptedException {
    if (partitions == null && replicas == null && reset.isEmpty() && settings.values().isEmpty()) {
      throw new UsageException(
          "Nothing to change. Specify --partitions, --replicas, --reset or a setting such as"
              + " --retention-time");
    }
    TopicChange.Builder change = TopicChange.builder();
    settings.values().forEach(change::set);
    reset.forEach(change::reset);
    if (partitions != null) {
      change.partitions(partitions);
    }
    if (replicas != null) {
      change.replicas(replicas);
    }
    if (dryRun.stops(context, plan(change.build()))) {
      return;
    }
    if (!force) {
      requireNoDeletion();
    }
    try {
      TopicDescription changed = await(admin().alterTopic(topic, change.build()));
      if (replicas != null && wait.await(this::remainingPartitions, progress())) {
        changed = await(admin().describeTopic(topic));
      }
      output().fields(TopicCommand.described(changed));
    } catch (MillraceException e) {
      throw Topics.explained(e, admin(), topic, requestTimeout());
    }
  }

  private void requireNoDeletion() throws InterruptedException {
    long count;
    try {
      count = await(deleted);
    } catch (MillraceException | CommandException e) {
      throw new CommandException(
          "cannot tell whether this retention deletes records of topic %s now (%s); add --force to change it anyway",
          topic, e.getMessage());
    }
    if (count > 0) {
      throw new CommandException(
          "this retention deletes %s of topic %s now; add --force to do that",
          Formats.count(count, "record"), topic);
    }
  }

  private Plan plan(TopicChange change) throws InterruptedException {
    TopicDescription old = Topics.existing(admin(), topic, requestTimeout());
    if (dryRun.isSet() && partitions != null && partitions < old.partitions().size()) {
      throw new CommandException(
          "topic %s has %d partitions, and cannot shrink to %d",
          topic, old.partitions().size(), partitions);
    }
    var plan = new Plan();
    change.partitions().ifPresent(n -> plan.add(topic, "partitions", old.partitions().size(), n));
    change.replicas().ifPresent(n -> plan.add(topic, "replicas", old.replicas(), n));
    MetadataResponse metadata = metadata();
    TopicSettings stored = overrides(metadata);
    TopicSettings.Builder overrides = stored.toBuilder();
    for (String key : change.reset()) {
      TopicSetting.of(key).reset(overrides, metadata.getTopicDefaults());
    }
    change.settings().forEach((key, value) -> TopicSetting.of(key).set(overrides, value));
    TopicSettings before = TopicSetting.effective(stored);
    TopicSettings after = TopicSetting.effective(overrides.build());
    for (TopicSetting setting : TopicSetting.values()) {
      boolean derived = !setting.isSet(stored) && !setting.isSet(overrides);
      if (!derived && !Objects.equals(text(setting, before), text(setting, after))) {
        plan.add(topic, setting.key(), text(setting, before), text(setting, after));
      }
    }
    if (shrinks(before.getRetentionMillis(), after.getRetentionMillis())
        || shrinks(before.getRetentionBytes(), after.getRetentionBytes())
        || shrinks(before.getMaxPartitionBytes(), after.getMaxPartitionBytes())) {
      planRetention(plan, metadata, after);
    }
    if (TopicSetting.isCompacted(after) && !TopicSetting.isCompacted(before)) {
      plan.add(topic, "records of each key", "all", "the latest");
    }
    return plan;
  }

  /** Has the brokers try the new limits, because only they know the ages and sizes of records. */
  private void planRetention(Plan plan, MetadataResponse metadata, TopicSettings settings) {
    var replicas = CompletableFuture.completedFuture(List.<ReplicaStatus>of());
    for (BrokerInfo broker : metadata.getBrokersList()) {
      if (broker.getReachable()) {
        replicas =
            replicas.thenCombine(
                operations().planRetention(broker.getId(), topic, settings),
                (found, status) ->
                    Stream.concat(found.stream(), status.getReplicasList().stream())
                        .filter(ReplicaStatus::hasPlannedStartOffset)
                        .toList());
      }
    }
    plan.add(
        topic,
        "records",
        replicas.thenApply(all -> countFrom(all, ReplicaStatus::getLogStartOffset)),
        replicas.thenApply(all -> countFrom(all, ReplicaStatus::getPlannedStartOffset)));
    deleted =
        replicas.thenApply(
            all ->
                countFrom(all, ReplicaStatus::getLogStartOffset)
                    - countFrom(all, ReplicaStatus::getPlannedStartOffset));
    var now = replicas.thenApply(all -> total(all, ReplicaStatus::getPlannedFreedBytes));
    var later = replicas.thenApply(all -> total(all, ReplicaStatus::getPlannedLaterBytes));
    plan.add(topic, "disk space that returns now", null, now);
    plan.add(topic, "disk space that returns when the rest of its file expires", null, later);
    long maxBytes = settings.getMaxPartitionBytes();
    if (maxBytes > 0) {
      var full =
          replicas.thenApply(
              all ->
                  all.stream()
                      .filter(each -> each.getPlannedReadableBytes() >= maxBytes)
                      .map(ReplicaStatus::getPartition)
                      .distinct()
                      .count());
      plan.add(topic, "partitions that reject writes", null, full);
    }
  }

  /** Counts the records of each partition in the replica that has committed the most. */
  private static long countFrom(List<ReplicaStatus> replicas, ToLongFunction<ReplicaStatus> start) {
    var newest = BinaryOperator.maxBy(Comparator.comparingLong(ReplicaStatus::getHighWatermark));
    return replicas.stream()
        .collect(Collectors.toMap(ReplicaStatus::getPartition, each -> each, newest))
        .values()
        .stream()
        .mapToLong(each -> Math.max(0, each.getHighWatermark() - start.applyAsLong(each)))
        .sum();
  }

  private static String total(List<ReplicaStatus> replicas, ToLongFunction<ReplicaStatus> bytes) {
    return Formats.bytes(replicas.stream().mapToLong(bytes).sum());
  }

  /**
   * Returns the settings that were set. A description omits those without effect, such as the
   * retention time of a compacted topic, which deletes records once the policy changes.
   */
  private TopicSettings overrides(MetadataResponse metadata) {
    return metadata.getTopicsList().stream()
        .filter(each -> each.getName().equals(topic))
        .findAny()
        .orElse(TopicInfo.getDefaultInstance())
        .getOverrides();
  }

  private static @Nullable String text(TopicSetting setting, TopicSettings all) {
    return setting.isSet(all) ? SettingOptions.format(setting.range(), setting.get(all)) : null;
  }

  /** Compares two limits, of which 0 is unlimited. */
  private static boolean shrinks(long before, long after) {
    return after != 0 && (before == 0 || after < before);
  }

  /** Checks the result too, because a cancellation or another change also ends a reassignment. */
  private String remainingPartitions() throws InterruptedException {
    List<TopicDescription.Partition> all = await(admin().describeTopic(topic)).partitions();
    for (TopicDescription.Partition each : all) {
      if (!each.reassigning() && each.replicas().size() != replicas) {
        throw new CommandException(
            "%s/%d has %s instead of %d; the change was cancelled or replaced by another",
            topic, each.partition(), Formats.count(each.replicas().size(), "replica"), replicas);
      }
    }
    long remaining = all.stream().filter(TopicDescription.Partition::reassigning).count();
    return remaining == 0
        ? ""
        : remaining + " of " + Formats.count(all.size(), "partition") + " still changing";
  }
}
