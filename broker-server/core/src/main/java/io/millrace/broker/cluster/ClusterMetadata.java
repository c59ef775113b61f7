package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.TopicSettingsRules;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.AlterTopicResponse;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** Implements {@link MetadataService} on top of the local metadata replica. */
public final class ClusterMetadata implements MetadataService {

  /** Interval at which deleted topics are removed from the leader directory. */
  private static final long SWEEP_MILLIS = 60_000;

  /**
   * Time for the metadata group to elect a new leader. A wait for a change checks at this interval
   * that the broker still hears from a leader. A create with an unknown outcome waits this long for
   * its topic.
   */
  private static final long ELECTION_WAIT_MILLIS = 5000;

  private static final String NOT_APPLIED = "this broker has not applied the change yet";

  private final MetadataRaftGroup metadataGroup;
  private final LeaderDirectory leaders;
  private final Scheduler scheduler;
  private final Supplier<UUID> topicIds;
  private final MetadataDescriber describer;
  private final CommandSubmitter submitter;
  private final Map<CompletableFuture<Boolean>, BooleanSupplier> waiters =
      new ConcurrentHashMap<>();
  private volatile Supplier<TopicSettings> topicDefaults = TopicSettings::getDefaultInstance;

  private volatile KeyCheck keyCheck =
      (topic, changes, binding) ->
          CompletableFuture.completedFuture(
              MetadataResults.error(ErrorCode.NOT_READY, "the broker is starting"));

  /**
   * Creates the service, which runs until the scheduler is closed.
   *
   * @param topicIds generates the ids of new topics
   */
  public ClusterMetadata(
      LocalBroker self,
      MetadataRaftGroup metadataGroup,
      LeaderDirectory leaders,
      BrokerLiveness liveness,
      LeaderCaller.Transport transport,
      Scheduler scheduler,
      Supplier<UUID> topicIds) {
    this.metadataGroup = metadataGroup;
    this.leaders = leaders;
    this.scheduler = scheduler;
    this.topicIds = topicIds;
    describer = new MetadataDescriber(self, metadataGroup, leaders, liveness);
    submitter =
        new CommandSubmitter(metadataGroup, self.id(), liveness, leaders, transport, scheduler);
    metadataGroup.addListener(this::checkWaiters);
    leaders.addListener(this::checkWaiters);
    scheduler.schedule(SWEEP_MILLIS, this::sweep);
  }

  private void sweep() {
    leaders.forgetTopics(id -> state().topic(id) != null);
    scheduler.schedule(SWEEP_MILLIS, this::sweep);
  }

  @Override
  public MetadataState state() {
    return metadataGroup.state();
  }

  /** Returns whether this broker is in contact with the metadata leader, or leads a majority. */
  public boolean hasLeaderContact() {
    return describer.hasLeaderContact();
  }

  @Override
  public MetadataResponse describe(MetadataRequest request) {
    MetadataResponse response = describer.describe(request);
    return request.getTopicsCount() > 0 || request.getBrokersOnly()
        ? response
        : response.toBuilder().setTopicDefaults(topicDefaults.get()).build();
  }

  @Override
  public CompletableFuture<MetadataResult> submit(MetadataCommand command, long timeoutMillis) {
    return submitter.submit(command, timeoutMillis, timeoutMillis);
  }

  @Override
  public CompletableFuture<MetadataResult> submitForwarded(
      MetadataCommand command, long timeoutMillis) {
    return submitter.proposeLocally(command, timeoutMillis);
  }

  @Override
  public CompletableFuture<CreateTopicResponse> createTopic(CreateTopicRequest request) {
    return createTopic(request, List.of(), Integer.MAX_VALUE);
  }

  /**
   * Creates a topic on the given brokers, or on those that the leader chooses if there are none.
   *
   * @param electionMillis how long to wait for the partitions' leaders, within the deadline
   */
  public CompletableFuture<CreateTopicResponse> createTopic(
      CreateTopicRequest request, List<PartitionAssignment> assignments, int electionMillis) {
    String name = request.getName();
    TopicSettings settings =
        TopicSettingsRules.withDefaults(request.getSettings(), topicDefaults.get());
    try {
      TopicSettingsRules.checkName(name);
      TopicSettingsRules.checkSettings(settings);
    } catch (RejectedException e) {
      return CompletableFuture.completedFuture(
          CreateTopicResponse.newBuilder().setContext(context(e.code(), e.text())).build());
    }
    long deadline = deadline(request.getContext());
    long electionEnd = Math.min(deadline, scheduler.nowMillis() + electionMillis);
    UUID id = topicIds.get();
    var command = MetadataCommands.createTopic(name, id, settings).toBuilder();
    command.getCreateTopicBuilder().addAllAssignments(assignments);
    return submitAndApply(command.build(), deadline)
        .thenCompose(result -> resolveUnknownCreate(id, result, deadline))
        .thenCompose(
            result -> await(() -> leaderless(id) == 0, electionEnd).thenApply(met -> result))
        .thenApply(result -> createResponse(name, id, result));
  }

