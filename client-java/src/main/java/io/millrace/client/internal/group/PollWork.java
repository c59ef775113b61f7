package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.group.KeyQueues.KeyQueue;
import io.millrace.client.internal.group.Owned.State;
import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.MemberNote;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.IdentityHashMap;
import java.util.Iterator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Records wait here until the application polls, and are known here until it has said what became
 * of them.
 *
 * <pre>
 *   deliver --&gt; ready --poll--&gt; out --ack, next poll--&gt; processed
 *      |                         |
 *      |                       fail: it, what is out behind it of its key, what is ready of its key
 *      |                         v
 *      +-- key is there --&gt; lane of the key --poll, one at a time--&gt; out
 * </pre>
 *
 * <p>Keys of which nothing has failed have no lane: their records are returned as they came, many
 * at once. A failure moves its key into a lane, where the policy decides; when the lane is empty
 * the key is an ordinary one again.
 *
 * <p>Owns: what waits, and what is out. Threads: guarded by the consumer's lock.
 */
final class PollWork implements Work {

  private final GroupSession core;
  private final PolicyLanes policy;

  /** Nothing counts as processed by itself. */
  private final boolean manual;

  private final ArrayDeque<Task> ready = new ArrayDeque<>();

  /** By the very record that poll returned. */
  private final Map<ConsumerRecord<byte[], byte[]>, Task> out = new IdentityHashMap<>();

  /** Those of the last poll that are out. */
  private final Set<Task> polled = new LinkedHashSet<>();

  private long turns;

  PollWork(GroupSession core, FailureCopies copies, boolean manual) {
    this.core = core;
    this.manual = manual;
    this.policy = new PolicyLanes(core, copies, core.feed::wakeup);
  }

  // ------------------------------------------------------------------------------ Work

  @Override
  public void deliver(List<Task> tasks) {
    for (Task task : tasks) {
      task.turn = turns++;
      if (policy.lanes().contains(task.lane) || policy.paused().isQuarantined(task.lane)) {
        policy.add(task);
      } else {
        ready.addLast(task);
      }
    }
  }

  @Override
  public List<Task> withdraw(Owned owned) {
    List<Task> withdrawn = new ArrayList<>(policy.withdraw(owned));
    Iterator<Task> all = ready.iterator();
    while (all.hasNext()) {
      Task task = all.next();
      if (task.owned == owned) {
        all.remove();
        withdrawn.add(task);
      }
    }
    if (manual && owned.state == State.GONE) {
      // Nobody will say any more what became of them, so no lane may wait for that.
      for (Task task : List.copyOf(out.values())) {
        if (task.owned == owned) {
          policy.undecided(takeIn(task), task);
        }
      }
    }
    return withdrawn;
  }

  @Override
  public void lookAgain() {
    core.feed.wakeup();
  }

  @Override
  public List<MemberNote> notes() {
    return policy.notes().list();
  }

  // ------------------------------------------------------------------------------ poll

  /** What the last poll returned counts as processed, or in mode MANUAL is left to itself. */
  void nextPollBegins() {
    if (!manual) {
      List.copyOf(polled).forEach(this::processed);
    }
    polled.clear();
    policy.regainCredit();
  }

  List<ConsumerRecord<byte[], byte[]>> poll(int most) {
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    long now = Ticks.now();
    for (Task task = next(now); task != null; task = next(now)) {
      out.put(task.record, task);
      polled.add(task);
      records.add(task.record);
      if (records.size() == most) {
        break;
      }
    }
    return records;
  }

  private Task next(long now) {
    KeyQueue<Task> lane = policy.next(now);
    if (lane != null) {
      Task task = lane.first();
      task.outOfLane = lane;
      return task;
    }
    Task task = ready.peekFirst();
    return task != null && policy.begin(task, now) ? ready.pollFirst() : null;
  }

  /** When the next poll may return something without anything else happening before. */
  long nextAt() {
    return Math.min(policy.nextAt(), ready.isEmpty() ? Ticks.NEVER : policy.circuit().retryNanos());
  }

  /** On close: what the last poll returned is not processed. */
  void giveUpLastPoll() {
    for (Task task : List.copyOf(polled)) {
      policy.undecided(takeIn(task), task);
      core.over(task);
    }
  }

  // ------------------------------------------------------------------------------ what became

  /** Whether the application is still the one to say what became of it. */
  boolean isOut(ConsumerRecord<byte[], byte[]> record) {
    Task task = out.get(record);
    return task != null && task.counts();
  }

  boolean ack(ConsumerRecord<byte[], byte[]> record) {
    if (!isOut(record)) {
      return false;
    }
    processed(out.get(record));
    return true;
  }

  private void processed(Task task) {
    core.counters.handled.increment();
    policy.succeeded(takeIn(task), task);
    core.completed(task);
    wakePoll();
  }

  boolean fail(ConsumerRecord<byte[], byte[]> record, Throwable failure, FailureKind kind) {
    if (!isOut(record)) {
      return false;
    }
    Task task = out.get(record);
    KeyQueue<Task> lane = takeIn(task);
    policy.failed(lane == null ? laneFor(task) : lane, task, failure, kind, true);
    wakePoll();
    return true;
  }

  /** Not with the application any more; returns the lane that it is the first of. */
  private KeyQueue<Task> takeIn(Task task) {
    out.remove(task.record);
    polled.remove(task);
    KeyQueue<Task> lane = task.outOfLane;
    task.outOfLane = null;
    return lane;
  }

  /**
   * Puts it and whatever is younger of its key into a lane, the failed record first. What belongs
   * to a partition that is given back goes with that: here it could overtake the failed record,
   * which the next owner may have to try again.
   */
  private KeyQueue<Task> laneFor(Task task) {
    KeyQueues<Task> lanes = policy.lanes();
    if (lanes.isRunning(task.lane)) {
      // A younger record of its key has failed before it: their order was given up there.
      task.lane = OrderingKey.unordered(task.record);
    }
    boolean known = lanes.contains(task.lane);
    List<Task> behind = new ArrayList<>();
    for (Task each : outBehind(task)) {
      policy.undecided(takeIn(each), each);
      if (each.owned.state == State.ACTIVE) {
        behind.add(each);
      } else {
        core.givenBack(each);
      }
    }
    List<Task> front = new ArrayList<>(List.of(task));
    front.addAll(behind);
    lanes.addFirst(task.lane, front);
    if (lanes.isPaused(task.lane)) {
      behind.forEach(policy.paused()::park);
    }
    if (!known) {
      readyOf(task.lane).forEach(policy::add);
    }
    return lanes.take(task.lane);
  }

  private List<Task> outBehind(Task task) {
    return out.values().stream()
        .filter(each -> each.lane.equals(task.lane) && each.turn > task.turn)
        .sorted(Comparator.comparingLong(each -> each.turn))
        .toList();
  }

  /** Takes out what waits of that key. */
  private List<Task> readyOf(OrderingKey key) {
    List<Task> taken = ready.stream().filter(each -> each.lane.equals(key)).toList();
    ready.removeAll(Set.copyOf(taken));
    return taken;
  }

  /** Of a key that is about to be paused: from now on its records wait in a lane. */
  void separate(OrderingKey key) {
    readyOf(key).forEach(policy::add);
  }

  private void wakePoll() {
    boolean trying = policy.circuit().state() != CircuitState.State.CLOSED;
    if (policy.lanes().hasReady() || trying) {
      core.feed.wakeup();
    }
  }

  PolicyLanes policy() {
    return policy;
  }
}
