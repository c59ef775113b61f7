package io.millrace.backup;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.backup.message.CapturedMetadata;
import io.millrace.backup.message.CarriedIds;
import io.millrace.backup.message.PendingRestoreImage;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreSpec;
import io.millrace.broker.Restorer;
import io.millrace.broker.cluster.Placement;
import io.millrace.broker.cluster.message.ImportImage;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataLimits;
import io.millrace.broker.cluster.metadata.message.GroupStateImage;
import io.millrace.broker.cluster.metadata.message.GroupTopicImage;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.cluster.metadata.transition.MetadataTransitions;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.time.Moment;
import io.millrace.common.ErrorCode;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Turns the metadata of a backup into the two commands of a restore: one stores its plan, and one
 * publishes its topics. Has no side effects. A conflict throws {@link RejectedException}.
 */
final class RestoredMetadata {

  /** Leaves room to count on, also for the JSON readers that keep only 53 bits. */
  private static final long MAX_INDEX = 1L << 53;

  /** More metadata entries than a cluster can write in a millisecond. */
  private static final long INDEXES_PER_MILLI = 1000;

  /** Exceeds any plausible number of metadata entries since a snapshot. */
  private static final long SKIPPED_WITHOUT_CLOCK = 1_000_000_000;

  /** Restored terms count the seconds since this time, which lasts for 60 years in 31 bits. */
  private static final long TERM_ORIGIN_MILLIS =
      Instant.parse("2025-01-01T00:00:00Z").toEpochMilli();

  private static final long MAX_TERM = 2_000_000_000;

  private final RestoreSpec spec;
  private final MetadataImage backup;
  private final Map<String, Restorer> modules;
  private final MetadataState cluster;

  /** A cluster that was rebuilt from the same settings has the same id, but other incarnations. */
  private final boolean sameCluster;

  private final String caller;
  private final Moment now;

  /**
   * @param cluster the metadata to which the backup is added
   * @param caller the user who restores
   */
  RestoredMetadata(
      RestoreSpec spec,
      MetadataState cluster,
      String caller,
      Moment now,
      Map<String, Restorer> modules) {
    this.spec = spec;
    this.backup = spec.getBackup().getImage();
    this.modules = modules;
    this.cluster = cluster;
    this.sameCluster =
        cluster.brokers().stream()
            .map(each -> Uuids.toBytes(each.incarnation()))
            .anyMatch(spec.getBackup().getIncarnationsList()::contains);
    this.caller = caller;
    this.now = now;
  }

  // The plan

  /** Returns the cluster's topics that have the name of a restored one. */
  List<TopicEntry> namesakes() {
    return backup.getTopicsList().stream()
        .map(this::newName)
        .map(cluster::topic)
        .filter(Objects::nonNull)
        .toList();
  }

  private String newName(TopicImage topic) {
    return spec.getNewName().isEmpty() ? topic.getName() : spec.getNewName();
  }

  /**
   * Returns the command that stores a new plan, after checking that it could be published. It
   * deletes the {@link #namesakes}, so the caller must seal them and find them unused before it
   * commits.
   */
  MetadataCommand planCommand(IntPredicate isBrokerUp) throws InvalidProtocolBufferException {
    checkBackup();
    var plan =
        RestorePlan.newBuilder()
            .setFingerprint(spec.getFingerprint())
            .setTimeShiftMillis(timeShift())
            .setMinTerm(Math.min(MAX_TERM, (now.wall() - TERM_ORIGIN_MILLIS) / 1000))
            .setReservesNames(true);
    Placement.Load load = Placement.Load.of(cluster);
    backup.getTopicsList().forEach(topic -> plan.addTopics(place(topic, isBrokerUp, load)));

    var image = MetadataImage.newBuilder().setIndex(minIndex());
    var options = ImportImage.newBuilder();
    for (var module : modules.entrySet()) {
      List<Long> ids = module.getValue().plan(importOf(plan.build()), image);
      plan.putCarriedIds(module.getKey(), CarriedIds.newBuilder().addAllIds(ids).build());
      options.setReservedIndexes(Math.max(options.getReservedIndexes(), ids.size()));
    }
    for (TopicEntry topic : namesakes()) {
      options
          .addReplacedBuilder()
          .setId(Uuids.toBytes(topic.id()))
          .setCheckedSeal(topic.nextSeal());
    }
    MetadataCommand command = command(image, plan, options);
    MetadataState planned = tryOut(command, cluster);
    tryOut(publishCommand(PendingRestore.of(planned).plan()), planned);
    return command;
  }

