package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.PartitionKey;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.LeaderHint;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the {@link GroupCoordinator} while this broker is the metadata leader. It delivers requests,
 * metadata changes and timeouts, and performs the resulting effects.
 *
 * <p>All coordinator work happens on one thread, which does not wake while idle. The public methods
 * are thread-safe and do not block. Each request gets exactly one response: NOT_LEADER on another
 * broker, and NOT_READY while a majority appears to be down.
 */
public final class GroupRuntime implements MetadataRaftGroup.Listener, AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(GroupRuntime.class);

  /** The minimum delay before a tick, so that nearby timeouts share one wake-up. */
  static final long MIN_TICK_DELAY_MILLIS = 50;

  private record Call(Consumer<Message> callback) implements RequestHandle {}

  private interface Step {
    List<Effect> run(GroupCoordinator.View view, long nowMillis);
  }

  private final int self;
  private final MetadataRaftGroup group;
  private final GroupCoordinator coordinator;
  private final Quota memory;
  private final ClusterClock clock;
  private final Scheduler scheduler;
  private final Runnable stopScheduler;
  private final AtomicBoolean refreshQueued = new AtomicBoolean();
  private volatile Function<String, Optional<GroupDescribeResponse>> kafkaGroups =
      name -> Optional.empty();
  private final Object submitLock = new Object();
  // Guarded by submitLock.
  private boolean closed;

  // Confined to the coordinator thread.
  private Scheduler.@Nullable Scheduled nextTick;
  private long tickMillis = GroupCoordinator.NEVER;
  private long leadingTerm;
  private @Nullable MetadataState seen;
  private GroupCoordinator.View view = GroupCoordinator.View.EMPTY;

  /**
   * Creates a runtime on a dedicated scheduler.
   *
   * @param self the id of this broker
   * @param stopScheduler stops the scheduler after the last step
   */
  public GroupRuntime(
      int self,
      MetadataRaftGroup group,
      Quota memory,
      ClusterClock clock,
      Scheduler scheduler,
      Runnable stopScheduler) {
    this.memory = memory;
    this.clock = clock;
    this.coordinator = new GroupCoordinator(memory);
    this.self = self;
    this.group = group;
    this.scheduler = scheduler;
    this.stopScheduler = stopScheduler;
  }

  public void start() {
    group.addListener(this);
    metadataChanged();
  }

  /**
   * Includes the groups of the Kafka listener in listings and descriptions.
   *
   * @param describer describes a group if it belongs to the listener; runs on the coordinator
   *     thread
   */
  public void attachKafkaGroups(Function<String, Optional<GroupDescribeResponse>> describer) {
    kafkaGroups = describer;
  }

  /** Returns the coordinator thread, which the Kafka listener's coordinator shares. */
  public Scheduler thread() {
    return scheduler;
  }

  /** Returns the quota for native and Kafka groups together. */
  public Quota memory() {
    return memory;
  }

  /** Returns whether a reset or deletion blocks joins. Call it on the coordinator thread only. */
  public boolean isHeld(String name) {
    return coordinator.isHeld(name, nowMillis());
  }

  /**
   * Returns the partitions that a member may own, with their claim epochs. Call it on the
   * coordinator thread only.
   */
  public Map<PartitionKey, Long> mayHold(String name, String member) {
    return coordinator.mayHold(name, member);
  }

  public void heartbeat(Heartbeat heartbeat, Consumer<Message> callback) {
    submit(callback, (now, at) -> coordinator.heartbeat(now, heartbeat, new Call(callback), at));
  }

  public void describe(String name, Consumer<Message> callback) {
    Call call = new Call(callback);
    submit(
        callback,
        (now, at) ->
            kafkaGroups
                .apply(name)
                .map(kafka -> List.<Effect>of(new Effect.Respond(call, kafka)))
                .orElseGet(() -> coordinator.describe(now, name, call, at)));
  }

  public void resetOrDelete(AdminRequest request, String user, Consumer<Message> callback) {
    Call call = new Call(callback);
    submit(callback, (now, at) -> coordinator.resetOrDelete(now, request, user, call, at));
  }

  /** Passes all groups to the callback, or null if this broker is not the coordinator. */
  public void list(Consumer<@Nullable List<GroupListing>> callback) {
    boolean accepted =
        execute(
            () -> {
              refresh();
              if (leadingTerm == 0) {
                callback.accept(null);
                return;
              }
              List<Effect> effects = new ArrayList<>();
              List<GroupListing> all = coordinator.list(view(), nowMillis(), effects);
              perform(effects);
              callback.accept(all.stream().map(this::withKafkaMembers).toList());
            });
    if (!accepted) {
      callback.accept(null);
    }
  }

  private GroupListing withKafkaMembers(GroupListing listing) {
    GroupListing.Builder result = listing.toBuilder();
    kafkaGroups
        .apply(listing.getGroup())
        .ifPresent(kafka -> result.setPhase(kafka.getPhase()).setMembers(kafka.getMembersCount()));
    return result.build();
  }

  private void submit(Consumer<Message> callback, Step step) {
    boolean accepted =
        execute(
            () -> {
              refresh();
              ErrorInfo coordinatorError = coordinatorError();
              if (coordinatorError != null) {
                callback.accept(Errors.response(coordinatorError));
              } else {
                perform(step.run(view(), nowMillis()));
              }
            });
    if (!accepted) {
      callback.accept(
          Errors.response(Errors.info(ErrorCode.SHUTTING_DOWN, "The broker is shutting down")));
    }
  }

  private @Nullable ErrorInfo coordinatorError() {
    if (leadingTerm == 0) {
      int leader = group.leader();
      if (leader == 0 || leader == self || group.state().broker(leader) == null) {
        return Errors.info(
            ErrorCode.NOT_READY, "Broker " + self + " does not know the group coordinator yet");
      }
      return Errors.info(ErrorCode.NOT_LEADER, "Broker " + leader + " is the group coordinator")
          .toBuilder()
          .setLeader(LeaderHint.newBuilder().setBrokerId(leader))
          .build();
    }
    if (!group.isFresh()) {
      String text =
          "Broker %s cannot confirm with a majority that it is still the group coordinator";
      return Errors.info(ErrorCode.NOT_READY, text.formatted(self));
    }
    return null;
  }

  @Override
  public void metadataChanged() {
    if (refreshQueued.compareAndSet(false, true)) {
      execute(
          () -> {
            refreshQueued.set(false);
            refresh();
          });
    }
  }

  /** Passes leadership and metadata changes to the coordinator. */
  private void refresh() {
    long term = group.readyTerm();
    if (term != leadingTerm) {
      leadingTerm = term;
      if (term != 0) {
        LOG.info("Broker {} is the group coordinator in term {}", self, term);
        perform(coordinator.started(view(), term, nowMillis()));
      } else {
        perform(coordinator.stopped());
      }
    } else if (term != 0) {
      perform(coordinator.changed(view(), nowMillis()));
    }
  }

  private void tick() {
    nextTick = null;
    tickMillis = GroupCoordinator.NEVER;
    refresh();
    if (leadingTerm != 0) {
      perform(coordinator.tick(view(), nowMillis()));
    }
  }

  private GroupCoordinator.View view() {
    MetadataState state = group.state();
    if (state != seen) {
      List<ClusterTopics.Topic> topics = new ArrayList<>();
      for (TopicEntry topic : state.topics()) {
        topics.add(
            new ClusterTopics.Topic(topic.id(), topic.name(), topic.settings().getPartitions()));
      }
      ClusterTopics now = ClusterTopics.of(topics);
      view =
          new GroupCoordinator.View(
              state.groups(), view.topics().equals(now) ? view.topics() : now);
      seen = state;
    }
    return view;
  }

  private void perform(List<Effect> effects) {
    for (Effect effect : effects) {
      if (effect instanceof Effect.Respond callback) {
        respond(((Call) callback.handle()).callback, callback.response());
      } else if (effect instanceof Effect.Propose proposal) {
        propose(proposal.group(), proposal.command());
      }
    }
  }

  /** Isolates a failing callback, so that the remaining effects are still performed. */
  private static void respond(Consumer<Message> receiver, Message response) {
    try {
      receiver.accept(response);
    } catch (RuntimeException e) {
      LOG.error("Failed to send a consumer group response", e);
    }
  }

  /**
   * Proposes in the current term only. The entry's ownership data is valid only while this
   * coordinator makes all assignments, so it must not be retried at another leader.
   */
  private void propose(String name, MetadataCommand command) {
    long term = leadingTerm;
    group
        .propose(stamped(command), term)
        .whenComplete(
            (outcome, failure) -> {
              FatalErrorHandler.reportIfError(failure);
              ProposalResult end =
                  failure != null ? updateFailed(ErrorCode.OUTCOME_UNKNOWN, failure) : end(outcome);
              execute(() -> proposalEnded(term, name, end));
            });
  }

  /** Adds the time to an update of a group. The idle time of an empty group counts from it. */
  public MetadataCommand stamped(MetadataCommand command) {
    MetadataCommand.Builder stamped = command.toBuilder();
    if (command.hasUpdateGroup()) {
      stamped.getUpdateGroupBuilder().setTimeMillis(clock.elapsedMillis());
    }
    return stamped.build();
  }

  private static ProposalResult end(ProposalOutcome outcome) {
    if (outcome instanceof ProposalOutcome.Failed failed) {
      ErrorCode code =
          failed.failure().certainlyNotAppended() ? ErrorCode.NOT_READY : ErrorCode.OUTCOME_UNKNOWN;
      return updateFailed(code, failed.failure().reason());
    }
    MetadataResult result = ((ProposalOutcome.Decided) outcome).result();
    ErrorCode code = MetadataResults.code(result);
    if (code == ErrorCode.NONE) {
      return ProposalResult.applied(result.getIndex());
    }
    return code == ErrorCode.REJECTED
        ? ProposalResult.outdated()
        : ProposalResult.failed(MetadataResults.errorInfo(result));
  }

  private static ProposalResult updateFailed(ErrorCode code, Object cause) {
    return ProposalResult.failed(Errors.info(code, "The group update failed: " + cause));
  }

  private void proposalEnded(long term, String name, ProposalResult end) {
    refresh();
    // The sessions of an earlier term no longer exist.
    if (term == leadingTerm) {
      perform(coordinator.onProposalResult(view(), name, end, nowMillis()));
    }
  }

  private long nowMillis() {
    return scheduler.nowMillis();
  }

  /** Queues a task for the coordinator thread, or returns false after {@link #close}. */
  private boolean execute(Runnable task) {
    synchronized (submitLock) {
      if (closed) {
        LOG.debug("Dropping a group coordinator task during shutdown");
        return false;
      }
      scheduler.schedule(0, () -> step(task));
      return true;
    }
  }

  /** Runs a task and schedules the next tick, even if the task fails. */
  private void step(Runnable task) {
    long dueMillis = scheduler.nowMillis();
    try {
      task.run();
      dueMillis = coordinator.dueMillis();
    } catch (RuntimeException e) {
      LOG.error("A group coordinator task failed", e);
    } finally {
      tickAt(dueMillis);
    }
  }

  /** Schedules a tick, unless an earlier one is already scheduled. */
  private void tickAt(long dueMillis) {
    if (dueMillis == GroupCoordinator.NEVER) {
      cancelTick();
      return;
    }
    long now = nowMillis();
    long at = Math.max(dueMillis, now + MIN_TICK_DELAY_MILLIS);
    if (at < tickMillis) {
      cancelTick();
      tickMillis = at;
      nextTick = scheduler.schedule(at - now, () -> step(this::tick));
    }
  }

  private void cancelTick() {
    if (nextTick != null) {
      nextTick.cancel();
      nextTick = null;
      tickMillis = GroupCoordinator.NEVER;
    }
  }

  /** Fails all waiting requests and stops the coordinator thread. */
  @Override
  public void close() {
    group.removeListener(this);
    synchronized (submitLock) {
      if (!closed) {
        closed = true;
        // Queued tasks run first, so every accepted request gets a response.
        scheduler.schedule(0, this::lastStep);
      }
    }
  }

  private void lastStep() {
    try {
      leadingTerm = 0;
      perform(coordinator.stopped());
      cancelTick();
    } finally {
      stopScheduler.run();
    }
  }
}