  /** Watches for the topic instead of resending, which could recreate it after a deletion. */
  private CompletableFuture<MetadataResult> resolveUnknownCreate(
      UUID id, MetadataResult result, long deadline) {
    if (MetadataResults.code(result).outcome() != Outcome.UNKNOWN) {
      return CompletableFuture.completedFuture(result);
    }
    long waitUntil = Math.min(deadline, scheduler.nowMillis() + ELECTION_WAIT_MILLIS);
    return await(() -> state().topic(id) != null, waitUntil)
        .thenApply(created -> created ? MetadataResult.getDefaultInstance() : result);
  }

  /** Counts the partitions without a leader. A missing topic has none. */
  private long leaderless(UUID topicId) {
    TopicEntry topic = state().topic(topicId);
    return IntStream.range(0, topic == null ? 0 : topic.partitions().size())
        .filter(p -> leaders.leader(topicId, p).broker() == 0)
        .count();
  }

  private CreateTopicResponse createResponse(String name, UUID id, MetadataResult result) {
    MetadataState state = state();
    TopicEntry topic = state.topic(id);
    var response = CreateTopicResponse.newBuilder().setContext(context(result));
    if (!MetadataResults.isDone(result)) {
      return response.build();
    }
    if (state.index() < result.getIndex()) {
      response.setContext(inProgress(name, "created", NOT_APPLIED));
    } else if (topic == null) {
      response.setContext(
          context(ErrorCode.UNKNOWN_TOPIC, "topic " + name + " was created and then deleted"));
    } else {
      int total = topic.partitions().size();
      long led = total - leaderless(id);
      if (led < total) {
        response.setContext(
            inProgress(
                name, "created", "only " + led + " of " + total + " partitions have a leader"));
      }
      response.setTopic(describer.describe(topic));
    }
    return response.build();
  }

  private ResponseContext inProgress(String name, String action, String reason) {
    return context(
        ErrorCode.IN_PROGRESS,
        "topic %s was %s, but %s; see `topic describe %s`".formatted(name, action, reason, name));
  }

  @Override
  public CompletableFuture<AlterTopicResponse> alterTopic(AlterTopicRequest request) {
    return alterTopic(request, List.of());
  }

  /** Alters a topic, and places any added partitions as {@link #createTopic} does. */
  public CompletableFuture<AlterTopicResponse> alterTopic(
      AlterTopicRequest request, List<PartitionAssignment> added) {
    String name = request.getName();
    TopicEntry topic = state().topic(name);
    TopicChanges changes =
        topic == null ? request.getChanges() : resolveResets(topic, request.getChanges());
    var command = MetadataCommands.alterTopic(name, request.getTopicId(), changes).toBuilder();
    command.getAlterTopicBuilder().addAllAdded(added);
    long deadline = deadline(request.getContext());
    int partitions = request.getChanges().getPartitions();
    return submitAndApply(command.build(), deadline)
        .thenCompose(result -> retryWithKeyCheck(command, result, deadline))
        .thenCompose(result -> awaitPartitions(name, partitions, result, deadline))
        .thenApply(result -> alterResponse(name, partitions, result));
  }

  /** Makes the resets among a topic's changes return to the cluster's defaults. */
  public TopicChanges resolveResets(TopicEntry topic, TopicChanges changes) {
    return TopicSettingsRules.withDefaults(topic.overrides(), changes, topicDefaults.get());
  }

  /** Sets where new topics get their default settings. The Kafka module stores them. */
  public void setTopicDefaults(Supplier<TopicSettings> defaults) {
    topicDefaults = defaults;
  }

  /** Sets the check, which needs the partitions and so is created after this service. */
  public void setKeyCheck(KeyCheck keyCheck) {
    this.keyCheck = keyCheck;
  }

  public KeyCheck keyCheck() {
    return keyCheck;
  }

  /**
   * Repeats a change that the metadata log has rejected, after a {@link KeyCheck}. The first
   * attempt goes without one, because the local state may be too old to tell that it is needed.
   */
  private CompletableFuture<MetadataResult> retryWithKeyCheck(
      MetadataCommand.Builder command, MetadataResult first, long deadline) {
    if (MetadataResults.code(first) != ErrorCode.INVALID_SETTING || first.getIndex() == 0) {
      return CompletableFuture.completedFuture(first);
    }
    var alter = command.getAlterTopicBuilder();
    return awaitChange(() -> state().index() >= first.getIndex(), deadline)
        .thenCompose(
            caughtUp -> {
              TopicEntry topic = state().topic(alter.getName());
              if (topic == null
                  || !(alter.getId().isEmpty() || Uuids.of(alter.getId()).equals(topic.id()))) {
                return CompletableFuture.completedFuture(first);
              }
              alter
                  .setId(Uuids.toBytes(topic.id()))
                  .setCheckedSeal(topic.needsKeyCheck(alter.getChanges()) ? topic.nextSeal() : 0);
              return keyCheck
                  .check(topic, alter.getChanges(), true)
                  .thenCompose(
                      check ->
                          MetadataResults.isDone(check)
                              ? submitAndApply(command.build(), deadline)
                              : CompletableFuture.completedFuture(check));
            });
  }