  /**
   * Returns a metadata index above all that clients may hold from the backup's cluster, as claim
   * epochs, queue ids and transaction numbers. It follows the wall clock, unless that is behind the
   * backup. A fixed distance would issue the same indexes again when one backup is restored twice.
   */
  private long minIndex() {
    if (sameCluster) {
      return backup.getIndex();
    }
    long byClock = now.wall() * INDEXES_PER_MILLI;
    return byClock > backup.getIndex() ? byClock : backup.getIndex() + SKIPPED_WITHOUT_CLOCK;
  }

  private Restorer.Import importOf(RestorePlan plan) {
    Map<ByteString, TopicImage> topics = new HashMap<>();
    for (int i = 0; i < plan.getTopicsCount(); i++) {
      topics.put(backup.getTopics(i).getId(), plan.getTopics(i));
    }
    return new Restorer.Import(
        backup,
        cluster,
        topics,
        now.cluster(),
        caller,
        spec.getReplaceUsers() || isClusterUnused());
  }

  private void checkBackup() {
    try {
      cluster.restore(backup.toByteString()); // Finds the state of modules that this broker lacks.
    } catch (IllegalArgumentException e) {
      throw new RejectedException("the backup cannot be restored here: %s", e.getMessage());
    }
    if (backup.getIndex() > MAX_INDEX) {
      throw new RejectedException("the backup has a metadata index above %d", MAX_INDEX);
    }
  }

  /** Applies a command to a copy of the state, so that one that fails never reaches the log. */
  static MetadataState tryOut(MetadataCommand command, MetadataState state) {
    MetadataState.Step step = MetadataTransitions.apply(state, state.index() + 1, command);
    MetadataResults.status(step.result()).throwIfFailed();
    Limit.METADATA_ENTRY_BYTES.check(command.getSerializedSize());
    new MetadataLimits(() -> state).reserve(command);
    return step.state();
  }

  /**
   * Returns what to add to the backup's cluster times. Each cluster has a cluster time of its own,
   * so only the wall clock tells how old the backup is. It is never taken to be from the future.
   */
  private long timeShift() {
    CapturedMetadata cut = spec.getBackup();
    long age =
        sameCluster ? now.cluster() - cut.getClusterMillis() : now.wall() - cut.getWallMillis();
    return now.cluster() - Math.max(0, age) - cut.getClusterMillis();
  }

  /** Gives a topic a new id and new replicas. They count as started, so none may begin empty. */
  private TopicImage place(TopicImage topic, IntPredicate isBrokerUp, Placement.Load load) {
    TopicSettingsRules.checkName(newName(topic));
    TopicSettingsRules.checkRestored(topic.getOverrides());
    if (topic.getPartitionsCount() < topic.getOverrides().getPartitions()) {
      throw new RejectedException("the backup lacks partitions of topic %s", topic.getName());
    }
    int replicas = topic.getOverrides().getReplicas();
    List<Integer> brokers =
        cluster.brokers().stream().filter(each -> !each.draining()).map(BrokerEntry::id).toList();
    if (replicas > brokers.size()) {
      throw new RejectedException(
          ErrorCode.NOT_ENOUGH_BROKERS,
          "topic %s needs %d replicas, but the number of brokers is %d; add brokers, or use --replicas 1",
          topic.getName(),
          replicas,
          brokers.size());
    }
    List<Integer> up = brokers.stream().filter(isBrokerUp::test).toList();
    List<Integer> down = brokers.stream().filter(id -> !up.contains(id)).toList();
    TopicSettingsRules.checkBrokers(replicas, brokers.size(), up.size());

    // The lower half of the id stays, so that later backups can tell which topic has come back.
    var newId =
        new UUID(
            Platform.current().randomUuid().getMostSignificantBits(),
            Uuids.of(topic.getId()).getLeastSignificantBits());
    var placed =
        topic.toBuilder().setName(newName(topic)).setId(Uuids.toBytes(newId)).clearPartitions();
    for (List<Integer> chosen :
        Placement.place(topic.getPartitionsCount(), replicas, up, down, load)) {
      var partition = placed.addPartitionsBuilder();
      for (int id : chosen) {
        partition
            .addReplicasBuilder()
            .setBroker(id)
            .setIncarnation(Uuids.toBytes(cluster.existingBroker(id).incarnation()))
            .setStarted(true);
      }
    }
    return placed.build();
  }

