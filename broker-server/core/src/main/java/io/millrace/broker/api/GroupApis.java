package io.millrace.broker.api;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.Deadlines;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Futures;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.group.GroupService;
import io.millrace.broker.group.Heartbeat;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.Coverage;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDescribeRequest;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.GroupEraseResult;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.GroupRegisterRequest;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.netty.util.Timer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.IntPredicate;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Handles consumer group requests. Membership requests go to the coordinator. Claims and offsets go
 * to the partitions that this broker leads.
 *
 * @param caughtUp whether the local metadata has caught up with the leader since startup
 * @param readers runs work that takes log locks
 */
public record GroupApis(
    int brokerId,
    GroupService coordinator,
    MetadataService metadata,
    BooleanSupplier caughtUp,
    LeaderDirectory leaders,
    LeaderCaller leaderCaller,
    PartitionLookup partitions,
    ClusterClock clock,
    Timer timer,
    Executor readers) {

  /** Keeps a page at a few megabytes, even if every group has the maximum number of ranges. */
  private static final int GROUPS_PER_PAGE = 200;

  private static final long NEVER = -1;

  public void register(Routes routes) {
    routes.add(ApiKind.GROUP_HEARTBEAT, this::heartbeat);
    routes.add(ApiKind.GROUP_DESCRIBE, this::describe);
    routes.add(
        ApiKind.GROUP_REGISTER,
        (request, responder) ->
            responder.respondWhenDone(
                registerOffsets(request.header(GroupRegisterRequest.parser()))));
    routes.add(ApiKind.GROUP_LIST, this::list);
    routes.add(ApiKind.CLAIM, this::claim);
    routes.add(ApiKind.COMMIT, this::commit);
    routes.add(ApiKind.GROUP_ERASE, this::erase);
    routes.add(ApiKind.OFFSET_FETCH, this::fetchOffsets);
  }

  public OffsetCalls offsetCalls() {
    return new OffsetCalls(leaderCaller, this);
  }

  private void heartbeat(RequestContext request, Responder responder) {
    GroupHeartbeatRequest header = request.header(GroupHeartbeatRequest.parser());
    checkName(header.getGroup());
    GroupNames.validate(header.getGroup()).throwIfFailed();
    Heartbeat.validate(header);
    var heartbeat =
        Heartbeat.of(header, request.connection().remote(), request.scope().user(), false);
    coordinator.heartbeat(heartbeat, responder::respond);
  }

  private void describe(RequestContext request, Responder responder) {
    String group = request.header(GroupDescribeRequest.parser()).getGroup();
    coordinator.describe(group, responder::respond);
  }

  private void list(RequestContext request, Responder responder) {
    coordinator.list(
        groups -> responder.execute(readers, () -> responder.respond(listWithLag(groups))));
  }

  /** Merges the coordinator's groups (null on other brokers) with those of local leaders. */
  private GroupListResponse listWithLag(@Nullable List<GroupListing> coordinated) {
    Map<String, GroupListing.Builder> groups = new TreeMap<>();
    if (coordinated != null) {
      for (GroupListing group : coordinated) {
        GroupListing.Builder listing = group.toBuilder().setRetentionLeftMillis(NEVER);
        idleMillis(group.getGroup(), 0).ifPresent(listing::setIdleMillis);
        groups.put(group.getGroup(), listing);
      }
    }
    List<Partition> covered = new ArrayList<>();
    for (Partition partition : ledPartitions()) {
      Set<String> names =
          metadata.state().groupsStartingIn(partition.id().topicId(), partition.id().partition());
      names.addAll(partition.groups().names());
      boolean readAll = true;
      for (String name : names) {
        var empty = GroupListing.newBuilder().setGroup(name).setRetentionLeftMillis(NEVER);
        OffsetFetchResult offsets = readOffsets(name, partition, 0);
        addLag(groups.computeIfAbsent(name, absent -> empty), offsets);
        readAll &= !offsets.hasError();
      }
      if (readAll) {
        covered.add(partition);
      }
    }
    GroupListResponse.Builder response =
        GroupListResponse.newBuilder().setBrokerId(brokerId).setCoordinator(coordinated != null);
    groups.values().forEach(response::addGroups);
    // A group's totals include the topics that the caller cannot see.
    return response.setCoverage(coverage(covered, Scope.ALL)).build();
  }

  private static void addLag(GroupListing.Builder group, OffsetFetchResult offsets) {
    if (offsets.hasIdleMillis()
        && (!group.hasIdleMillis() || offsets.getIdleMillis() < group.getIdleMillis())) {
      group.setIdleMillis(offsets.getIdleMillis());
    }
    if (offsets.getCommitted() || offsets.getStartsAtBeginning()) {
      group.setPartitions(group.getPartitions() + 1);
      group.setLagRecords(group.getLagRecords() + offsets.getLagRecords());
      group.setLagMillis(Math.max(group.getLagMillis(), offsets.getLagMillis()));
      long left = offsets.getRetentionLeftMillis();
      // As an unsigned number, NEVER is larger than any duration.
      if (Long.compareUnsigned(left, group.getRetentionLeftMillis()) < 0) {
        group.setRetentionLeftMillis(left);
      }
    }
  }

  private void claim(RequestContext request, Responder responder) {
    ClaimRequest header = request.header(ClaimRequest.parser());
    check(header.getGroup(), header.getPartitionsCount());
    RequestLimits.checkDistinct(
        header.getPartitionsList(), item -> List.of(item.getTopicId(), item.getPartition()));
    String user = request.scope().user();
    // A result can have 1,000 ranges. Built early, those of a few pipelined requests would fill
    // the heap while each waits for its slowest partition.
    var writes = new PartitionWrites<Supplier<ClaimResult>>(partitions, timer, header.getContext());
    for (ClaimPartition item : header.getPartitionsList()) {
      writes.start(
          item.getTopicId(),
          item.getPartition(),
          (partition, done) ->
              PartitionMessages.claim(
                  partition, header.getGroup(), header.getMember(), user, item, done),
          error ->
              () ->
                  ClaimResult.newBuilder()
                      .setTopicId(item.getTopicId())
                      .setPartition(item.getPartition())
                      .setError(error)
                      .build());
    }
    writes.respond(
        responder,
        results ->
            ClaimResponse.newBuilder()
                .addAllResults(results.stream().map(Supplier::get).toList())
                .build());
  }

  private void commit(RequestContext request, Responder responder) {
    CommitRequest header = request.header(CommitRequest.parser());
    responder.respondWhenDone(
        request.connection().role() == Connection.Role.PEER
            ? commit(header)
            : registerAndCommit(header.toBuilder().setUser(request.scope().user()).build()));
  }

  /**
   * Has the coordinator list a tool's partitions as {@linkplain UsedPartitions used}. Those of a
   * member were listed with its assignment. It asks again after the commit, because the group may
   * have been deleted in between.
   *
   * <p>The marks of handled dead letters are exempt. They have no consumers, and must be stored
   * even when there is no memory for another group.
   */
  private CompletableFuture<CommitResponse> registerAndCommit(CommitRequest header) {
    if (header.getPartitionsList().stream().allMatch(item -> item.getClaimEpoch() != 0)
        || header.getGroup().equals(DeadLetterNames.PROGRESS_GROUP)) {
      return commit(header);
    }
    check(header.getGroup(), header.getPartitionsCount());
    return registerAtCoordinator(header, i -> mayBeStored(header.getPartitions(i)), false)
        .thenCompose(registered -> commit(header))
        .thenCompose(
            response ->
                registerAtCoordinator(header, i -> !response.getResults(i).hasError(), true)
                    .thenApply(registered -> response));
  }

  /** A commit that is bound to be rejected must not create a group. */
  private boolean mayBeStored(CommitPartition item) {
    var partition = PartitionMessages.find(partitions, item.getTopicId(), item.getPartition());
    return partition != null
        && partition.leaderTerm() != 0
        && (item.getUnchecked() || item.getOffset() <= partition.highWatermark());
  }

  /** Registers the partitions at the selected positions of a commit. */
  private CompletableFuture<?> registerAtCoordinator(
      CommitRequest header, IntPredicate selected, boolean stored) {
    var register =
        GroupRegisterRequest.newBuilder().setGroup(header.getGroup()).setUser(header.getUser());
    IntStream.range(0, header.getPartitionsCount())
        .filter(selected)
        .mapToObj(header::getPartitions)
        .forEach(
            item ->
                register.addPartitions(toWire(Uuids.of(item.getTopicId()), item.getPartition())));
    if (register.getPartitionsCount() == 0) {
      return CompletableFuture.completedFuture(null);
    }
    var request =
        LeaderCaller.Request.of(ApiKind.GROUP_REGISTER, register.build(), this::registerOffsets);
    var policy = LeaderCaller.Policy.noRetry(Deadlines.millisFor(header.getContext()));
    return leaderCaller
        .callCoordinator(request, policy)
        .exceptionally(
            failure -> {
              throw notRegistered(Errors.info(failure), stored);
            });
  }

  /** Gives the outcome of the commit. The coordinator's NOT_LEADER is not this partition's. */
  private static RejectedException notRegistered(ErrorInfo cause, boolean stored) {
    ErrorCode code = ErrorCode.of(cause.getCode());
    if (stored) {
      code = ErrorCode.OUTCOME_UNKNOWN;
    } else if (code.retriable()) {
      code = ErrorCode.NOT_READY;
    }
    return new RejectedException(
        code, "Cannot register the commit with the group coordinator: %s", cause.getText());
  }

  private CompletableFuture<BareResponse> registerOffsets(GroupRegisterRequest request) {
    var keys =
        request.getPartitionsList().stream()
            .map(item -> new PartitionKey(Uuids.of(item.getTopicId()), item.getPartition()))
            .toList();
    return coordinator
        .register(request.getGroup(), request.getUser(), keys)
        .thenApply(done -> BareResponse.getDefaultInstance());
  }

  /**
   * Commits offsets in partitions that this broker leads, on behalf of the user in the header.
   * Throws if the request is invalid.
   */
  public CompletableFuture<CommitResponse> commit(CommitRequest header) {
    check(header.getGroup(), header.getPartitionsCount());
    var writes = new PartitionWrites<CommitResult>(partitions, timer, header.getContext());
    for (CommitPartition item : header.getPartitionsList()) {
      writes.start(
          item.getTopicId(),
          item.getPartition(),
          (partition, done) ->
              PartitionMessages.commit(partition, header.getGroup(), header.getUser(), item, done),
          error ->
              CommitResult.newBuilder()
                  .setTopicId(item.getTopicId())
                  .setPartition(item.getPartition())
                  .setError(error)
                  .build());
    }
    return writes
        .results()
        .thenApply(results -> CommitResponse.newBuilder().addAllResults(results).build());
  }

  private void erase(RequestContext request, Responder responder) {
    responder.respondWhenDone(erase(request.header(GroupEraseRequest.parser())));
  }

  /** Erases offsets in partitions that this broker leads. Throws if the request is invalid. */
  public CompletableFuture<GroupEraseResponse> erase(GroupEraseRequest header) {
    check(header.getGroup(), header.getPartitionsCount());
    var writes = new PartitionWrites<GroupEraseResult>(partitions, timer, header.getContext());
    for (OffsetFetchPartition item : header.getPartitionsList()) {
      writes.start(
          item.getTopicId(),
          item.getPartition(),
          (partition, done) -> PartitionMessages.erase(partition, header, done),
          error ->
              GroupEraseResult.newBuilder()
                  .setTopicId(item.getTopicId())
                  .setPartition(item.getPartition())
                  .setError(error)
                  .build());
    }
    return writes
        .results()
        .thenApply(results -> GroupEraseResponse.newBuilder().addAllResults(results).build());
  }

  private void fetchOffsets(RequestContext request, Responder responder) {
    OffsetFetchRequest header = request.header(OffsetFetchRequest.parser());
    if (!header.getGroup().isEmpty()) {
      check(header.getGroup(), header.getPartitionsCount());
      RequestLimits.checkDistinct(header.getPartitionsList(), item -> item);
      responder.respondWhenDone(fetchOffsets(header, request.scope()));
    } else if (header.getPartitionsCount() == 1) {
      Scope scope = request.scope();
      responder.respondWhenDone(
          confirmLeader(header.getPartitions(0))
              .thenApplyAsync(leader -> offsetsOfPartition(header, scope, leader), readers));
    } else {
      throw RequestLimits.malformed(
          "A request without a group needs exactly one partition, not %d",
          header.getPartitionsCount());
    }
  }

  /** Reads one group's offsets in partitions that this broker leads. */
  public CompletableFuture<OffsetFetchResponse> fetchOffsets(OffsetFetchRequest header) {
    return fetchOffsets(header, Scope.ALL);
  }

  private CompletableFuture<OffsetFetchResponse> fetchOffsets(
      OffsetFetchRequest header, Scope scope) {
    String group = header.getGroup();
    OffsetFetchResponse.Builder response = OffsetFetchResponse.newBuilder();
    return CompletableFuture.supplyAsync(() -> select(header, scope, response), readers)
        .thenCompose(items -> Futures.inOrder(items.stream().map(this::confirmLeader).toList()))
        .thenApplyAsync(leaders -> offsetsOfGroup(group, leaders, response), readers);
  }

  /** A requested partition, with a failure unless a majority has confirmed its local leader. */
  private record Leader(OffsetFetchPartition item, @Nullable Partition partition, Status status) {}

  private CompletableFuture<Leader> confirmLeader(OffsetFetchPartition item) {
    var partition = PartitionMessages.find(partitions, item.getTopicId(), item.getPartition());
    if (partition == null) {
      var error = PartitionMessages.notFound(partitions, item.getTopicId(), item.getPartition());
      return CompletableFuture.completedFuture(new Leader(item, null, error));
    }
    return partition.confirmLeader().thenApply(status -> new Leader(item, partition, status));
  }

  private OffsetFetchResponse offsetsOfGroup(
      String group, List<Leader> leaders, OffsetFetchResponse.Builder response) {
    for (Leader leader : leaders) {
      response.addResults(
          leader.status() instanceof Failure error
              ? offsetError(leader.item(), error.toInfo())
              : readOffsets(group, requireNonNull(leader.partition()), 0));
    }
    return response.build();
  }

  private OffsetFetchResponse offsetsOfPartition(
      OffsetFetchRequest header, Scope scope, Leader leader) {
    OffsetFetchResponse.Builder response = OffsetFetchResponse.newBuilder();
    // Even an empty result needs a confirmed leader, because a stale one could miss groups.
    if (leader.status() instanceof Failure error) {
      return response.addResults(offsetError(leader.item(), error.toInfo())).build();
    }
    Partition partition = requireNonNull(leader.partition());
    for (String group : partition.groups().namesAfter(header.getAfterGroup())) {
      if (!scope.canSeeGroup(group)) {
        continue;
      }
      if (response.getResultsCount() == GROUPS_PER_PAGE) {
        return response.setMore(true).build();
      }
      response.addResults(readOffsets(group, partition, header.getProcessedFrom()));
    }
    return response.build();
  }

  private OffsetFetchResult readOffsets(String group, Partition partition, long processedFrom) {
    TopicEntry topic = metadata.state().topic(partition.id().topicId());
    long retentionMillis = topic == null ? 0 : topic.settings().getRetentionMillis();
    var result =
        PartitionMessages.readOffsets(
            partition, group, willStart(group, partition), retentionMillis, processedFrom)
            .toBuilder();
    long commitMillis =
        result.getStaged() ? clock.clusterMillis() : result.getCommitLogTimeMillis();
    idleMillis(group, commitMillis).ifPresent(result::setIdleMillis);
    return result.build();
  }

  private boolean willStart(String group, Partition partition) {
    MetadataState state = metadata.state();
    ConsumerGroupEntry entry = state.groups().get(group);
    TopicEntry topic = state.topic(partition.id().topicId());
    return entry != null && topic != null && entry.willStartIn(topic, partition.id().partition());
  }

  /** Returns the time since the group's last member or this commit, if either time is known. */
  private OptionalLong idleMillis(String group, long commitMillis) {
    ConsumerGroupEntry entry = metadata.state().groups().get(group);
    if (entry != null && entry.hasMembers()) {
      return OptionalLong.of(0);
    }
    long usedMillis = Math.max(commitMillis, entry == null ? 0 : entry.timeMillis());
    return usedMillis == 0
        ? OptionalLong.empty()
        : OptionalLong.of(Math.max(0, clock.clusterMillis() - usedMillis));
  }

  private OffsetFetchResult offsetError(OffsetFetchPartition item, ErrorInfo error) {
    UUID topicId = Uuids.orNull(item.getTopicId());
    TopicEntry topic = topicId == null ? null : metadata.state().topic(topicId);
    return OffsetFetchResult.newBuilder()
        .setTopic(topic == null ? "" : topic.name())
        .setTopicId(item.getTopicId())
        .setPartition(item.getPartition())
        .setError(error)
        .build();
  }

  /**
   * Returns the requested partitions. An empty request selects the partitions led here that know
   * the group, or that it has yet to start. It also selects local partitions without a leader, so
   * that they report an error instead of being silently skipped, and sets the response's coverage.
   */
  private List<OffsetFetchPartition> select(
      OffsetFetchRequest header, Scope scope, OffsetFetchResponse.Builder response) {
    if (header.getPartitionsCount() > 0) {
      return header.getPartitionsList();
    }
    if (!caughtUp.getAsBoolean()) {
      throw new RejectedException(ErrorCode.NOT_READY, "The broker is loading metadata");
    }
    List<OffsetFetchPartition> selected = new ArrayList<>();
    for (var key : leaders.withoutLeader(metadata.state())) {
      selected.add(toWire(key.topicId(), key.partition()));
    }
    List<Partition> led = ledPartitions();
    response.setCoverage(coverage(led, scope));
    for (Partition partition : led) {
      if (partition.groups().knows(header.getGroup()) || willStart(header.getGroup(), partition)) {
        selected.add(toWire(partition.id().topicId(), partition.id().partition()));
      }
    }
    return selected;
  }

  private List<Partition> ledPartitions() {
    return partitions.all().stream().filter(partition -> partition.leaderTerm() != 0).toList();
  }

  private Coverage coverage(List<Partition> led, Scope scope) {
    long all = 0;
    for (TopicEntry topic : metadata.state().topics()) {
      int visible = scope.canSeeTopic(topic.name()) ? topic.partitions().size() : 0;
      for (int partition = 0; partition < visible; partition++) {
        all += hash(topic.id(), partition);
      }
    }
    long ledHere =
        led.stream()
            .map(Partition::id)
            .filter(id -> scope.canSeeTopic(id.topicName()))
            .mapToLong(id -> hash(id.topicId(), id.partition()))
            .sum();
    return Coverage.newBuilder().setLed(ledHere).setAll(all).build();
  }

  /** Hashes a partition in the same way on all brokers. Sums of these rarely collide. */
  private static long hash(UUID topicId, int partition) {
    return UUID.nameUUIDFromBytes((topicId + "/" + partition).getBytes(UTF_8))
        .getMostSignificantBits();
  }

  private static OffsetFetchPartition toWire(UUID topicId, int partition) {
    return new PartitionKey(topicId, partition).toWire();
  }

  private void check(String group, int partitionCount) {
    RequestLimits.checkPartitions(partitionCount);
    checkName(group);
  }

  /** Throws unless a consumer group can have this name. */
  public void checkName(String group) {
    Optional<MetadataPart.Group> other = metadata.state().parts().group(group);
    if (other.isPresent()) {
      throw new RejectedException(
          ErrorCode.WRONG_GROUP_TYPE,
          "%s is a %s, not a consumer group; use another name",
          group,
          other.get().type());
    }
    GroupNames.validateFreeForm(group).throwIfFailed();
  }
}
