package io.millrace.client.internal.group;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.errors.AuthenticationException;
import io.millrace.client.errors.AuthorizationException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Counters;
import io.millrace.client.internal.engine.Session;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.group.AssignedPartition.AwaitingCommit;
import io.millrace.client.internal.group.AssignedPartition.State;
import io.millrace.client.internal.group.Membership.Assigned;
import io.millrace.client.internal.group.Membership.PartitionId;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.MemberNote;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One member's participation in a consumer group. The session claims assigned partitions, moves
 * their records from the {@link Fetcher} to a {@link Dispatcher}, records acknowledgements, and
 * releases revoked partitions.
 *
 * <p>A lost partition delivers no more records, and results that arrive for it later are never
 * committed: {@link #acknowledge} checks the claim under the same lock that closes the partition.
 *
 * <p>Methods require the {@link SessionLock} unless they state otherwise. The fetcher's lock may be
 * acquired while it is held.
 */
public final class GroupSession implements Session {

  private static final Logger LOG = LoggerFactory.getLogger(GroupSession.class);

  public final Revocations revocations;

  final ClientContext context;
  final ConsumerConfig config;
  final String memberId = UUID.randomUUID().toString();
  final SessionLock lock = new SessionLock();
  final Membership membership = new Membership();
  final Map<TopicPartition, AssignedPartition> partitions = new LinkedHashMap<>();
  final Commits commits;

  /** Signalled when a commit finishes or a partition is closed. */
  final Condition changed = lock.newCondition();

  private final Counters counters = new Counters();
  private final Fetcher fetcher;
  private final CoordinatorClient coordinator;
  private final Claims claims;
  private final Runnable metadataListener = () -> lock.run(this::checkTopics);
  private final Set<String> missingTopics = new TreeSet<>();
  private final long startNanos = Ticks.now();
  private final CompletableFuture<Void> left = new CompletableFuture<>();

  @SuppressWarnings("NullAway.Init") // Set by start.
  private Dispatcher dispatcher;

  private boolean closing;
  private boolean stopped;
  private @Nullable MillraceException fatalError;

  /**
   * @param defaultPrefetch how many records to prefetch at least, unless the application has chosen
   */
  public GroupSession(ClientContext context, ConsumerConfig config, int defaultPrefetch) {
    Prefetch prefetch = config.prefetch();
    if (prefetch.records() == Prefetch.DEFAULT_RECORDS) {
      int records = Math.max(prefetch.records(), defaultPrefetch);
      prefetch = new Prefetch(records, prefetch.bytes(), prefetch.maxPollRecords());
    }

    this.context = context;
    this.config = config;
    ReaderConfig fetchConfig =
        ReaderConfig.builder().prefetch(prefetch).dataLossPolicy(config.dataLossPolicy()).build();
    this.fetcher = new Fetcher(context, fetchConfig, config.group(), memberId);
    this.claims = new Claims(this);
    this.revocations = new Revocations(this);
    this.commits = new Commits(this);
    this.coordinator = new CoordinatorClient(this);
  }

  /** Joins the group. Called once, without the lock. */
  public void start(Dispatcher dispatcher) {
    this.dispatcher = dispatcher;
    context.metadata().addListener(metadataListener);
    config.topics().forEach(context.metadata()::track);
    context.metadata().refresh(); // A missing topic may be tracked already.
    lock.run(coordinator::start);
  }

  @Override
  public SessionLock lock() {
    return lock;
  }

  public ConsumerConfig config() {
    return config;
  }

  public Fetcher fetcher() {
    return fetcher;
  }

  /** Returns a log for the warnings of one kind. */
  public RateLimitedLog newLog() {
    return new RateLimitedLog(LOG, "Group " + config.group(), lock::defer);
  }

  /** Returns the records that the application has processed and not acknowledged. */
  public Stream<PendingRecord> awaitingAck() {
    return partitions.values().stream()
        .flatMap(partition -> partition.awaitingAck.values().stream())
        .filter(record -> record.processed);
  }

  /** Returns the number of records that are queued, parked or being processed. */
  public long unacknowledged() {
    int parked = partitions.values().stream().mapToInt(each -> each.parkedRecords).sum();
    return fetcher.unacknowledged() + parked;
  }

  public Counters counters() {
    return counters;
  }

  /** Runs a task under the lock after a delay, unless the client is closed first. */
  public void schedule(Runnable task, long delayNanos) {
    context.schedule(() -> lock.run(task), delayNanos);
  }

  // Assignment

  void apply(Membership.Changes changes) {
    changes.lost().forEach(id -> find(id).ifPresent(p -> lose(p, "the membership has ended")));
    changes.release().forEach(id -> find(id).ifPresent(this::beginRelease));
    changes.claim().forEach(this::claim);
  }

  private Optional<AssignedPartition> find(PartitionId id) {
    return partitions.values().stream().filter(p -> p.assignment.id().equals(id)).findFirst();
  }

  private void claim(Assigned assignment) {
    var partition = new AssignedPartition(assignment, this);
    AssignedPartition sameName = partitions.get(partition.name);
    if (sameName != null && !sameName.topicId().equals(partition.topicId())) {
      lose(sameName, "the topic was deleted and recreated");
    }
    partitions.put(partition.name, partition);

    fetcher.expectPartitions(membership.held());
    claims.start(partition);
    if (closing) {
      beginRelease(partition);
    }
  }

  /** Starts consuming a partition from the progress stored by its leader. */
  void onClaimed(AssignedPartition partition, ClaimResult result, List<ProcessedRange> ranges) {
    partition.startAt(new ProcessedOffsets(result.getOffset(), ranges), true);
    if (partition.state == State.RELEASING) {
      commits.flush();
      return;
    }
    long recordsLost = result.getRecordsLost();
    if (recordsLost > 0 && config.dataLossPolicy() == DataLossPolicy.SKIP) {
      LOG.warn(
          "Group {}: retention deleted {} unprocessed records of {}; skipping to offset {}",
          config.group(),
          recordsLost,
          partition,
          result.getLogStartOffset());
      counters.lostBeforeClaim += recordsLost;
      partition.progress().skipTo(result.getLogStartOffset());
      reportRecordsLost(partition, recordsLost);
    }
    startFetching(partition);
    if (!partition.announced) {
      partition.announced = true;
      long offset = partition.progress().position();
      LOG.info("Group {}: consuming {} from offset {}", config.group(), partition, offset);
      partition.awaitsAnnouncement = revocations.hearsAssignments;
      revocations.queue(
          () -> config.rebalanceListener().onAssigned(partition.name, offset),
          () -> onAnnounced(partition.name));
    }
  }

  private void onAnnounced(TopicPartition name) {
    AssignedPartition current = partitions.get(name); // The listener may have sought.
    if (current != null) {
      current.awaitsAnnouncement = false;
      fetcher.wakeup();
    }
  }

  private void startFetching(AssignedPartition partition) {
    partition.state = State.ACTIVE;
    partition.fetch =
        fetcher.add(
            partition.name,
            partition.topicId(),
            partition.progress().position(),
            partition.assignment.claimEpoch(),
            partition);
    if (partition.paused) {
      partition.fetch().pause();
    }
    fetcher.wakeup();
  }

  /** Stops delivery. The final commit follows when the records in flight have finished. */
  private void beginRelease(AssignedPartition partition) {
    if (partition.isAssigned()) {
      partition.state = State.RELEASING;
      partition.fetch().remove();
      withdraw(partition);
      if (!partition.isSeeking()) {
        revocations.add(partition);
      }
      commits.flush();
    } else if (partition.state == State.CLAIMING) {
      // A claim in flight may still be granted, and must then be released.
      partition.state = State.RELEASING;
      if (partition.request == null) {
        lose(partition, "revoked before it was claimed");
      }
    }
  }

  /** Completes a release after its final commit has succeeded. */
  void onReleased(AssignedPartition partition) {
    close(partition);
    announceEnd(partition, listener -> listener.onReleased(partition.name));
    returnToCoordinator(partition);
  }

  /** Gives up a partition immediately, without a final commit. */
  void lose(AssignedPartition partition, String reason) {
    LOG.info("Group {}: lost {}: {}", config.group(), partition, reason);
    closeAsLost(partition);
    announceEnd(partition, listener -> listener.onLost(partition.name));
    returnToCoordinator(partition);
  }

  /** Reports a newer claim to the coordinator, which issues a higher epoch or another owner. */
  void onClaimFenced(AssignedPartition partition, long fenceEpoch) {
    Assigned assignment = partition.assignment;
    List<Assigned> next = membership.rejected(assignment.id(), assignment.claimEpoch(), fenceEpoch);
    lose(partition, "fenced by claim epoch " + fenceEpoch);
    next.forEach(this::claim);
  }

  /**
   * Repeats the claim after the leader has rejected the claim epoch or the position. The response
   * either gives the offset to continue from or shows that another member owns the partition.
   */
  void reclaim(AssignedPartition partition, MillraceException error) {
    if (partition.state == State.RELEASING) {
      lose(partition, error.getMessage());
      return;
    }
    LOG.warn("Group {}: claiming {} again: {}", config.group(), partition, error.getMessage());
    if (partition.rewind || partition.isSeeking()) {
      String text = "the seek in " + partition + " is discarded: " + error.text();
      reportError(new MillraceException(error.code(), text, error));
    }
    closeAsLost(partition);
    if (error.code() == ErrorCode.CLAIM_FENCED || partition.hasUncommittedAcks()) {
      announceEnd(partition, listener -> listener.onLost(partition.name));
    }
    claims.start(replace(partition));
  }

  /** Drops a partition and claims it again, so that its leader decides what is processed. */
  public void reclaimIfClaimed(AssignedPartition partition, MillraceException reason) {
    if (partition.isClaimed()) {
      reclaim(partition, reason);
    }
  }

  private AssignedPartition replace(AssignedPartition closed) {
    var next = new AssignedPartition(closed.assignment, this);
    next.paused = closed.paused;
    next.announced = closed.announced;
    next.awaitsAnnouncement = closed.awaitsAnnouncement;
    partitions.put(next.name, next);
    return next;
  }

  private void returnToCoordinator(AssignedPartition partition) {
    Assigned assignment = partition.assignment;
    membership.released(assignment.id(), assignment.claimEpoch()).forEach(this::claim);
    fetcher.expectPartitions(membership.held());

    coordinator.heartbeatNow();
  }

  private void closeAsLost(AssignedPartition partition) {
    partition.lost = true;
    if (partition.hasUncommittedAcks()) {
      commits.onProgressLost(partition);
    }
    close(partition);
  }

  private void close(AssignedPartition partition) {
    partition.state = State.CLOSED;
    partitions.remove(partition.name, partition);
    if (partition.fetch != null) {
      partition.fetch().remove();
    }
    if (partition.atMostOnce) {
      // Queued records are already committed. No other member will get them, so they stay queued.
      partition.awaitingCommit.forEach(awaiting -> awaiting.record().settle());
      partition.awaitingCommit.clear();
    } else {
      withdraw(partition);
    }
    // Later manual acks are rejected and cannot release the credit.
    List.copyOf(partition.awaitingAck.values()).forEach(PendingRecord::settle);
    changed.signalAll();
  }

  /** Leaves the records that the application has not seen to the partition's next owner. */
  private void withdraw(AssignedPartition partition) {
    List<PendingRecord> undelivered = new ArrayList<>(dispatcher.withdraw(partition));
    partition.awaitingCommit.forEach(awaiting -> undelivered.add(awaiting.record()));
    partition.awaitingCommit.clear();
    undelivered.forEach(PendingRecord::settle);
    if (partition.atMostOnce && !undelivered.isEmpty()) {
      List<Long> offsets = undelivered.stream().map(each -> each.record().offset()).toList();
      partition.rewindOnRelease = partition.progress().reopen(offsets);
      if (!partition.rewindOnRelease) {
        LOG.warn(
            "Group {}: dropping {} at-most-once records of {}; undoing their commit needs too many gaps",
            config.group(),
            offsets.size(),
            partition);
        counters.dropped += offsets.size();
      }
    }
  }

  /** Drops the partitions of deleted topics and reports subscribed topics that do not exist. */
  private void checkTopics() {
    ClusterView view = context.metadata().view();
    for (AssignedPartition partition : List.copyOf(partitions.values())) {
      // The topic was in the metadata when it was claimed, and metadata never moves backwards.
      TopicView topic = view.topic(partition.name.topic());
      if (partition.isClaimed() && (topic == null || !topic.id().equals(partition.topicId()))) {
        lose(partition, "the topic was deleted");
      }
    }
    for (String topic : config.topics()) {
      if (view.topic(topic) != null) {
        missingTopics.remove(topic);
      } else if (context.metadata().reportedUnknownNanos(topic) >= startNanos
          && missingTopics.add(topic)) {
        String message = missingTopic(topic);
        LOG.warn("Group {}: {}", config.group(), message);
        reportError(new UnknownTopicException(topic, message));
        coordinator.heartbeatNow();
      }
    }
  }

  private static String missingTopic(String topic) {
    return "subscribed topic '" + topic + "' does not exist; check the name or create the topic";
  }

  // Records

  /**
   * Gives notice of revoked partitions, and moves fetched records to the dispatcher. Called by one
   * thread at a time, without the lock.
   */
  public void takeRecords(int maxRecords) {
    revocations.giveNotices();
    List<Fetcher.Delivery> fetched = fetcher.take(maxRecords);
    lock.run(
        () -> {
          accept(fetched);
          for (AssignedPartition partition : List.copyOf(partitions.values())) {
            if (partition.isSeeking() && partition.onlyAwaitsAcks()) {
              finishSeek(partition);
            }
            checkFetchState(partition);
          }
        });
  }

  private void accept(List<Fetcher.Delivery> fetched) {
    List<PendingRecord> records = new ArrayList<>(fetched.size());
    for (Fetcher.Delivery delivery : fetched) {
      AssignedPartition partition = (AssignedPartition) delivery.handle().filter();
      if (!partition.isActive()) {
        delivery.handle().release(1, Fetcher.sizeOf(delivery.record()), 0);
        continue;
      }
      PendingRecord record = new PendingRecord(partition, delivery.record());
      if (partition.atMostOnce) {
        partition.progress().done(delivery.record().offset());
        partition.awaitingCommit.add(new AwaitingCommit(record, partition.progress().version()));
      } else {
        records.add(record);
      }
    }
    dispatcher.enqueue(records);
    if (config.ackMode() == AckMode.AT_MOST_ONCE && !fetched.isEmpty()) {
      commits.flush();
    }
  }

  /** Dispatches the at-most-once records that were waiting for a commit. */
  void onCommitted(AssignedPartition partition) {
    counters.commits++;
    List<PendingRecord> records = partition.takeCommitted();
    if (!records.isEmpty()) {
      dispatcher.enqueue(records);
      fetcher.wakeup();
    }
  }

  /**
   * Resumes the partition's fetches if possible, and handles data loss and fetch errors. Only the
   * thread that takes records resumes a partition. Another thread could do so just before the
   * filter's pause takes effect, which would stall the partition.
   */
  private void checkFetchState(AssignedPartition partition) {
    if (!partition.isActive()) {
      return;
    }
    partition.gapLimitReached &= !partition.progress().mayTake();
    Fetcher.Status status = partition.fetch().status();
    if (status.paused()
        && !partition.gapLimitReached
        && !partition.paused
        && !partition.awaitsAnnouncement) {
      partition.fetch().resume();
    }
    partition.outOfCredit = status.outOfCredit() || partition.gapLimitReached;
    partition.fetchPosition = status.position();
    long version = partition.progress().version();
    partition.progress().skipTo(partition.fetchPosition);
    if (partition.skippedRecords || partition.progress().version() != version) {
      partition.skippedRecords = false;
      commits.onProgress(partition);
    }
    long recordsLost = status.recordsLost() - partition.reportedRecordsLost;
    if (recordsLost > 0) {
      partition.reportedRecordsLost += recordsLost;
      reportRecordsLost(partition, recordsLost);
    }
    MillraceException error = status.failure();
    if (error != null && partition.readError == null) {
      onFetchError(partition, error);
    }
  }

  private void onFetchError(AssignedPartition partition, MillraceException error) {
    checkTopics(); // The fetcher may notice a deleted topic before the metadata listener runs.
    if (!partition.isActive()) {
      return;
    }
    if (GroupErrors.requiresNewClaim(error)) {
      reclaim(partition, error);
    } else if (error instanceof AuthenticationException
        || error instanceof AuthorizationException) {
      fail(error);
    } else {
      partition.readError = error;
      partition.waitingSinceNanos = Ticks.now();
      LOG.error("Group {}: stopped consuming {}", config.group(), partition, error);
      reportError(error);
      coordinator.heartbeatNow();
    }
  }

  /**
   * Throws the read error of a partition, if there is one.
   *
   * @param repeat whether to throw an error that has been thrown before
   * @param hasQueuedRecords identifies partitions whose earlier records must be delivered first,
   *     because a seek past the error would skip them
   */
  public void throwReadError(boolean repeat, Predicate<AssignedPartition> hasQueuedRecords) {
    for (AssignedPartition partition : partitions.values()) {
      boolean due = partition.readError != null && (repeat || !partition.readErrorThrown);
      if (due
          && partition.isActive()
          && partition.awaitingCommit.isEmpty()
          && !hasQueuedRecords.test(partition)) {
        partition.readErrorThrown = true;
        throw partition.readError;
      }
    }
  }

  /** Returns the pending record that the application received as this instance, or null. */
  public @Nullable PendingRecord findPending(ConsumerRecord<?, ?> record) {
    AssignedPartition partition = partitions.get(record.topicPartition());
    PendingRecord pending = partition == null ? null : partition.awaitingAck.get(record.offset());
    return pending != null && pending.delivered() == record && !pending.isAcknowledged()
        ? pending
        : null;
  }

  /** Marks a record as processed, so that the next commit includes it. */
  public void acknowledge(PendingRecord record) {
    acknowledge(List.of(record));
  }

  /**
   * Marks records as processed. Consecutive records of one partition release their credit together,
   * because each release takes the fetcher's lock.
   */
  public void acknowledge(List<PendingRecord> records) {
    int credit = 0;
    long bytes = 0;
    for (int i = 0; i < records.size(); i++) {
      AssignedPartition partition = records.get(i).partition();
      markProcessed(records.get(i));
      if (records.get(i).stopTracking()) {
        credit += records.get(i).credit();
        bytes += records.get(i).bytes();
      }
      if (i + 1 == records.size() || records.get(i + 1).partition() != partition) {
        partition.releaseCredit(credit, bytes);
        if (partition.parkedRecords > 0 && !records.get(i).givenUp) {
          partition.succeededNanos = Ticks.now();
        }
        commits.onProgress(partition);
        credit = 0;
        bytes = 0;
      }
    }
  }

  private void markProcessed(PendingRecord record) {
    AssignedPartition partition = record.partition();
    if (record.isStale() || record.isSettled()) {
      counters.staleResults++;
      if (partition.lost) {
        commits.onProgressLost(partition);
      }
    } else if (!partition.atMostOnce) {
      partition.progress().done(record.record().offset());
      partition.progress().skipTo(partition.fetchPosition);
      partition.acknowledgedVersion = partition.progress().version();
      if (partition.gapLimitReached) {
        fetcher.wakeup();
      }
    }
  }

  /** Notes that the application has processed records, and has yet to acknowledge them. */
  public void awaitAcks(List<PendingRecord> records) {
    records.forEach(PendingRecord::awaitAck);
    revocations.check();
  }

  /**
   * Like {@link #awaitAcks}, for a transactional handler. Does nothing if the record has its ack.
   */
  public void hold(PendingRecord record) {
    if (record.hold() && !record.partition().isActive()) {
      fetcher.wakeup(); // A notice or a seek may have waited for this call.
    }
  }

  /** Leaves a record of a partition that is no longer active to the next owner. */
  public void abandon(PendingRecord record) {
    record.settle();
    commits.onProgress(record.partition());
  }

  // Operations of the application

  /** Blocks until all acknowledged records are committed. Called without the lock. */
  public void commit(long timeoutMillis) {
    commits.commitAndWait(timeoutMillis);
  }

  public Set<TopicPartition> assignment() {
    Set<TopicPartition> active = new LinkedHashSet<>(partitions.keySet());
    active.removeIf(name -> !requireNonNull(partitions.get(name)).isAssigned());
    return active;
  }

  public void checkAssigned(Collection<TopicPartition> names) {
    checkOpen();
    for (TopicPartition name : Checks.notNull("partitions", names)) {
      if (!partitions.containsKey(name) || !partitions.get(name).isAssigned()) {
        throw new IllegalStateException(
            name + " is not assigned to this consumer; its assignment is " + assignment());
      }
    }
  }

  public void setPaused(Collection<TopicPartition> names, boolean paused) {
    checkAssigned(names);
    for (TopicPartition name : names) {
      AssignedPartition partition = partitions.get(name);
      requireNonNull(partition).paused = paused;
      if (paused) {
        partition.fetch().pause();
      }
    }
    fetcher.wakeup();
  }

  /** Continues from these offsets at once. The results of the records in flight are ignored. */
  public void seek(Map<TopicPartition, Long> offsets) {
    checkAssigned(offsets.keySet());
    offsets.forEach((name, offset) -> restartAt(requireNonNull(partitions.get(name)), offset));
    commits.flush();
  }

  /**
   * Stops these partitions, and continues from the offsets once the records in flight have their
   * results. It does not wait, because the caller may be a handler or a callback that they need.
   */
  public void seekAfterResults(Map<TopicPartition, Long> offsets) {
    checkAssigned(offsets.keySet());
    offsets.forEach(
        (name, offset) -> {
          AssignedPartition partition = requireNonNull(partitions.get(name));
          partition.seekOffset = offset;
          partition.fetch().remove();
          withdraw(partition);
        });
    fetcher.wakeup();
  }

  private void finishSeek(AssignedPartition previous) {
    boolean revoked = !previous.isAssigned();
    AssignedPartition partition = restartAt(previous, previous.seekOffset);
    if (revoked) {
      beginRelease(partition);
    }
    commits.flush();
  }

  private AssignedPartition restartAt(AssignedPartition previous, long offset) {
    close(previous);
    AssignedPartition partition = replace(previous);
    partition.predecessor = previous.request != null ? previous : previous.predecessor;
    partition.rewind = true;
    partition.startAt(new ProcessedOffsets(offset, List.of()), false);
    startFetching(partition);
    return partition;
  }

  /** Returns false if a seek still waits for records after the timeout. */
  public boolean awaitSeeks(long timeoutMillis) {
    List<AssignedPartition> seeking =
        partitions.values().stream().filter(AssignedPartition::isSeeking).toList();
    return await(() -> seeking.stream().noneMatch(AssignedPartition::isClaimed), timeoutMillis);
  }

  // Reporting

  /** Returns one line for the member and one for each partition that is not caught up. */
  public List<String> health() {
    List<String> lines = new ArrayList<>();
    String state = closing ? "closed" : coordinator.health();
    lines.add(
        "group "
            + config.group()
            + ": "
            + (fatalError == null ? state : "failed: " + fatalError.getMessage()));
    missingTopics.forEach(topic -> lines.add(missingTopic(topic)));
    if (fetcher.unacknowledged() >= fetcher.prefetchRecords()) {
      lines.add(
          "at the prefetch limit of " + fetcher.prefetchRecords() + " unacknowledged records");
    }
    List<AssignedPartition> busy =
        partitions.values().stream().filter(partition -> !partition.isCaughtUp()).toList();
    busy.forEach(partition -> lines.add(partition.health()));
    if (busy.size() < partitions.size()) {
      lines.add((partitions.size() - busy.size()) + " partitions are caught up");
    }
    return lines;
  }

  /** Returns the first line of {@link #health} that reports trouble with a broker or a topic. */
  public Optional<String> problem() {
    if (fatalError != null) {
      return Optional.of(fatalError.getMessage());
    }
    return coordinator.hasProblem()
        ? Optional.of(coordinator.health())
        : partitions.values().stream()
            .filter(AssignedPartition::hasProblem)
            .findFirst()
            .map(AssignedPartition::health)
            .or(() -> missingTopics.stream().findFirst().map(GroupSession::missingTopic));
  }

  List<MemberNote> notes() {
    MemberNotes notes = new MemberNotes();
    missingTopics.forEach(topic -> notes.add(startNanos, missingTopic(topic)));
    for (AssignedPartition partition : partitions.values()) {
      if (!partition.lastError().isEmpty()) {
        notes.add(partition, partition.waitingSinceNanos, partition.lastError());
      } else if (partition.parkedRecords > 0) {
        notes.add(partition, partition.parkedSinceNanos, partition.describeRetries());
      }
    }
    dispatcher.addNotes(notes);
    return notes.list();
  }

  private void reportRecordsLost(AssignedPartition partition, long count) {
    notifyListener(listener -> listener.onRecordsLost(partition.name, count));
    commits.onProgress(partition); // Otherwise the next owner would report the same loss.
  }

  private void announceEnd(AssignedPartition partition, Consumer<RebalanceListener> event) {
    if (partition.announced) {
      partition.announced = false;
      notifyListener(event);
    }
  }

  private void notifyListener(Consumer<RebalanceListener> event) {
    // Queued under the lock, so that events from different threads stay in order.
    revocations.queue(() -> event.accept(config.rebalanceListener()), () -> {});
  }

  private void reportError(MillraceException error) {
    context.callbacks().execute(() -> config.errorListener().onError(error));
  }

  // Shutdown

  /** Throws if the member has failed or is closing. */
  public void checkOpen() {
    checkNotFailed();
    if (closing) {
      throw context.closedError("consumer");
    }
  }

  /** Like {@link #checkOpen}, but lets {@code onRevoked} commit during a close. */
  public void checkMayCommit() {
    if (stopped || !revocations.isInNotice()) {
      checkOpen();
    }
  }

  @Override
  public void checkNotFailed() {
    if (fatalError != null) {
      throw fatalError;
    }
  }

  public boolean isClosing() {
    return closing;
  }

  public boolean isStopped() {
    return stopped;
  }

  /** Starts releasing all partitions and accepts no new ones. */
  @Override
  public void beginClose() {
    if (context.errors().hasFailed() && !stopped) {
      fail(context.closedError("client"));
    }
    closing = true;
    List.copyOf(partitions.values()).forEach(this::beginRelease);
    fetcher.wakeup();
  }

  /** Waits for the releases, then stops and starts to leave the group. Called without the lock. */
  @Override
  public void drain(long timeoutMillis) {
    lock.run(
        () -> {
          if (!await(partitions::isEmpty, timeoutMillis)) {
            LOG.warn(
                "Group {}: closing without a final commit for {}; uncommitted records will be redelivered",
                config.group(),
                partitions.keySet());
          }
          stop();
        });
  }

  /** Like {@link #drain}, and waits until the member has left. */
  @Override
  public void finishClose(long timeoutMillis) {
    drain(timeoutMillis);
    left.join();
  }

  /** Stops the member permanently and reports the cause. Other members take over its partitions. */
  @Override
  public void fail(Throwable cause) {
    if (!stopped) {
      fatalError = Session.errorOf(cause);
      stop();
      reportError(fatalError);
      if (!context.errors().hasFailed()) {
        context.reportError(fatalError);
      }
    }
    LOG.error(
        "Group {}: the consumer has stopped after a fatal error: {}",
        config.group(),
        requireNonNull(fatalError).getMessage(),
        fatalError.getCause());
  }

  private void stop() {
    if (stopped) {
      return;
    }
    stopped = true;
    closing = true;
    lock.defer(() -> context.metadata().removeListener(metadataListener));
    lock.defer(fetcher::close);
    apply(membership.removed()); // Drops all partitions without committing.
    if (config.instanceId().isEmpty()) {
      coordinator.leave().thenRun(() -> left.complete(null));
    } else {
      // A static member keeps its assignment for the next process with the same instance ID.
      coordinator.stop();
      lock.defer(() -> left.complete(null));
    }
    fetcher.wakeup();
  }

  /** Completes when the session has stopped and left the group. Does not require the lock. */
  @Override
  public CompletionStage<Void> whenStopped() {
    return left;
  }

  /** Returns false on a timeout or interrupt. The caller must not have deferred any actions. */
  boolean await(BooleanSupplier condition, long timeoutMillis) {
    long deadline = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    return lock.awaitUntil(changed, condition, deadline);
  }
}