  // Publishing

  /** Returns the command that adds the topics together with their groups and queues. */
  MetadataCommand publishCommand(RestorePlan plan) {
    var image = MetadataImage.newBuilder().setUnknownFields(backup.getUnknownFields());
    Restorer.Import restore = importOf(plan);
    for (TopicImage topic : plan.getTopicsList()) {
      image.addTopics(topic.toBuilder().setRestoredMillis(now.cluster()));
    }
    for (GroupStateImage original : backup.getGroupsList()) {
      GroupStateImage group = withTopicIds(original, restore.topics());
      if (!group.hasUsed() || group.getUsed().getTopicsCount() + group.getTopicsCount() > 0) {
        image.addGroups(group);
      }
    }
    modules.forEach(
        (name, module) ->
            module.convertMetadata(restore, RestoredPartition.conversion(plan, name), image));
    return command(
        image,
        RestorePlan.newBuilder().setId(plan.getId()).setPublished(true),
        ImportImage.newBuilder()
            .setClusterSettings(isClusterUnused())
            .setRestartConsumers(spec.getNewName().isEmpty()));
  }

  private static MetadataCommand command(
      MetadataImage.Builder image, RestorePlan.Builder plan, ImportImage.Builder options) {
    MetadataCommands.setPart(image, PendingRestoreImage.newBuilder().setPlan(plan).build());
    return MetadataCommand.newBuilder().setImportImage(options.setImage(image)).build();
  }

  /** Returns a group with only the restored topics, under their new ids. */
  private GroupStateImage withTopicIds(
      GroupStateImage original, Map<ByteString, TopicImage> topics) {
    var group = original.toBuilder().clearTopics().setTimeMillis(now.cluster());
    for (GroupTopicImage topic : original.getTopicsList()) {
      if (topics.containsKey(topic.getTopicId())) {
        group.addTopics(topic.toBuilder().setTopicId(topics.get(topic.getTopicId()).getId()));
      }
    }
    if (original.hasUsed()) {
      var used = group.getUsedBuilder().clear();
      for (var topic : original.getUsed().getTopicsList()) {
        if (topics.containsKey(topic.getTopicId())) {
          used.addTopics(topic.toBuilder().setTopicId(topics.get(topic.getTopicId()).getId()));
        }
      }
    }
    return group.build();
  }

  private boolean isClusterUnused() {
    return !sameCluster
        && cluster.topics().size() == namesakes().size()
        && modules.values().stream().noneMatch(module -> module.isInUse(cluster));
  }

  // Notices

  /** Describes where the published cluster will differ from the backup, and what to do about it. */
  List<String> notices(MetadataState planned) throws InvalidProtocolBufferException {
    RestorePlan plan = PendingRestore.of(planned).plan();
    List<String> notices = new ArrayList<>();
    addNotice(
        notices,
        "these topics never had a record, and are replaced",
        plan.getPublished() ? Stream.empty() : namesakes().stream().map(TopicEntry::name));
    for (Restorer module : modules.values()) {
      module.addNotices(importOf(plan), (text, names) -> addNotice(notices, text, names));
    }
    if (!plan.getPublished() && omitsClusterSettings(plan, planned)) {
      notices.add(
          "the cluster is in use, so it keeps its Kafka configs for brokers and for other groups;"
              + " the backup has more, so set those again with a Kafka admin client");
    }
    return notices;
  }

  private static void addNotice(List<String> notices, String text, Stream<String> names) {
    String list = names.collect(Collectors.joining(", "));
    if (!list.isEmpty()) {
      notices.add("%s: %.1000s".formatted(text, list));
    }
  }

  /** Only the modules know their settings, so this compares the results with and without them. */
  private boolean omitsClusterSettings(RestorePlan plan, MetadataState planned) {
    MetadataCommand command = publishCommand(plan);
    MetadataCommand.Builder withSettings = command.toBuilder();
    withSettings.getImportImageBuilder().setClusterSettings(true);
    long index = planned.index() + 1;
    return !MetadataTransitions.apply(planned, index, command)
        .state()
        .parts()
        .equals(MetadataTransitions.apply(planned, index, withSettings.build()).state().parts());
  }
}
