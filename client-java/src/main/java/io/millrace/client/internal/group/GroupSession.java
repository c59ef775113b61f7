package io.millrace.client.internal.group;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.fetch.Fetcher;
import io.millrace.client.internal.group.Membership.Assigned;
import io.millrace.client.internal.group.Membership.Changes;
import io.millrace.client.internal.group.Membership.PartitionId;
import io.millrace.client.internal.group.Owned.State;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The partitions of a member: from the answer that assigns one, through its claim, fetching and
 * commits, until it is given back or taken away.
 *
 * <p>Owns: the member's one lock and everything that is guarded by it: membership, partitions, what
 * waits for the application ({@link Work}).
 *
 * <p>Threads: any. Under the lock nothing waits and nothing is sent: what follows outside is noted
 * with {@link #afterwards} and done when the lock is free. The feed's lock may be taken inside.
 *
 * <p>StaleOwnerStops: a partition that is gone hands over nothing more, and what is still done with
 * its records is never committed: {@link Owned#isAlive} is asked under the lock before anything
 * becomes processed.
 */
final class GroupSession {

  private static final Logger LOG = LoggerFactory.getLogger(GroupSession.class);

  /** Gaps that one commit can hold; the protocol's limit. */
  static final int MAX_SPANS = 1_000;

  final ClientContext context;
  final ConsumerConfig config;
  final String member = UUID.randomUUID().toString();
  final ReentrantLock lock = new ReentrantLock();

  /** Something was completed, stored or given back. */
  final Condition changed = lock.newCondition();

  final Counters counters = new Counters();
  final Fetcher feed;
  final SubscribedTopics subscription;

  // Guarded by the lock.
  final Membership membership = new Membership();
  final Map<TopicPartition, Owned> partitions = new LinkedHashMap<>();
  private List<Runnable> afterwards = new ArrayList<>();
  private boolean closing;
  MillraceException fatal;

  private final Work work;
  private final Intake intake;
  private final ListenerCalls listener;
  private final MemberTalk talk;
  private final Claims claims;
  private final Commits commits;
  private final DeletedTopics deletedTopics;

  /**
   * @param work makes the application's side
   */
  GroupSession(ClientContext context, ConsumerConfig config, Function<GroupSession, Work> work) {
    this.context = context;
    this.config = config;
    this.subscription = new SubscribedTopics(config);
    ReaderConfig fetch =
        new ReaderConfig()
            .withPrefetchRecords(config.prefetch().records())
            .withPrefetchBytes(config.prefetch().bytes())
            .withOnLost(config.onLost());
    this.feed =
        new Fetcher(context, fetch, config.prefetch().perPartition(), config.group(), member);
    this.claims = new Claims(this);
    this.commits = new Commits(this);
    this.talk = new MemberTalk(this);
    this.intake = new Intake(this);
    this.listener = new ListenerCalls(context.callbacks(), config);
    this.work = work.apply(this);
    this.deletedTopics = new DeletedTopics(this);
  }

  void start() {
    config.topics().forEach(context.metadata()::want);
    talk.heartbeats().start();
  }

  /** Nothing more is asked of any broker. */
  void stop() {
    deletedTopics.close();
    claims.close();
    commits.close();
    feed.close();
  }

  // ------------------------------------------------------------------------------ locking

  void locked(Runnable action) {
    lock.lock();
    try {
      action.run();
    } finally {
      unlock();
    }
  }

  /** For who took the lock by itself: as at the end of {@link #locked}. */
  void unlock() {
    List<Runnable> todo = List.of();
    if (lock.getHoldCount() == 1 && !afterwards.isEmpty()) {
      todo = afterwards;
      afterwards = new ArrayList<>();
    }
    lock.unlock();
    todo.forEach(Runnable::run);
  }

  /** Under the lock. */
  boolean hasSomethingAfterwards() {
    return !afterwards.isEmpty();
  }

  /** Under the lock: done when it is free. */
  void afterwards(Runnable action) {
    afterwards.add(action);
  }

  /** Under the lock. */
  void tellListener(Consumer<RebalanceListener> what) {
    afterwards(() -> listener.tell(what));
  }

  /** Under the lock: the listener hears the end of what it heard the beginning of. */
  private void tellEnd(Owned owned, BiConsumer<RebalanceListener, TopicPartition> end) {
    if (owned.told) {
      owned.told = false;
      tellListener(l -> end.accept(l, owned.partition));
    }
  }

  // ------------------------------------------------------------------------------ assignment

  /** Under the lock. */
  void apply(Changes changes) {
    changes.lost().forEach(id -> lost(byId(id), "the coordinator has removed this member"));
    changes.release().forEach(id -> release(byId(id)));
    changes.claim().forEach(this::claim);
    changed.signalAll();
  }

  private Owned byId(PartitionId id) {
    for (Owned owned : partitions.values()) {
      if (owned.id.equals(id)) {
        return owned;
      }
    }
    return null;
  }

  private void claim(Assigned assigned) {
    SubscribedTopics.Place place = subscription.place(assigned.topic());
    TopicPartition partition = new TopicPartition(assigned.topic(), assigned.id().partition());
    Owned namesake = partitions.get(partition);
    if (namesake != null && !namesake.id.equals(assigned.id())) {
      topicDeleted(namesake);
    }
    Owned owned = owned(partition, assigned.id(), assigned.claimEpoch(), place);
    owned.fromStart = assigned.fromStart();
    claims.begin(owned);
    if (closing) {
      release(owned);
    }
  }

  /** Under the lock: the same partition and claim from its beginning on. */
  Owned anew(Owned before) {
    SubscribedTopics.Place place = new SubscribedTopics.Place(before.baseTopic, before.stage);
    Owned again = owned(before.partition, before.id, before.claimEpoch, place);
    again.paused = before.paused;
    again.fromStart = before.fromStart;
    again.told = before.told;
    return again;
  }

  private Owned owned(TopicPartition tp, PartitionId id, long epoch, SubscribedTopics.Place place) {
    boolean redeliver = config.ackMode() != AckMode.AT_MOST_ONCE;
    Owned owned =
        new Owned(tp, id, epoch, place.baseTopic(), place.stage(), lock, redeliver, config.group());
    Owned before = partitions.put(tp, owned);
    if (before != null) {
      owned.paused = before.paused;
    }
    return owned;
  }

  /** Under the lock: nothing more is handed over; what the application has is finished first. */
  private void release(Owned owned) {
    if (owned == null || owned.state == State.GONE || owned.state == State.RELEASING) {
      return;
    }
    boolean claimed = owned.state == State.ACTIVE;
    owned.state = State.RELEASING;
    owned.releasingSinceNanos = Ticks.now();
    if (claimed) {
      owned.stopFeed();
      withdraw(owned);
      commits.pump(true);
    } else if (owned.claim == null) {
      // Where to start is still looked up, so nothing is claimed.
      released(owned);
    } else {
      claims.wakeUp();
    }
  }

  /** Under the lock: given back, or there was nothing to give back. */
  void released(Owned owned) {
    if (owned.state == State.GONE) {
      return;
    }
    gone(owned);
    tellEnd(owned, RebalanceListener::onReleased);
    membership.released(owned.id, owned.claimEpoch).forEach(this::claim);
    afterwards(() -> talk.heartbeats().now());
  }

  /** Under the lock: the claim was refused because of a newer one. */
  void claimRefused(Owned owned, long fenceEpoch) {
    gone(owned);
    tellEnd(owned, RebalanceListener::onLost);
    membership.rejected(owned.id, owned.claimEpoch, fenceEpoch).forEach(this::claim);
    afterwards(() -> talk.heartbeats().now());
  }

  /** Under the lock: of its records nothing more can be stored, and nobody will have them next. */
  void topicDeleted(Owned owned) {
    lost(owned, "its topic was deleted");
    membership.released(owned.id, owned.claimEpoch).forEach(this::claim);
    afterwards(() -> talk.heartbeats().now());
  }

  /** Under the lock: at once, whatever is still under way. */
  private void lost(Owned owned, String why) {
    if (owned == null || owned.state == State.GONE) {
      return;
    }
    LOG.info("{} is lost to group {}: {}", owned.partition, config.group(), why);
    gone(owned);
    tellEnd(owned, RebalanceListener::onLost);
  }

  /** Under the lock: of this life of the partition nothing more is handed over or stored. */
  void gone(Owned owned) {
    owned.state = State.GONE;
    partitions.remove(owned.partition, owned);
    owned.stopFeed();
    withdraw(owned);
    owned.awaiting.forEach(waiting -> over(waiting.task()));
    owned.awaiting.clear();
    // Whatever the application still says of them will not be stored.
    owned.unacked.values().forEach(this::over);
    owned.unacked.clear();
    changed.signalAll();
  }

  /**
   * What the application has not seen comes again. In mode at-most-once it is stored as processed
   * already: the last commit of a partition that is given back takes that back, and of a partition
   * that is lost it is handled in any case.
   */
  private void withdraw(Owned owned) {
    if (!owned.redelivers() && owned.state == State.GONE) {
      return;
    }
    List<Task> unseen = new ArrayList<>(work.withdraw(owned));
    owned.awaiting.forEach(waiting -> unseen.add(waiting.task()));
    owned.awaiting.clear();
    for (Task task : unseen) {
      owned.unacked.remove(task.record.offset());
      over(task);
    }
    if (!owned.redelivers() && !unseen.isEmpty() && !owned.reopen(unseen)) {
      LOG.warn(
          "{} records of {} were stored as processed and are not handled: no commit has room for"
              + " so many gaps",
          unseen.size(),
          owned.partition);
      counters.dropped.add(unseen.size());
    }
  }

  /** Under the lock: it is not handled, and not processed either; it comes again somewhere. */
  void over(Task task) {
    if (!task.over) {
      task.over = true;
      task.owned.withApplication--;
      task.part.release(task.parked ? 0 : 1, 0);
    }
  }

  /** Under the lock: not processed, and handled by whoever has the partition next. */
  void givenBack(Task task) {
    over(task);
    task.owned.unacked.remove(task.record.offset());
    commits.soon(task.owned.state == State.RELEASING);
    changed.signalAll();
  }

  /**
   * Under the lock: the broker does not know the claim any more, or the place in the log. The claim
   * is made again, and its answer says where to go on, or that somebody else has the partition.
   */
  void claimAgain(Owned owned, String why, boolean tellLost) {
    if (owned.state == State.GONE) {
      return;
    }
    LOG.warn("{} of group {} is claimed again: {}", owned.partition, config.group(), why);
    boolean releasing = owned.state == State.RELEASING;
    gone(owned);
    if (tellLost || releasing) {
      tellEnd(owned, RebalanceListener::onLost);
    }
    if (releasing) {
      membership.released(owned.id, owned.claimEpoch).forEach(this::claim);
      afterwards(() -> talk.heartbeats().now());
      return;
    }
    claims.begin(anew(owned));
  }

  // ------------------------------------------------------------------------------ records

  /** Under the lock: what the application was to do with it is done, or it was moved elsewhere. */
  void completed(Task task) {
    Owned owned = task.owned;
    if (task.over) {
      counters.staleResults.increment();
      return;
    }
    task.over = true;
    owned.withApplication--;
    if (owned.isAlive()) {
      if (owned.redelivers()) {
        owned.unacked.remove(task.record.offset());
        owned.progress.done(task.record.offset());
        if (owned.full && owned.progress.mayTake()) {
          // The hold ends where it was set: on the thread that takes, after it has taken.
          feed.wakeup();
        }
      }
      task.part.release(task.parked ? 0 : 1, owned.progress.committed());
      commits.soon(owned.state == State.RELEASING);
    } else {
      task.part.release(task.parked ? 0 : 1, 0);
      if (owned.redelivers()) {
        counters.staleResults.increment();
      }
    }
    changed.signalAll();
  }

  // ------------------------------------------------------------------------------ the application

  /** Under the lock. */
  void feed(Owned owned) {
    owned.part =
        feed.add(
            owned.partition,
            owned.id.topicId(),
            owned.progress.position(),
            owned.claimEpoch,
            owned);
    if (owned.paused) {
      owned.part.pause();
    }
  }

  /** Under the lock: out of the group at once, as if the coordinator had said so. */
  void giveUpAll() {
    apply(membership.removed());
  }

  /** Under the lock: gives everything back; {@link #partitions} is empty when that is done. */
  void beginClose() {
    closing = true;
    new ArrayList<>(partitions.values()).forEach(this::release);
  }

  boolean isClosing() {
    return closing;
  }

  Intake intake() {
    return intake;
  }

  Claims claims() {
    return claims;
  }

  DeletedTopics deletedTopics() {
    return deletedTopics;
  }

  Commits commits() {
    return commits;
  }

  MemberTalk talk() {
    return talk;
  }

  Work work() {
    return work;
  }
}
