package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.LeaderHint;
import io.millrace.protocol.message.ResponseContext;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the {@link GroupCoordinator} where this broker leads the metadata group: hands it events,
 * puts its entries into the log and gives its answers.
 *
 * <p>Owns: one thread, on which everything of the coordinator happens. It wakes for requests, for
 * changes of the metadata, and when time alone makes something due: a session ends, a long poll has
 * waited long enough, a proposal is tried again. Where this broker does not coordinate, or no group
 * has members, time makes nothing due.
 *
 * <p>Threads: any; nothing blocks. Answers are given on the coordinator's thread, exactly one for
 * each request.
 *
 * <p>Errors: NOT_LEADER with the leader, or NOT_READY while no majority confirms this one.
 */
public final class GroupRuntime implements MetadataGroup.Listener, AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(GroupRuntime.class);

  /**
   * Least time from any step to the next tick, so that many sessions and long polls that end about
   * now take one tick and not one each.
   */
  static final long LEAST_PAUSE_MILLIS = 50;

  /** A request, and where its answer goes. */
  private record Call(Consumer<Message> answer) implements RequestHandle {}

  private interface Step {
    List<Effect> run(GroupCoordinator.View view, long nowMillis);
  }

  private final int self;
  private final MetadataGroup group;
  private final GroupCoordinator coordinator = new GroupCoordinator();
  private final Scheduler scheduler;
  private final Runnable endThread;
  private final AtomicBoolean looking = new AtomicBoolean();
  private final Object submitLock = new Object();
  // Guarded by submitLock.
  private boolean closed;

  // The coordinator's thread only.
  private Scheduler.Scheduled nextTick;
  private long tickMillis = GroupCoordinator.NEVER;
  private long leadingTerm;
  private MetadataState seen;
  private GroupCoordinator.View view;

  public GroupRuntime(int localBrokerId, MetadataGroup group) {
    this(localBrokerId, group, new ThreadScheduler("groups-" + localBrokerId));
  }

  private GroupRuntime(int localBrokerId, MetadataGroup group, ThreadScheduler thread) {
    this(localBrokerId, group, thread, thread::close);
  }

  /**
   * @param scheduler of the coordinator's thread, and nobody else's
   * @param endThread called there when the last step is done
   */
  GroupRuntime(int localBrokerId, MetadataGroup group, Scheduler scheduler, Runnable endThread) {
    self = localBrokerId;
    this.group = group;
    this.scheduler = scheduler;
    this.endThread = endThread;
  }

  public void start() {
    group.addListener(this);
    metadataChanged();
  }

  // ------------------------------------------------------------------------------------ requests

  public void heartbeat(Heartbeat heartbeat, Consumer<Message> answer) {
    submit(answer, (now, at) -> coordinator.heartbeat(now, heartbeat, new Call(answer), at));
  }

  public void describe(String name, Consumer<Message> answer) {
    submit(answer, (now, at) -> coordinator.describe(now, name, new Call(answer), at));
  }

  public void reset(GroupResetRequest request, Consumer<Message> answer) {
    submit(answer, (now, at) -> coordinator.reset(now, request, new Call(answer), at));
  }

  public void delete(GroupDeleteRequest request, Consumer<Message> answer) {
    submit(answer, (now, at) -> coordinator.delete(now, request, new Call(answer), at));
  }

  /**
   * @param answer gets the groups of the log; null when this broker does not coordinate
   */
  public void list(Consumer<List<GroupListing>> answer) {
    boolean taken =
        execute(
            () -> {
              look();
              if (leadingTerm == 0) {
                answer.accept(null);
                return;
              }
              List<Effect> effects = new ArrayList<>();
              List<GroupListing> all = coordinator.list(view(), nowMillis(), effects);
              perform(effects);
              answer.accept(all);
            });
    if (!taken) {
      answer.accept(null);
    }
  }

  private void submit(Consumer<Message> answer, Step step) {
    boolean taken =
        execute(
            () -> {
              look();
              ErrorInfo refusal = refusal();
              if (refusal != null) {
                answer.accept(error(refusal));
              } else {
                perform(step.run(view(), nowMillis()));
              }
            });
    if (!taken) {
      answer.accept(error(Errors.info(ErrorCode.SHUTTING_DOWN, "this broker stops")));
    }
  }

  private ErrorInfo refusal() {
    if (leadingTerm == 0) {
      int leader = group.leader();
      BrokerEntry broker = group.state().broker(leader);
      if (leader == 0 || leader == self || broker == null) {
        return Errors.info(
            ErrorCode.NOT_READY,
            "no coordinator of groups is known to broker " + self + " at this moment");
      }
      return Errors.info(ErrorCode.NOT_LEADER, "broker " + leader + " coordinates groups")
          .toBuilder()
          .setLeader(
              LeaderHint.newBuilder()
                  .setBrokerId(leader)
                  .setHost(broker.host())
                  .setPort(broker.port()))
          .build();
    }
    if (!group.isFresh()) {
      return Errors.info(
          ErrorCode.NOT_READY,
          "no majority of the metadata voters confirms that broker "
              + self
              + " still coordinates groups");
    }
    int level = group.state().featureLevel();
    return level < MetadataState.GROUPS_FEATURE_LEVEL
        ? Errors.info(
            ErrorCode.NOT_READY,
            "the cluster is at feature level "
                + level
                + ", groups need "
                + MetadataState.GROUPS_FEATURE_LEVEL
                + ": upgrade all brokers")
        : null;
  }

  private static Message error(ErrorInfo error) {
    return BareResponse.newBuilder()
        .setContext(ResponseContext.newBuilder().setError(error))
        .build();
  }

  // ---------------------------------------------------------------------- the coordinator's thread

  /** FSM thread of the metadata group, or any. */
  @Override
  public void metadataChanged() {
    if (looking.compareAndSet(false, true)) {
      execute(
          () -> {
            looking.set(false);
            look();
          });
    }
  }

  /** Learns of leadership and of new entries. */
  private void look() {
    long term = group.readyTerm();
    if (term != leadingTerm) {
      boolean led = leadingTerm != 0;
      leadingTerm = term;
      if (term != 0) {
        LOG.info("broker {} coordinates groups in term {}", self, term);
        perform(coordinator.started(view(), term, nowMillis()));
      } else if (led) {
        perform(coordinator.stopped());
      }
    } else if (term != 0) {
      perform(coordinator.changed(view(), nowMillis()));
    }
  }

  private void tick() {
    nextTick = null;
    tickMillis = GroupCoordinator.NEVER;
    look();
    if (leadingTerm != 0) {
      perform(coordinator.tick(view(), nowMillis()));
    }
  }

  private GroupCoordinator.View view() {
    MetadataState state = group.state();
    if (state != seen) {
      List<ClusterTopics.Topic> topics = new ArrayList<>();
      for (TopicEntry topic : state.topics()) {
        topics.add(new ClusterTopics.Topic(topic.id(), topic.name(), topic.partitions().size()));
      }
      ClusterTopics now = ClusterTopics.of(topics);
      view =
          new GroupCoordinator.View(
              state.groups(), view != null && view.topics().equals(now) ? view.topics() : now);
      seen = state;
    }
    return view;
  }

  private void perform(List<Effect> effects) {
    for (Effect effect : effects) {
      if (effect instanceof Effect.Respond answer) {
        give(((Call) answer.handle()).answer, answer.response());
      } else if (effect instanceof Effect.ProposeUpdate update) {
        propose(
            update.group(), MetadataCommand.newBuilder().setUpdateGroup(update.command()).build());
      } else if (effect instanceof Effect.ProposeRemoval removal) {
        propose(
            removal.group(),
            MetadataCommand.newBuilder().setRemoveGroup(removal.command()).build());
      }
    }
  }

  /** A receiver that throws must not keep the others from their answers. */
  private static void give(Consumer<Message> receiver, Message response) {
    try {
      receiver.accept(response);
    } catch (RuntimeException e) {
      LOG.error("could not hand over the answer to a group's request", e);
    }
  }

  /**
   * In this term or not at all, so not through {@link MetadataService}, which tries again later and
   * elsewhere: what an entry says of who may hold what is true only as long as this coordinator
   * makes all offers.
   */
  private void propose(String name, MetadataCommand command) {
    long term = leadingTerm;
    if (group.state().featureLevel() < MetadataState.GROUPS_FEATURE_LEVEL) {
      // Brokers that do not know the entry would stop.
      ProposalResult early =
          ProposalResult.failed(Errors.info(ErrorCode.NOT_READY, "feature level too low"));
      execute(() -> proposalEnded(term, name, early));
      return;
    }
    group
        .propose(command, term)
        .whenComplete(
            (outcome, failure) -> {
              ProposalResult end =
                  failure != null
                      ? ProposalResult.failed(
                          Errors.info(ErrorCode.OUTCOME_UNKNOWN, "the entry failed: " + failure))
                      : end(outcome);
              execute(() -> proposalEnded(term, name, end));
            });
  }

  private static ProposalResult end(ProposalOutcome outcome) {
    if (outcome instanceof ProposalOutcome.Failed failed) {
      ErrorCode code =
          failed.failure().certainlyNotAppended() ? ErrorCode.NOT_READY : ErrorCode.OUTCOME_UNKNOWN;
      return ProposalResult.failed(
          Errors.info(code, "the entry of the group failed: " + failed.failure().reason()));
    }
    MetadataResult result = ((ProposalOutcome.Applied) outcome).result();
    ErrorCode code = MetadataResults.code(result);
    if (code == ErrorCode.NONE) {
      return ProposalResult.applied(result.getIndex());
    }
    return code == ErrorCode.REJECTED
        ? ProposalResult.outdated()
        : ProposalResult.failed(MetadataResults.errorInfo(result));
  }

  private void proposalEnded(long term, String name, ProposalResult end) {
    look();
    // Of an older term: the sessions that waited for it are gone, and their successors propose.
    if (term == leadingTerm) {
      perform(coordinator.onProposalResult(view(), name, end, nowMillis()));
    }
  }

  private long nowMillis() {
    return scheduler.nowMillis();
  }

  /** False = too late, the task will not run. */
  private boolean execute(Runnable task) {
    synchronized (submitLock) {
      if (closed) {
        LOG.debug("a step of the coordinator comes too late: the broker stops");
        return false;
      }
      scheduler.schedule(0, () -> step(task));
      return true;
    }
  }

  /** A fault in one step must not end the ticks, or all groups would stand still. */
  private void step(Runnable task) {
    long dueMillis = scheduler.nowMillis();
    try {
      task.run();
      dueMillis = coordinator.dueMillis();
    } catch (RuntimeException e) {
      LOG.error("a step of the coordinator of groups failed", e);
    } finally {
      // After a fault soon: the step may have left undone what is due.
      tickAt(dueMillis);
    }
  }

  /** An earlier tick stays: it does what is due by then, and finds out what comes next. */
  private void tickAt(long dueMillis) {
    if (dueMillis == GroupCoordinator.NEVER) {
      cancelTick();
      return;
    }
    long now = nowMillis();
    long at = Math.max(dueMillis, now + LEAST_PAUSE_MILLIS);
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

  /** Answers everybody who waits. */
  @Override
  public void close() {
    group.removeListener(this);
    synchronized (submitLock) {
      if (!closed) {
        closed = true;
        // All steps that were taken before it come first, so that each request has its answer.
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
      endThread.run();
    }
  }
}
