package io.millrace.broker.partition.offsets;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.common.Status;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.append.Sequencer;
import io.millrace.broker.partition.common.Callbacks;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.message.GroupCommandsEntry;
import io.millrace.broker.partition.state.GroupOffsets;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * Batches consumer-group commands into log entries. Commands that arrive while an entry is in
 * flight share the next entry. That bounds the entry rate for any number of consumers.
 *
 * <p>At most one entry is in flight, so commands take effect in arrival order. Thread-safe. The
 * lock is not held while proposing or running callbacks.
 */
final class GroupCommandBatcher {

  /** The queue limit. Further commands are rejected with {@code THROTTLED}. */
  static final int MAX_WAITING = 10_000;

  /** The heap usage of a waiting command, with its callback and its share of the request. */
  private static final int COMMAND_BYTES = 512;

  /** The limits of one entry. Its first command may exceed the byte limit. */
  static final int MAX_COMMANDS = 500;

  static final int MAX_BYTES = 256 * 1024;

  /**
   * See {@link #copiesManyRangesAgain}. A full entry of copies with this many ranges takes 16 MB.
   */
  private static final int MANY_RANGES = 2_000;

  private record Waiting(GroupCommand command, Consumer<GroupReply> done) {}

  private final PartitionId id;
  private final Sequencer sequencer;
  private final Function<String, GroupOffsets> offsets;
  private final PartitionEnvironment environment;

  @GuardedBy("waiting")
  private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();

  /** True while an entry is in flight or scheduled. */
  @GuardedBy("waiting")
  private boolean busy;

  GroupCommandBatcher(
      PartitionId id,
      Sequencer sequencer,
      Function<String, GroupOffsets> offsets,
      PartitionEnvironment environment) {
    this.id = id;
    this.sequencer = sequencer;
    this.offsets = offsets;
    this.environment = environment;
  }

  /** Queues a command. {@code done} runs exactly once, possibly before this method returns. */
  void submit(GroupCommand command, Consumer<GroupReply> done) {
    // A command keeps waiting after its request has timed out, so the request's budget is not
    // enough.
    SharedBudget budget = environment.commandBudget();
    // Erase commands have no user, so a user's flood leaves room for its removal.
    Account account = Quota.account(command.getUser());
    long bytes = COMMAND_BYTES + (long) Long.BYTES * command.getSerializedSize();
    boolean admitted;
    synchronized (waiting) {
      admitted = waiting.size() < MAX_WAITING && budget.tryAcquire(account, bytes);
      if (admitted) {
        waiting.add(
            new Waiting(
                command,
                reply -> {
                  budget.release(account, bytes);
                  done.accept(reply);
                }));
        if (busy) {
          return;
        }
        busy = true;
      }
    }
    if (admitted) {
      send();
    } else {
      throttle(done);
    }
  }

  private void send() {
    List<Waiting> batch = new ArrayList<>();
    List<Waiting> throttled = new ArrayList<>();
    synchronized (waiting) {
      int bytes = 0;
      Map<String, Integer> rangesByGroup = new HashMap<>();
      while (!waiting.isEmpty() && batch.size() < MAX_COMMANDS) {
        GroupCommand next = waiting.peek().command;
        bytes += next.getSerializedSize();
        if (!batch.isEmpty() && bytes > MAX_BYTES) {
          break;
        }
        if (next.hasCommit() && copiesManyRangesAgain(next, rangesByGroup)) {
          throttled.add(waiting.remove());
        } else {
          batch.add(waiting.remove());
        }
      }
      if (batch.isEmpty()) {
        busy = false;
        return;
      }
    }
    throttled.forEach(each -> throttle(each.done));
    List<GroupOutcome> outcomes = new ArrayList<>(batch.size());
    GroupCommandsEntry.Builder entry = GroupCommandsEntry.newBuilder();
    batch.forEach(each -> entry.addCommands(each.command));
    sequencer.appendControl(
        ControlBatch.encode(type(batch), entry.build()),
        outcomes::addAll,
        status -> complete(batch, outcomes, status));
  }

  /**
   * Adds a commit to the count of its group's ranges, and returns whether it must stay out of this
   * entry. Each commit copies the ranges, which can take megabytes, and the copies are kept until
   * the entry is answered. So a group with many ranges gets one commit per entry.
   */
  private boolean copiesManyRangesAgain(GroupCommand commit, Map<String, Integer> rangesByGroup) {
    String group = commit.getGroup();
    boolean again = rangesByGroup.containsKey(group);
    int ranges = rangesByGroup.getOrDefault(group, offsets.apply(group).ranges());
    rangesByGroup.put(group, ranges + commit.getCommit().getRangesCount() / 2);
    return again && ranges > MANY_RANGES;
  }

  private void throttle(Consumer<GroupReply> done) {
    String message = "too many commits are waiting for replication; retry later";
    Callbacks.run(done, GroupReply.failed(id.error(ErrorCode.THROTTLED, message)));
  }

  private static ControlType type(List<Waiting> batch) {
    ControlType type = ControlType.COMMIT;
    for (Waiting each : batch) {
      if (each.command.hasErase()) {
        return ControlType.GROUP_DELETE;
      }
      if (each.command.hasClaim()) {
        type = ControlType.CLAIM;
      }
    }
    return type;
  }

  private void complete(List<Waiting> batch, List<GroupOutcome> outcomes, Status status) {
    for (int i = 0; i < batch.size(); i++) {
      GroupReply reply =
          status instanceof Failure error
              ? GroupReply.failed(error)
              : GroupReply.of(outcomes.get(i));
      count(batch.get(i).command, reply);
      Callbacks.run(batch.get(i).done, reply);
    }
    synchronized (waiting) {
      if (waiting.isEmpty()) {
        busy = false;
        return;
      }
    }
    // Always defer: this may be the apply thread, which must not take the order lock.
    environment.scheduler().schedule(0, this::send);
  }

  /** Rejects the queued commands. */
  void stop() {
    List<Waiting> abandoned;
    synchronized (waiting) {
      abandoned = new ArrayList<>(waiting);
      waiting.clear();
    }
    Failure stopped = id.error(ErrorCode.NOT_READY, "the replica is stopping; retry");
    abandoned.forEach(each -> Callbacks.run(each.done, GroupReply.failed(stopped)));
  }

  private void count(GroupCommand command, GroupReply reply) {
    if (reply.status() instanceof Failure error) {
      environment.metrics().countIfFenced(error);
    } else if (command.hasCommit()) {
      environment.metrics().offsetCommits.increment();
    }
  }
}
