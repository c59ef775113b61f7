package io.millrace.backup;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.auth.Users;
import io.millrace.auth.message.UserImage;
import io.millrace.auth.message.UsersImage;
import io.millrace.backup.message.CapturedMetadata;
import io.millrace.backup.message.PendingRestoreImage;
import io.millrace.backup.message.RestorePlan;
import io.millrace.backup.message.RestoreSpec;
import io.millrace.broker.cluster.Placement;
import io.millrace.broker.cluster.message.ImportImage;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.TopicImage;
import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataLimits;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.TopicSettingsRules;
import io.millrace.broker.cluster.metadata.message.GroupStateImage;
import io.millrace.broker.cluster.metadata.message.GroupTopicImage;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.time.Moment;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.TransactionPhase;
import io.millrace.queue.message.DefinitionsImage;
import io.millrace.transaction.message.RegistryImage;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Turns the metadata of a backup into the two commands of a restore: one stores its plan, and one
 * publishes its topics. Has no side effects. A conflict throws {@link RejectedException}.
 */
final class RestoredMetadata {

  /** Producer ids have 40 bits. A higher counter than this could make the cluster run out. */
  private static final long MAX_COUNTER = 1L << 39;

  private final RestoreSpec spec;
  private final MetadataImage backup;
  private final RegistryImage transactions;
  private final MetadataState cluster;

  /** A cluster that was rebuilt from the same settings has the same id, but other incarnations. */
  private final boolean sameCluster;

  private final String caller;
  private final Moment now;

  /**
   * @param cluster the metadata to which the backup is added
   * @param caller the user who restores
   */
  RestoredMetadata(RestoreSpec spec, MetadataState cluster, String caller, Moment now)
      throws InvalidProtocolBufferException {
    this.spec = spec;
    this.backup = spec.getBackup().getImage();
    this.transactions = RegistryImage.parseFrom(backup.getSidecar());
    this.cluster = cluster;
    this.sameCluster =
        cluster.brokers().stream()
            .map(each -> Uuids.toBytes(each.incarnation()))
            .anyMatch(spec.getBackup().getIncarnationsList()::contains);
    this.caller = caller;
    this.now = now;
  }

  // The plan

  /** Returns the command that stores a new plan, after checking that it could be published. */
  MetadataCommand planCommand(IntPredicate isBrokerUp) {
    checkBackup();
    var plan =
        RestorePlan.newBuilder()
            .setFingerprint(spec.getFingerprint())
            .setTimeShiftMillis(timeShift());
    Placement.Load load = Placement.Load.of(cluster);
    backup.getTopicsList().forEach(topic -> plan.addTopics(place(topic, isBrokerUp, load)));
    queues().forEach(queue -> plan.addQueueIds(queue.getId()));
    for (TransactionState state : transactions.getIdsList()) {

      if (state.getPhase() == TransactionPhase.TRANSACTION_COMMITTING) {
        plan.addCommittedTransactions(state.getNumber());
      }
    }
    var image =
        MetadataImage.newBuilder()
            .setIndex(backup.getIndex())
            .setNextProducerId(backup.getNextProducerId())
            .setSidecar(registry().toByteString());
    MetadataCommand command =
        command(image, plan, ImportImage.newBuilder().setReservedIndexes(plan.getQueueIdsCount()));
    MetadataState planned = tryOut(command, cluster);
    tryOut(publishCommand(PendingRestore.of(planned).plan()), planned);
    return command;
  }

  private void checkBackup() {
    try {
      cluster.restore(backup.toByteString()); // Finds the state of modules that this broker lacks.
    } catch (IllegalArgumentException e) {
      throw new RejectedException("the backup cannot be restored here: %s", e.getMessage());
    }
    if (Math.max(backup.getIndex(), backup.getNextProducerId()) > MAX_COUNTER) {
      throw new RejectedException("the backup has an index or a producer id above %d", MAX_COUNTER);
    }
    List<String> existing = topicNames().filter(name -> cluster.topic(name) != null).toList();
    if (!existing.isEmpty()) {
      throw new RejectedException(
          ErrorCode.TOPIC_EXISTS,
          "the cluster already has %d of the topics: %.1000s; choose others with --topic, or delete these."
              + " Running Kafka clients create a deleted topic again: stop them first, and save what they wrote",
          existing.size(),
          String.join(", ", existing));
    }
  }

  /** Applies a command to a copy of the state, so that one that fails never reaches the log. */
  static MetadataState tryOut(MetadataCommand command, MetadataState state) {
    MetadataState.Step step = state.apply(state.index() + 1, command);
    if (!MetadataResults.isDone(step.result())) {
      throw new RejectedException(
          MetadataResults.code(step.result()), step.result().getErrorText());
    }
    Limit.METADATA_ENTRY_BYTES.check(command.getSerializedSize());
    new MetadataLimits(() -> state).reserve(command);
    return step.state();
  }

