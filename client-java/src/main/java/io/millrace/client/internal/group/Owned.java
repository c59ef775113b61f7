package io.millrace.client.internal.group;

import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.group.Membership.PartitionId;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.RecordView;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.ReentrantLock;

/**
 * One partition in the hands of this member, from its claim until it is given back or lost. A seek
 * begins another one with the same claim.
 *
 * <pre>
 *   CLAIMING --claim answered--&gt; ACTIVE --taken away--&gt; RELEASING --all stored--&gt; GONE
 *       |                          |                        |                      ^
 *       +----------- fenced, removed, or sought ------------+----------------------+
 * </pre>
 *
 * <p>Owns: the progress and what of it is stored. Threads: guarded by the consumer's lock, {@link
 * #check} included.
 */
final class Owned implements Fetcher.Filter {

  enum State {
    CLAIMING,
    ACTIVE,
    RELEASING,
    GONE
  }

  /** At-most-once: a record that waits until it is stored as processed. */
  record Awaiting(Task task, long version) {}

  final TopicPartition partition;
  final PartitionId id;
  final long claimEpoch;

  /** Where its records were produced: itself, or the topic of this retry topic. */
  final String baseTopic;

  /** Of the retry topic that it is, 1 = the first; 0 = none. */
  final int stage;

  private final ReentrantLock lock;
  private final boolean redeliver;
  private final String group;

  State state = State.CLAIMING;
  PartitionProgress progress;
  CommitLedger ledger;
  Fetcher.Handle part;
  ClaimCall claim;

  /** Newer than the group: without a committed offset the group starts at its beginning. */
  boolean fromStart;

  /** The next commit takes back what was committed beyond it. */
  boolean rewind;

  /** At-most-once: the last commit takes back what was stored as processed and was not handled. */
  boolean reopened;

  /** Whose commit is still under way, with the same claim: it must be answered first. */
  Owned earlier;

  /** Waits for the commit that is under way here. */
  Owned successor;

  /** Records delivered and neither completed nor taken back. */
  int withApplication;

  long lostTold;

  /** No more records until the oldest open one is done. */
  boolean full;

  /** Records of another group were left out: what is committed has to follow. */
  boolean passedOver;

  boolean paused;

  /** The listener has heard of its beginning, and not of its end. */
  boolean told;

  boolean releaseSent;
  long commitNotBeforeNanos;

  /** Sent and not answered yet; null = none. */
  CommitCall commit;

  long releasingSinceNanos;
  final ArrayDeque<Awaiting> awaiting = new ArrayDeque<>();

  /** Mode MANUAL: delivered and not acknowledged, by offset. */
  final Map<Long, Task> unacked = new HashMap<>();

  String trouble = "";

  Owned(
      TopicPartition partition,
      PartitionId id,
      long claimEpoch,
      String baseTopic,
      int stage,
      ReentrantLock lock,
      boolean redeliver,
      String group) {
    this.partition = partition;
    this.id = id;
    this.claimEpoch = claimEpoch;
    this.baseTopic = baseTopic;
    this.stage = stage;
    this.lock = lock;
    this.redeliver = redeliver;
    this.group = group;
  }

  void begin(ProcessedOffsets start, boolean stored) {
    progress = new PartitionProgress(start, GroupSession.MAX_SPANS);
    ledger = new CommitLedger(progress, stored);
    state = State.ACTIVE;
    trouble = "";
  }

  /** Why what is processed is not stored; empty = nothing is wrong. */
  String commitTrouble() {
    return commit == null || commit.trouble().isEmpty()
        ? ""
        : "what is processed cannot be committed: " + commit.trouble();
  }

  /** No further records come. */
  void stopFeed() {
    if (part != null) {
      part.remove();
    }
  }

  /** Its records may be handled, and what is done with them is stored. */
  boolean isAlive() {
    return state == State.ACTIVE || state == State.RELEASING;
  }

  @Override
  public long check(RecordView record) {
    lock.lock();
    try {
      if (state != State.ACTIVE || paused) {
        return Ticks.NEVER;
      }
      if (record.offset() < progress.position() || progress.isInherited(record.offset())) {
        return SKIP;
      }
      if (!progress.mayTake()) {
        full = true;
        return Ticks.NEVER;
      }
      if (stage > 0 && !FailureHeaders.belongsTo(group, record.headers())) {
        progress.take(record.offset());
        progress.done(record.offset());
        passedOver = true;
        return SKIP;
      }
      long waitMillis = stage == 0 ? 0 : FailureHeaders.dueAt(record.headers()) - nowMillis();
      if (waitMillis > 0) {
        return Ticks.now() + TimeUnit.MILLISECONDS.toNanos(waitMillis);
      }
      progress.take(record.offset());
      return DELIVER;
    } finally {
      lock.unlock();
    }
  }

  private static long nowMillis() {
    return System.currentTimeMillis();
  }

  /** Everything that may be stored is stored, and nobody works on it. */
  boolean isFinished() {
    return withApplication == 0 && awaiting.isEmpty() && ledger.isClean();
  }

  /** In mode at-most-once a record is stored as processed first, and no failure brings it back. */
  boolean redelivers() {
    return redeliver;
  }

  /** False when a commit could not say so; then they stay processed. */
  boolean reopen(List<Task> tasks) {
    reopened = progress.reopen(tasks.stream().map(task -> task.record.offset()).toList());
    return reopened;
  }

  /** What waited here becomes stored as processed with this commit. */
  List<Task> nowStored() {
    List<Task> stored = new ArrayList<>();
    while (!awaiting.isEmpty() && awaiting.peekFirst().version() <= ledger.storedVersion()) {
      stored.add(awaiting.pollFirst().task());
    }
    return stored;
  }
}
