package io.millrace.kafka.group;

import static io.millrace.broker.cluster.CoordinatorRuntime.NEVER;
import static io.millrace.broker.common.Futures.inOrder;
import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.group.GroupCoordinator;
import io.millrace.broker.group.GroupService;
import io.millrace.broker.group.Heartbeat;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.state.GroupNames;
import io.millrace.common.ErrorCode;
import io.millrace.kafka.config.KafkaSettings;
import io.millrace.kafka.protocol.KafkaErrors;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.LeaveGroupResponseData.MemberResponse;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Holds the groups of Kafka clients while this broker is the metadata leader.
 *
 * <p>A loaded group is a cache of its metadata entry. It is discarded and loaded again when the
 * term changes, a write to the metadata log fails, or the native coordinator changes the entry, as
 * a forced reset does.
 *
 * <p>All state is confined to the thread of the {@link CoordinatorRuntime}, which {@link #submit}
 * enters.
 */
final class KafkaCoordinator
    implements CoordinatorRuntime.Coordinator, GroupService.ExternalGroups {

  private static final Logger LOG = LoggerFactory.getLogger(KafkaCoordinator.class);

  /** The heap usage of a loaded group without members. */
  private static final long GROUP_BYTES = 1024;

  private static final int MAX_ID_PREFIX_CHARS = 100;
  private static final Account COORDINATOR = new Account("the coordinator", true);

  private static final long TICK_MILLIS = 100;

  /** Suffices for a stable group, because each of its requests also handles the due timeouts. */
  private static final long STABLE_TICK_MILLIS = 1000;

  /** A group without members writes its unchanged offsets again after this time. */
  private static final long RENEWAL_MILLIS = 60_000;

  /** Enough to remember the last commit in about 20,000 partitions. */
  private static final long KNOWN_OFFSET_BYTES = 4 << 20;

  /** As in Kafka, a group with neither members nor offsets is deleted after this time. */
  private static final long EXPIRY_MILLIS = 600_000;

  /** A loaded group. */
  final class Group implements ClassicGroup.Environment, ProtocolMigration.Environment {
    final ReplicatedGroup replicated;
    final ClassicGroup membership;
    final ConsumerMembers consumers;
    final ProtocolMigration migration;
    private final String name;
    private final Quota.Charge memory;
    private long expiryMillis = runtime.nowMillis() + EXPIRY_MILLIS;
    private boolean deleting;
    private long renewedMillis = runtime.nowMillis();

    /** When the group needs its next tick, unless its entry changes first. */
    private long tickMillis;

    private @Nullable ConsumerGroupEntry entryAtTick;

    private Group(String name) {
      this.name = name;
      memory = nativeGroups.memory().open(entry() == null ? Quota.ANONYMOUS : entry().owner());
      replicated =
          new ReplicatedGroup(
              name,
              entry(),
              this::sharedEntry,
              new ClusterGroupStorage(services, runtime.term(), name, memory::owner),
              knownOffsetMemory);
      membership = new ClassicGroup(replicated.image(), this);
      consumers = new ConsumerMembers(name, this);
      migration = new ProtocolMigration(membership, consumers, replicated, this);
    }

    @Override
    public @Nullable ConsumerGroupEntry entry() {
      return KafkaCoordinator.this.entry(name);
    }

    /** Returns whether some members use {@code group.protocol=consumer}, or the last ones did. */
    boolean usesConsumerProtocol() {
      return entry() != null && entry().usesConsumerProtocol();
    }

    /** A deletion counts on the entry having no members, so it must not change. */
    private @Nullable ConsumerGroupEntry sharedEntry() {
      return usesConsumerProtocol() && !deleting ? entry() : null;
    }

    @Override
    public @Nullable PartitionKey resolve(TopicPartition partition) {
      return KafkaCoordinator.this.resolve(partition.topic(), partition.partition());
    }

    @Override
    public boolean hasConsumerInstance(String instance) {
      MemberEntry owner =
          usesConsumerProtocol() ? requireNonNull(entry()).byInstance(instance) : null;
      return owner != null && !ProxyMembers.isProxyMember(owner.id());
    }

    @Override
    public Map<PartitionKey, Long> mayHold(String member) {
      return nativeGroups.mayHold(name, member);
    }

    @Override
    public CompletableFuture<GroupHeartbeatResponse> send(Heartbeat heartbeat) {
      CompletableFuture<Message> response = new CompletableFuture<>();
      nativeGroups.heartbeat(heartbeat, response::complete);
      postponeExpiry();
      return response.thenApply(KafkaCoordinator::assignmentIn);
    }

    @Override
    public long nowMillis() {
      return runtime.nowMillis();
    }

    @Override
    public long initialDelayMillis() {
      return services.config().get(KafkaSettings.INITIAL_REBALANCE_DELAY);
    }

    @Override
    public String newMemberId(String prefix) {
      return prefix.length() > MAX_ID_PREFIX_CHARS
          ? UUID.randomUUID().toString()
          : prefix + "-" + UUID.randomUUID();
    }

    @Override
    public void reserve(long bytes) {
      // A rebalance drops the assignments. They stay charged, so that it can finish at the limit.
      try {
        grow(bytesWithoutMembers(List.of()) + bytes);
      } catch (LimitExceededException e) {
        throw rejection(Errors.GROUP_MAX_SIZE_REACHED, e);
      }
    }

    /** Keeps a consumer that commits, but is no member and makes no progress, from looking idle. */
    void renewOffsetsIfDue() {
      long retentionMillis = services.config().get(BrokerConfig.OFFSET_RETENTION_MILLIS);
      long dueAfterMillis =
          retentionMillis == 0 ? RENEWAL_MILLIS : Math.min(RENEWAL_MILLIS, retentionMillis / 10);
      if (nowMillis() - renewedMillis >= dueAfterMillis
          && membership.isUnused()
          && consumers.isEmpty()) {
        renewedMillis = nowMillis();
        replicated.requireRenewal();
      }
    }

    /** Charges the partitions that a commit is about to use, or throws if they do not fit. */
    void reserveOffsets(Collection<PartitionKey> partitions) {
      if (partitions.stream().anyMatch(replicated.known::isUnused)) {
        replicated.known.retainTopics(id -> state().topic(id) != null);
        try {
          grow(bytesWithoutMembers(partitions) + membership.bytes());
        } catch (LimitExceededException e) {
          throw rejection(Errors.POLICY_VIOLATION, e);
        }
      }
    }

    private long bytesWithoutMembers(Collection<PartitionKey> added) {
      return GROUP_BYTES + 2L * name.length() + replicated.known.bytesWith(added);
    }

    private void grow(long bytes) {
      if (bytes > memory.bytes()) {
        Limit.GROUP_BYTES.check(bytes);
        memory.resize(bytes);
      }
    }

    /** Charges the present size, or keeps a larger reservation until a rebalance has ended. */
    private void recharge() {
      long bytes = bytesWithoutMembers(List.of()) + membership.bytes();
      memory.set(membership.isRebalancing() ? Math.max(bytes, memory.bytes()) : bytes);
    }

    /** Kafka's group responses have no error message, so the explanation goes to the log. */
    private ApiException rejection(Errors error, LimitExceededException cause) {
      rejections.recordEvent(memory.owner(), "Group " + name + ": " + cause.text());
      return error.exception(cause.text());
    }

    @Override
    public CompletableFuture<Void> store(ClassicGroupImage image) {
      postponeExpiry();
      return replicated.store(image);
    }

    private void postponeExpiry() {
      expiryMillis = runtime.nowMillis() + EXPIRY_MILLIS;
    }

    /**
     * Throws unless the sender of an OffsetCommit may commit these partitions now.
     *
     * @param epoch the generation or the member epoch, or -1 if the sender is not a member
     */
    void checkCommit(
        String id, String instance, int epoch, long connectionId, Set<PartitionKey> partitions) {
      if (!migration.commitsAsClassic(id)
          && (epoch >= 0 || !requireNonNull(entry()).members().isEmpty())) {
        rejectOffsetsOfDeletedTopic(id, epoch, partitions);
        consumers.checkCommit(id, epoch, partitions);
        consumers.checkCommitOrder(id, connectionId);
      } else {
        membership.checkCommit(id, instance, epoch, connectionId);
      }
    }

    /**
     * Rejects the last commit of a member whose topic was deleted and created again. The request
     * names the topic, so its offsets would pass for those of the new one. After
     * STALE_MEMBER_EPOCH, Kafka's Java consumer would repeat the commit for five minutes, and would
     * not release the old partition meanwhile.
     */
    private void rejectOffsetsOfDeletedTopic(
        String id, int wireEpoch, Set<PartitionKey> partitions) {
      if (mayHold(id).keySet().stream().anyMatch(held -> state().topic(held.topicId()) == null)) {
        long epoch = MemberEpochs.fromWire(wireEpoch, requireNonNull(entry()).epoch());
        if (partitions.stream()
            .map(each -> state().topic(each.topicId()))
            .anyMatch(topic -> topic != null && topic.createdIndex() > epoch)) {
          throw Errors.UNKNOWN_TOPIC_OR_PARTITION.exception();
        }
      }
    }

    /**
     * Like {@link #checkCommit}, for a TxnOffsetCommit. Producers from before KIP-447 name no
     * member.
     */
    void checkTransactionalCommit(
        String id, String instance, int epoch, Set<PartitionKey> partitions) {
      if (migration.commitsAsClassic(id)) {
        membership.checkTransactionalCommit(id, instance, epoch);
      } else if (epoch >= 0 || (!consumers.isEmpty() && (!id.isEmpty() || instance != null))) {
        consumers.checkTransactionalCommit(id, epoch, partitions);
      }
    }

    /** Removes members of either protocol, and returns a result for each. */
    CompletableFuture<List<MemberResponse>> leave(List<MemberIdentity> leaving) {
      return membership
          .leave(leaving)
          .thenCompose(results -> inOrder(results.stream().map(this::orRemoveConsumer).toList()));
    }

    private CompletableFuture<MemberResponse> orRemoveConsumer(MemberResponse classic) {
      return classic.errorCode() == Errors.NONE.code() || consumers.isEmpty()
          ? CompletableFuture.completedFuture(classic)
          : consumers.remove(
              new MemberIdentity()
                  .setMemberId(classic.memberId())
                  .setGroupInstanceId(classic.groupInstanceId()));
    }

    private void tick() {
      membership.tick();
      consumers.removeFormerMembers();
      migration.tick();
      recharge();
      entryAtTick = entry();
      boolean changing =
          membership.isRebalancing()
              || !replicated.isIdle()
              || (membership.isBrokerAssigned() && !membership.isUnused());
      tickMillis = isIdle() ? NEVER : nowMillis() + (changing ? 0 : STABLE_TICK_MILLIS);
    }

    private boolean isIdle() {
      return !deleting && membership.isUnused() && consumers.isEmpty() && replicated.isIdle();
    }
  }

  private final BrokerServices services;
  private final ByteBudget knownOffsetMemory = new ByteBudget(KNOWN_OFFSET_BYTES);
  private final MetadataRaftGroup metadata;
  private final GroupService nativeGroups;
  private final CoordinatorRuntime runtime;
  private final Map<String, Group> groups = new HashMap<>();

  private final DeduplicatingErrorLog rejections = new DeduplicatingErrorLog(LOG);
  private final OffsetReadBudget reads = new OffsetReadBudget();

  /** Whether {@link #expire} is in progress for some group. */
  private boolean expiring;

  private boolean hasNewMetadata;

  /** The earliest time at which some group needs a tick, or expires. */
  private long dueMillis = NEVER;

  KafkaCoordinator(BrokerServices services) {
    this.services = services;
    metadata = services.metadataGroup();
    nativeGroups = services.groups().coordinator();
    runtime = services.coordinators();
  }

  void install() {
    nativeGroups.attach(this);
    runtime.add(this);
  }

  /** Returns the id of the broker that is the coordinator, or 0 if it is unknown. Thread-safe. */
  int brokerId() {
    return metadata.isReady() ? services.identity().id() : metadata.leader();
  }

  /** Runs an action on the coordinator thread, provided that a majority appears to be up. */
  <T> CompletableFuture<T> submit(Supplier<CompletableFuture<T>> action) {
    return runtime.submit(action, KafkaErrors::notServing);
  }

  /** Fails unless a majority confirms that this broker is still the coordinator. */
  CompletableFuture<Void> confirm() {
    return metadata
        .confirmLeader(runtime.term())
        .thenAccept(
            leading -> {
              if (!leading) {
                throw Errors.COORDINATOR_NOT_AVAILABLE.exception();
              }
            });
  }

  /** Returns the partition, or null if it does not exist. Thread-safe. */
  @Nullable PartitionKey resolve(String name, int index) {
    TopicEntry topic = state().topic(name);
    return topic == null || topic.partition(index) == null
        ? null
        : new PartitionKey(topic.id(), index);
  }

  MetadataState state() {
    return metadata.state();
  }

  @Nullable ConsumerGroupEntry entry(String name) {
    return state().groups().get(name);
  }

  /** Returns the native coordinator's response to a heartbeat, or throws Kafka's error for it. */
  static GroupHeartbeatResponse assignmentIn(Message response) {
    if (response instanceof GroupHeartbeatResponse assignment) {
      return assignment;
    }
    throw KafkaErrors.ofGroup(((BareResponse) response).getContext().getError());
  }

  /** Throws if no kind of group can have this name. */
  static void checkSyntax(String name) {
    if (GroupNames.validateFreeForm(name) instanceof Failure problem) {
      throw Errors.INVALID_GROUP_ID.exception(problem.message());
    }
  }

  /** Throws if a name cannot be used for a consumer group. Thread-safe. */
  void checkName(String name) {
    checkName(name, Errors.GROUP_ID_NOT_FOUND);
  }

  /** Like {@link #checkName(String)}, with the error for the name of a queue. */
  void checkName(String name, Errors conflict) {
    checkSyntax(name);
    Optional<MetadataPart.Group> other = state().parts().group(name);
    if (other.isPresent()) {
      String problem =
          "Group %s is not a consumer group, but a %s. Use a share consumer, or another group.id"
              .formatted(name, other.get().type());
      rejections.recordEvent("queue", problem); // Classic responses have no error message.
      throw conflict.exception(problem);
    }
  }

  /**
   * Returns a group for reading. One that Kafka's consumers do not use, such as a queue, has no
   * members and is not kept.
   *
   * <p>Timeouts that are due take effect first. Kafka's timers are exact, so a client that has
   * waited for a session to expire expects the member to be gone, and not only at the next tick.
   */
  Group get(String name) {
    checkSyntax(name);
    Group group = load(name);
    if (group == null) {
      return new Group(name);
    }
    group.membership.tick();
    if (!group.isIdle()) {
      tickSoon(group);
    }
    return group;
  }

  /**
   * Returns a group for writing, and creates it if necessary.
   *
   * @param user pays for the group if it is new
   * @param conflict the error to throw if the group has native members
   */
  Group acquire(String name, String user, Errors conflict) {
    Group group = acquire(get(name), conflict);
    group.memory.adopt(user);
    if (entry(name) == null && group.memory.bytes() == 0) {
      try {
        group.memory.resize(GROUP_BYTES + GroupCoordinator.EMPTY_GROUP_BYTES);
      } catch (LimitExceededException e) {
        if (group.isIdle()) {
          unload(name);
        }
        throw group.rejection(Errors.POLICY_VIOLATION, e);
      }
    }
    return group;
  }

  /** Keeps a group loaded, whatever the quota. */
  private Group acquire(Group group, Errors conflict) {
    String name = group.name;
    checkName(name);
    ConsumerGroupEntry entry = entry(name);
    if (entry != null && !entry.members().isEmpty() && !entry.usesConsumerProtocol()) {
      throw conflict.exception(
          "Group %s has native clients as members. Stop them, or use another group.id"
              .formatted(name));
    }
    if (group.deleting || nativeGroups.isFrozen(name)) {
      throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
    }

    groups.put(name, group);
    tickSoon(group);
    group.postponeExpiry();
    return group;
  }

  /**
   * Loads a group unless its cached state is current. Returns null if Kafka clients do not use it.
   */
  private @Nullable Group load(String name) {
    ConsumerGroupEntry entry = entry(name);
    Group cached = groups.get(name);
    if (cached != null
        && !cached.replicated.followNativeCoordinator()
        && cached.replicated.isStale(entry)) {
      unload(name);
    } else if (cached != null && entry != null) {
      cached.replicated.known.follow(entry);
    }
    if (runtime.term() != 0 && isStored(name) && !groups.containsKey(name)) {
      tickSoon(groups.computeIfAbsent(name, Group::new));
    }
    return groups.get(name);
  }

  private void tickSoon(Group group) {
    group.tickMillis = 0;
    dueMillis = 0;
  }

  private boolean isStored(String name) {
    ConsumerGroupEntry entry = entry(name);
    return entry != null && entry.classic() != null;
  }

  private void unload(String name) {
    Group group = groups.remove(name);
    requireNonNull(group).membership.close();
    group.replicated.close();
    group.memory.set(0);
  }

  @Override
  public void offsetsRegistered(String name, Collection<PartitionKey> partitions) {
    Group group = groups.get(name);
    if (group != null) {
      partitions.forEach(group.replicated.known::use);
      partitions.forEach(group.replicated::forget);
    }
  }

  @Override
  public Optional<GroupDescribeResponse> describe(String name) {
    return Optional.ofNullable(load(name))
        .filter(
            group -> !group.usesConsumerProtocol() && !group.membership.protocolType().isEmpty())
        .map(
            group ->
                GroupDescriptions.toNative(name, group.membership, state(), runtime.nowMillis()));
  }

  /** Reads committed offsets, within the reader's share of the {@link OffsetReadBudget}. */
  CompletableFuture<ReplicatedGroup.Offsets> read(
      Group group, Collection<PartitionKey> partitions, Account reader) {
    return reads.run(reader, partitions.size(), () -> group.replicated.read(partitions));
  }

  /**
   * Deletes a group's offsets in some partitions of a topic. Completes with Kafka's error code,
   * which is {@code GROUP_SUBSCRIBED_TO_TOPIC} if a member reads the topic.
   */
  CompletableFuture<Errors> deleteOffsets(
      String name, TopicEntry topic, Collection<PartitionKey> partitions) {
    return services
        .groupAdministration()
        .deleteOffsets(name, topic, partitions, LeaderCaller.Policy.IDEMPOTENT)
        .handle(
            (deleted, failure) -> {
              if (failure == null) {
                return Errors.NONE;
              }
              ErrorInfo error = FatalErrorHandler.toError(failure);
              return ErrorCode.of(error.getCode()) == ErrorCode.GROUP_ACTIVE
                  ? Errors.GROUP_SUBSCRIBED_TO_TOPIC
                  : Errors.forException(KafkaErrors.ofGroup(error));
            });
  }

  /** Deletes a group without members, and its offsets. Joins and commits must wait meanwhile. */
  CompletableFuture<Void> delete(String name, Account caller) {
    return delete(GroupDeleteRequest.newBuilder().setGroup(name).build(), caller);
  }

  private CompletableFuture<Void> delete(GroupDeleteRequest request, Account caller) {
    Group group = acquire(get(request.getGroup()), Errors.NON_EMPTY_GROUP);
    if (!group.membership.members().isEmpty() || !group.consumers.isEmpty()) {
      throw Errors.NON_EMPTY_GROUP.exception();
    }
    var deleted =
        reads.run(caller, state().partitionKeys().size(), () -> deleteIfExists(group, request));
    group.deleting = true;
    return deleted.whenCompleteAsync((done, failure) -> group.deleting = false, runtime);
  }

  private CompletableFuture<Void> deleteIfExists(Group group, GroupDeleteRequest request) {
    CompletableFuture<Void> exists =
        group.entry() != null
            ? group.replicated.awaitStored()
            : group
                .replicated
                .read(state().partitionKeys())
                .thenAccept(
                    offsets -> {
                      if (offsets.all().isEmpty()) {
                        throw Errors.GROUP_ID_NOT_FOUND.exception();
                      }
                    });

    return exists.thenCompose(
        done ->
            services
                .groupAdministration()
                .delete(request)
                .<Void>thenApply(response -> null)
                .exceptionally(
                    failure -> {
                      throw KafkaErrors.ofGroup(FatalErrorHandler.toError(failure));
                    }));
  }

  /**
   * Deletes an idle group if it has no offsets. That reads all partitions, so groups take turns.
   */
  private void expire(Group group) {
    expiring = true;
    group.expiryMillis = NEVER;
    group.replicated.requireNewEpoch();
    // The conditions keep an offset that a tool commits in the meantime.
    var request = GroupDeleteRequest.newBuilder().setGroup(group.name);
    request
        .getExpiryBuilder()
        .setEpoch(group.entry() == null ? 0 : group.entry().epoch())
        .setCutoffMillis(services.clock().clusterMillis());
    group
        .replicated
        .read(state().partitionKeys())
        .thenCompose(
            offsets -> {
              boolean untouched = load(group.name) == group && group.expiryMillis == NEVER;
              return untouched && offsets.all().isEmpty() && offsets.staged().isEmpty()
                  ? delete(request.build(), COORDINATOR)
                  : CompletableFuture.completedFuture(null);
            })
        .whenComplete(
            (done, failure) -> {
              expiring = false;
              tickSoon(group);
              if (failure != null) {
                FatalErrorHandler.reportIfError(failure);
                LOG.debug("Postponing the expiry of group {}", group.name, failure);
                group.postponeExpiry();
              }
            });
  }

  @Override
  public void start(long term) {
    metadataChanged();
  }

  @Override
  public void metadataChanged() {
    hasNewMetadata = true;
    dueMillis = 0;
  }

  @Override
  public long dueMillis(long nowMillis) {
    return Math.max(dueMillis, nowMillis + TICK_MILLIS);
  }

  @Override
  public void tick() {
    long now = runtime.nowMillis();
    boolean checksEntries = hasNewMetadata;
    hasNewMetadata = false;
    if (checksEntries) {
      // Sessions must expire even in a group that gets no requests.
      state().groups().keySet().stream()
          .filter(name -> !groups.containsKey(name))
          .forEach(this::load);
    }
    for (Group group : List.copyOf(groups.values())) {
      if (now >= group.tickMillis || (checksEntries && group.entry() != group.entryAtTick)) {
        tick(load(group.name));
      }
    }
    dueMillis = NEVER;
    for (Group group : List.copyOf(groups.values())) {
      if (!expiring && now >= group.expiryMillis && group.isIdle()) {
        expire(group);
      }
      // A group that is in use cannot expire before its next tick.
      dueMillis =
          Math.min(dueMillis, group.tickMillis == NEVER ? group.expiryMillis : group.tickMillis);
    }
  }

  private void tick(@Nullable Group group) {
    if (group != null && group.isIdle() && !isStored(group.name)) {
      unload(group.name);
    } else if (group != null) {
      group.tick();
    }
  }

  @Override
  public void stop() {
    List.copyOf(groups.keySet()).forEach(this::unload);
  }
}