  private CompletableFuture<MetadataResult> awaitPartitions(
      String name, int partitions, MetadataResult result, long deadline) {
    return awaitChange(
            () -> !MetadataResults.isDone(result) || !hasFewer(name, partitions), deadline)
        .thenApply(met -> result);
  }

  private boolean hasFewer(String name, int partitions) {
    TopicEntry topic = state().topic(name);
    return topic != null && topic.settings().getPartitions() < partitions;
  }

  private AlterTopicResponse alterResponse(String name, int partitions, MetadataResult result) {
    MetadataState state = state(); // Read first, so that the response's index covers the topic.
    var response = AlterTopicResponse.newBuilder().setContext(context(result));
    if (MetadataResults.isDone(result)) {
      TopicEntry topic = state.topic(name);
      if (state.index() < result.getIndex()) {
        response.setContext(inProgress(name, "changed", NOT_APPLIED));
      } else if (topic == null) {
        response.setContext(
            context(ErrorCode.UNKNOWN_TOPIC, "topic " + name + " was changed and then deleted"));
      } else if (topic.settings().getPartitions() < partitions) {
        response.setContext(
            inProgress(name, "changed", "it grows only once all partitions have a leader"));
      } else {
        response.setTopic(describer.describe(topic));
      }
    }
    return response.build();
  }

  @Override
  public CompletableFuture<DeleteTopicResponse> deleteTopic(DeleteTopicRequest request) {
    try {
      TopicSettingsRules.checkName(request.getName());
    } catch (RejectedException e) {
      return CompletableFuture.completedFuture(
          DeleteTopicResponse.newBuilder().setContext(context(e.code(), e.text())).build());
    }
    var command = MetadataCommands.deleteTopic(request.getName(), request.getTopicId());
    return submitAndApply(command, deadline(request.getContext()))
        .thenApply(result -> DeleteTopicResponse.newBuilder().setContext(context(result)).build());
  }

  /**
   * Commits a client's command and waits for the local state, so that the client reads its write.
   */
  private CompletableFuture<MetadataResult> submitAndApply(MetadataCommand command, long deadline) {
    return submitter
        .submit(
            command, deadline - scheduler.nowMillis(), CommandSubmitter.CLIENT_LEADER_WAIT_MILLIS)
        .thenCompose(
            result -> {
              long index = MetadataResults.isDone(result) ? result.getIndex() : 0;
              return awaitChange(() -> state().index() >= index, deadline).thenApply(met -> result);
            });
  }

  /**
   * Completes with true once the local state has reached an index. Completes with false on timeout,
   * or earlier if this broker has lost contact with the metadata leader.
   */
  public CompletableFuture<Boolean> awaitIndex(long index, long timeoutMillis) {
    return awaitChange(() -> state().index() >= index, scheduler.nowMillis() + timeoutMillis);
  }

  /**
   * Like {@link #await}, but gives up if no metadata changes are arriving. A broker that its peers
   * cannot connect to can still forward a command, but never receives the committed entry.
   */
  private CompletableFuture<Boolean> awaitChange(BooleanSupplier condition, long deadline) {
    long end = Math.min(deadline, scheduler.nowMillis() + ELECTION_WAIT_MILLIS);
    return await(condition, end)
        .thenCompose(
            met ->
                met || end == deadline || !hasLeaderContact()
                    ? CompletableFuture.completedFuture(met)
                    : awaitChange(condition, deadline));
  }

  /**
   * Completes with true once a condition on the metadata or leaders holds, or false at a deadline
   * on the clock of the broker's scheduler.
   */
  public CompletableFuture<Boolean> await(BooleanSupplier condition, long deadline) {
    CompletableFuture<Boolean> future = new CompletableFuture<>();
    waiters.put(future, condition);
    var timeout =
        scheduler.schedule(deadline - scheduler.nowMillis(), () -> future.complete(false));
    future.thenRun(timeout::cancel).thenRun(() -> waiters.remove(future));
    // Check after registering, so that a concurrent change is not missed.
    if (condition.getAsBoolean()) {
      future.complete(true);
    }
    return future;
  }

  private void checkWaiters() {
    for (var waiter : waiters.entrySet()) {
      if (waiter.getValue().getAsBoolean()) {
        waiter.getKey().complete(true);
      }
    }
  }

  private long deadline(RequestContext context) {
    return scheduler.nowMillis() + Deadlines.millisFor(context);
  }

  /** Includes the command's index even if this broker lags, so that the client reads its write. */
  private ResponseContext context(MetadataResult result) {
    return context(MetadataResults.code(result), result.getErrorText()).toBuilder()
        .setMetadataIndex(Math.max(state().index(), result.getIndex()))
        .build();
  }

  private ResponseContext context(ErrorCode code, String text) {
    var context = ResponseContext.newBuilder().setMetadataIndex(state().index());
    if (code != ErrorCode.NONE) {
      context.setError(Errors.info(code, text));
    }
    return context.build();
  }
}