  /**
   * Returns what to add to the backup's elapsed times. Each cluster has an elapsed time of its own,
   * so only the wall clock tells how old the backup is. It is never taken to be from the future.
   */
  private long timeShift() {
    CapturedMetadata cut = spec.getBackup();
    long age =
        sameCluster ? now.elapsed() - cut.getElapsedMillis() : now.wall() - cut.getWallMillis();
    return now.elapsed() - Math.max(0, age) - cut.getElapsedMillis();
  }

  /** Gives a topic a new id and new replicas. They count as started, so none may begin empty. */
  private TopicImage place(TopicImage topic, IntPredicate isBrokerUp, Placement.Load load) {
    TopicSettingsRules.checkName(topic.getName());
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

    var placed =
        topic.toBuilder().setId(Uuids.toBytes(Platform.current().randomUuid())).clearPartitions();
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

  /**
   * Returns the most recently used transactional ids that fit into the plan. The others have
   * expired.
   */
  private RegistryImage registry() {
    var registry = RegistryImage.newBuilder();
    long room = Limit.METADATA_ENTRY_BYTES.max() / 2;
    var newestFirst = Comparator.comparingLong(TransactionState::getUpdatedMillis).reversed();
    for (TransactionState state : transactions.getIdsList().stream().sorted(newestFirst).toList()) {
      room -= state.getSerializedSize();
      if (room >= 0) {
        registry.addIds(finished(state));
      }
    }
    return registry.build();
  }

  /** Ends a transaction as the coordinator would after a long outage: an open one has timed out. */
  private TransactionState finished(TransactionState state) {
    var next = state.toBuilder().clearTopics().setUpdatedMillis(now.elapsed());
    switch (state.getPhase()) {
      case TRANSACTION_COMMITTING -> next.setPhase(TransactionPhase.TRANSACTION_COMMITTED);
      case TRANSACTION_ABORTING -> next.setPhase(TransactionPhase.TRANSACTION_ABORTED);
      case TRANSACTION_OPEN -> {
        next.setPhase(TransactionPhase.TRANSACTION_ABORTED)
            .setForced(true)
            .setPrevious(state.getProducer());
        next.getProducerBuilder().setEpoch(state.getProducer().getEpoch() + 1);
      }
      default -> {}
    }
    return next.build();
  }

  // Publishing

  /** Returns the command that adds the topics together with their groups and queues. */
  MetadataCommand publishCommand(RestorePlan plan) {
    var image = MetadataImage.newBuilder().setUnknownFields(backup.getUnknownFields());
    Map<ByteString, ByteString> topicIds = new HashMap<>();
    for (int i = 0; i < plan.getTopicsCount(); i++) {
      topicIds.put(backup.getTopics(i).getId(), plan.getTopics(i).getId());
      image.addTopics(plan.getTopics(i).toBuilder().setRestoredMillis(now.elapsed()));
    }
    for (GroupStateImage original : backup.getGroupsList()) {
      GroupStateImage group = withTopicIds(original, topicIds);
      if (!group.hasUsed() || group.getUsed().getTopicsCount() + group.getTopicsCount() > 0) {
        image.addGroups(group);
      }
    }
    var queues = DefinitionsImage.newBuilder();
    for (QueueInfo queue : queues()) {
      queues.addQueues(
          queue.toBuilder()
              .setId(newQueueId(plan, queue.getId()))
              .setTopicId(topicIds.get(queue.getTopicId()))
              .setRestoredMillis(now.elapsed()));
    }
    MetadataCommands.setPart(image, queues.build());
    MetadataCommands.setPart(
        image,
        UsersImage.newBuilder()
            .addAllUsers(differentUsers().filter(this::isRestored).toList())
            .build());
    return command(
        image,
        RestorePlan.newBuilder().setId(plan.getId()).setPublished(true),
        ImportImage.newBuilder().setClusterSettings(isClusterUnused()));
  }

  private static MetadataCommand command(
      MetadataImage.Builder image, RestorePlan.Builder plan, ImportImage.Builder options) {
    MetadataCommands.setPart(image, PendingRestoreImage.newBuilder().setPlan(plan).build());
    return MetadataCommand.newBuilder().setImportImage(options.setImage(image)).build();
  }

  /** Returns a group with only the restored topics, under their new ids. */
  private GroupStateImage withTopicIds(
      GroupStateImage original, Map<ByteString, ByteString> topicIds) {
    var group = original.toBuilder().clearTopics().setTimeMillis(now.elapsed());
    for (GroupTopicImage topic : original.getTopicsList()) {
      if (topicIds.containsKey(topic.getTopicId())) {
        group.addTopics(topic.toBuilder().setTopicId(topicIds.get(topic.getTopicId())));
      }
    }
    if (original.hasUsed()) {
      var used = group.getUsedBuilder().clear();
      for (var topic : original.getUsed().getTopicsList()) {
        if (topicIds.containsKey(topic.getTopicId())) {
          used.addTopics(topic.toBuilder().setTopicId(topicIds.get(topic.getTopicId())));
        }
      }
    }
    return group.build();
  }

  private Set<ByteString> oldTopicIds() {
    return backup.getTopicsList().stream().map(TopicImage::getId).collect(Collectors.toSet());
  }

  private List<QueueInfo> queues() {
    Set<ByteString> topics = oldTopicIds();
    return MetadataCommands.toPart(backup, DefinitionsImage.parser()).getQueuesList().stream()
        .filter(queue -> topics.contains(queue.getTopicId()))
        .toList();
  }

  /**
   * Returns one of the indexes that the plan has reserved. A queue of this cluster may have the old
   * id.
   */
  static long newQueueId(RestorePlan plan, long oldId) {
    return plan.getId() - plan.getQueueIdsList().indexOf(oldId);
  }

  // Users

  private boolean isClusterUnused() {
    return !sameCluster && cluster.topics().isEmpty() && Users.of(cluster).byName().size() <= 1;
  }

  /**
   * Returns the backup's users that the cluster lacks, or has with another password or other ACLs.
   */
  private Stream<UserImage> differentUsers() {
    return MetadataCommands.toPart(backup, UsersImage.parser()).getUsersList().stream()
        .filter(
            user -> {
              UserImage current = Users.of(cluster).byName().get(user.getName());
              return current == null
                  || !current.getCredentials().equals(user.getCredentials())
                  || !current.getAclsList().equals(user.getAclsList());
            });
  }

  /** The caller is never replaced, so that a restore cannot lock its administrator out. */
  private boolean isRestored(UserImage user) {
    return (spec.getReplaceUsers() || isClusterUnused()) && !user.getName().equals(caller);
  }

  // Notices

  /** Describes where the published cluster will differ from the backup, and what to do about it. */
  List<String> notices(RestorePlan plan) {
    List<String> skipped =
        differentUsers().filter(user -> !isRestored(user)).map(UserImage::getName).toList();
    List<String> notices = new ArrayList<>();
    addNotice(
        notices,
        "this user runs the restore, and keeps the current password and ACLs",
        skipped.stream().filter(caller::equals));
    addNotice(
        notices,
        "the cluster is in use, so until you run `restore DIR --only-users`, these users and their ACLs are not restored",
        skipped.stream().filter(name -> !name.equals(caller)));
    addNotice(notices, "these transactions were open, and are now aborted", abortedTransactions());
    addNotice(
        notices,
        "failed jobs stay in their queues until you restore or create these dead-letter topics",
        missingDeadLetterTopics());
    addNotice(
        notices,
        "a running Kafka consumer can keep a position beyond the restored records, and skip new ones;"
            + " restart these groups before the producers",
        runningGroups());
    if (!plan.getPublished() && omitsClusterSettings(plan)) {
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

  private Stream<String> abortedTransactions() {
    Set<ByteString> topics = oldTopicIds();
    return transactions.getIdsList().stream()
        .filter(state -> state.getPhase() == TransactionPhase.TRANSACTION_OPEN)
        .filter(
            state ->
                state.getTopicsList().stream().anyMatch(each -> topics.contains(each.getTopicId())))
        .map(TransactionState::getId);
  }

  private Stream<String> missingDeadLetterTopics() {
    return queues().stream()
        .map(queue -> DeadLetterNames.topic(queue.getTopic(), queue.getName()))
        .filter(name -> cluster.topic(name) == null && topicNames().noneMatch(name::equals));
  }

  /**
   * Returns the groups that have offsets in the restored topics, and Kafka members in this cluster.
   */
  private Stream<String> runningGroups() {
    Set<ByteString> topics = oldTopicIds();
    return backup.getGroupsList().stream()
        .filter(
            group ->
                group.getUsed().getTopicsList().stream()
                    .anyMatch(each -> topics.contains(each.getTopicId())))
        .map(group -> cluster.groups().get(group.getGroup()))
        .filter(group -> group != null && group.classic() != null && group.hasMembers())
        .map(ConsumerGroupEntry::name);
  }

  private Stream<String> topicNames() {
    return backup.getTopicsList().stream().map(TopicImage::getName);
  }

  /** Only the modules know their settings, so this compares the results with and without them. */
  private boolean omitsClusterSettings(RestorePlan plan) {
    MetadataCommand command = publishCommand(plan);
    MetadataCommand.Builder withSettings = command.toBuilder();
    withSettings.getImportImageBuilder().setClusterSettings(true);
    long index = cluster.index() + 1;
    return !cluster
        .apply(index, command)
        .state()
        .parts()
        .equals(cluster.apply(index, withSettings.build()).state().parts());
  }
}
