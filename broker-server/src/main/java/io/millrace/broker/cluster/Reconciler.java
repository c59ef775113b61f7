package io.millrace.broker.cluster;

import io.millrace.broker.cluster.LocalReplicas.DirectoryState;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.DeletedTopic;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.cluster.metadata.ReplicaId;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.datadir.LocalBroker;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Makes the replicas of this broker what the metadata says they should be. A pass compares and
 * takes the next step for each replica; it keeps nothing that a restart would miss.
 *
 * <pre>
 *  metadata   directory        step
 *  NEW        missing, empty   create it durably (*)
 *  NEW        present          report it as started (*); the next pass sees STARTED
 *  STARTED    present          start
 *  STARTED    missing, empty   if its vote is known: create it as one that must not vote, to be
 *                              completed from the others; the next pass starts it (*)
 *                              otherwise never: its data is lost; shown with the reason, and
 *                              once the others have a leader reported, to be replaced (*)
 *  any        foreign          never: shown with the reason
 *  removed    any              stop, delete; then report it as removed; only then a later
 *                              replica of the partition is created here (*)
 *  deleted    any              stop, set aside, delete; then report it as removed
 *  unknown    any              stop, set aside and keep (*)
 *  (*) only when the local metadata is known not to be behind
 * </pre>
 *
 * <p>Why in this order (design review A3): an empty replica that votes can make a leader without
 * acknowledged records. So a Raft node starts on an empty directory only before STARTED was
 * committed, and STARTED is committed only after the directory is durable. A lagging copy of the
 * metadata could still say NEW of a replica that was started and lost; therefore (*).
 *
 * <p>Threads: {@link #runPass} on one thread, which it may block; {@link #problems} on any.
 *
 * <p>Errors: each failed step is retried with back-off and listed in {@link #problems}.
 */
public final class Reconciler {

  /** Longest pause between passes, for directories that change without a metadata change. */
  public static final long IDLE_MILLIS = 10_000;

  /**
   * Shortest pause between passes, so that a step that is due but cannot be taken does not spin.
   */
  static final long MIN_PAUSE_MILLIS = 50;

  /** Replicas in one report, so that an entry stays small. */
  static final int REPORT_SIZE = 200;

  /** Directories between two looks at whether the broker stops. */
  private static final int CREATE_BATCH_SIZE = 64;

  static final long REPORT_TIMEOUT_MILLIS = 10_000;

  private static final Logger LOG = LoggerFactory.getLogger(Reconciler.class);

  private static final String STOPPED = "the broker stops";

  private final LocalBroker self;
  private final MetadataService metadata;
  private final Predicate<MetadataState> caughtUp;
  private final LocalReplicas local;
  private final LongSupplier nowMillis;
  private final RetryTable retries = new RetryTable();
  // What was reported and in which entry, until the local state shows it.
  private final Map<ReplicaId, Long> reported = new HashMap<>();
  private final Map<ReplicaId, String> notStarted = new TreeMap<>();
  private volatile boolean stopped;
  private volatile MetadataState reconciled = MetadataState.EMPTY;
  private volatile CompletableFuture<MetadataResult> waitingFor;

  /**
   * @param caughtUp whether a state is at least as new as this process, see {@link
   *     BrokerRegistrar#isCaughtUp(MetadataState)}
   */
  public Reconciler(
      LocalBroker self,
      MetadataService metadata,
      Predicate<MetadataState> caughtUp,
      LocalReplicas local,
      LongSupplier nowMillis) {
    this.self = self;
    this.metadata = metadata;
    this.caughtUp = caughtUp;
    this.local = local;
    this.nowMillis = nowMillis;
  }

  /** A replica that the metadata wants here. */
  private record Target(ReplicaId id, TopicEntry topic, ReplicaEntry replica) {
    LocalReplicas.Start toStart() {
      return new LocalReplicas.Start(
          id, topic.name(), topic.settings(), topic.partition(id.partition()).initialVoters());
    }

    /** An earlier replica of the partition may still be here. */
    boolean hasEarlier(LocalBroker self) {
      return topic.partition(id.partition()).removedOn(self.id(), self.incarnation()) != null;
    }
  }

  /**
   * One pass over all replicas.
   *
   * @return milliseconds after which the next pass is due without any change
   */
  public long runPass() throws InterruptedException {
    MetadataState state = metadata.state();
    boolean current = caughtUp.test(state);
    List<Target> targets = targetsIn(state);
    reported.values().removeIf(index -> index <= state.index());

    // First: its place is needed for a later replica of the same partition.
    List<ReplicaId> removed = removedHere(state);
    report("removed", current ? discard(removed) : List.of(), MetadataCommands::replicasRemoved);

    Set<ReplicaId> running = local.running();
    List<Target> toCreate = new ArrayList<>();
    List<ReplicaId> toReport = new ArrayList<>();
    List<ReplicaId> lost = new ArrayList<>();
    for (Target target : targets) {
      if (stopped) {
        return IDLE_MILLIS;
      }
      if (running.contains(target.id())) {
        retries.succeeded(target.id());
        clearNotStarted(target.id());
      } else if (retries.isDue(target.id(), nowMillis.getAsLong())) {
        step(target, current, toCreate, toReport, lost);
      }
    }
    create(toCreate, toReport);
    report("started", toReport, MetadataCommands::replicasStarted);
    report("lost", lost, MetadataCommands::replicasLost);
    // Read once: it is one small file for each directory.
    Set<ReplicaId> directories = local.directories();
    Set<ReplicaId> deleted = deletedHere(state, directories);
    report("removed", removeDeleted(deleted), MetadataCommands::replicasRemoved);
    if (current && !stopped) {
      quarantineUnknown(state, directories);
    }
    deleted.addAll(removed);
    forgetOthers(targets, deleted, directories);
    if (!stopped) {
      reconciled = state;
    }
    return Math.max(MIN_PAUSE_MILLIS, Math.min(IDLE_MILLIS, millisUntilRetry()));
  }

  /**
   * The newest state that a whole pass has gone through: each replica that it wants here is started
   * or has a problem that is shown. Any thread.
   */
  public MetadataState lastReconciled() {
    return reconciled;
  }

  /** Until the earliest retry of a failed step; Long.MAX_VALUE without one. */
  long millisUntilRetry() {
    return retries.millisUntilNext(nowMillis.getAsLong());
  }

  private List<Target> targetsIn(MetadataState state) {
    List<Target> targets = new ArrayList<>();
    for (TopicEntry topic : state.topics()) {
      for (int p = 0; p < topic.partitions().size(); p++) {
        ReplicaEntry replica = ownIn(topic.partitions().get(p));
        if (replica != null) {
          targets.add(new Target(new ReplicaId(topic.id(), p, replica.idx()), topic, replica));
        }
      }
    }
    return targets;
  }

  /** Of this directory, or, so that it is shown, of an earlier one of this broker. */
  private ReplicaEntry ownIn(PartitionEntry partition) {
    ReplicaEntry found = partition.onBroker(self.id());
    for (ReplicaEntry replica : partition.replicas()) {
      if (replica.isOn(self.id(), self.incarnation())
          && (found == null || !found.incarnation().equals(self.incarnation()))) {
        found = replica;
      }
    }
    boolean lost = found != null && !found.incarnation().equals(self.incarnation());
    return lost && found.isLeaving() ? null : found;
  }

  private void step(
      Target target,
      boolean current,
      List<Target> toCreate,
      List<ReplicaId> toReport,
      List<ReplicaId> lost) {
    ReplicaId id = target.id();
    if (!target.replica().incarnation().equals(self.incarnation())) {
      markNotStarted(
          target,
          "it belongs to data directory "
              + target.replica().incarnation()
              + ", this broker has "
              + self.incarnation());
      return;
    }
    try {
      DirectoryState directory = local.directory(id);
      if (target.hasEarlier(self)) {
        return; // Its directory and votes are in the way; their end is reported first.
      }
      if (directory == DirectoryState.FOREIGN) {
        if (!current || !quarantineRetired(target)) {
          markNotStarted(target, "its directory belongs to another replica: move that away");
        }
      } else if (target.replica().started()) {
        if (directory == DirectoryState.PRESENT) {
          local.start(target.toStart());
          retries.succeeded(id);
          clearNotStarted(id);
        } else if (current && !local.recreateLost(id)) {
          // Not before: in an old state a topic can still be there that was deleted meanwhile.
          if (canBeReplaced(target)) {
            if (directory == DirectoryState.EMPTY) {
              local.stopAndQuarantine(id); // Nobody knows what that is; its successor begins anew.
            }
            lost.add(id);
          }
          markNotStarted(target, lostText(directory, target.topic().settings().getReplicas() == 1));
        }
      } else if (current && !reported.containsKey(id)) {
        if (directory == DirectoryState.PRESENT) {
          toReport.add(id);
        } else {
          toCreate.add(target);
        }
      }
    } catch (IOException | RuntimeException e) {
      cannotStart(target, e);
    }
  }

  /**
   * Without a leader among the others it could be the last one that somebody can restore. One that
   * leaves has its successor already.
   */
  private boolean canBeReplaced(Target target) {
    return metadata.state().featureLevel() >= MetadataState.LOST_REPLICAS_FEATURE_LEVEL
        && !target.replica().isLeaving()
        && local.isLedElsewhere(target.id())
        && !reported.containsKey(target.id());
  }

  /** A directory of this broker from before it was given up: kept, and out of the way. */
  private boolean quarantineRetired(Target target) throws IOException {
    ReplicaId id = target.id();
    for (ReplicaId present : local.directories()) {
      if (present.topicId().equals(id.topicId())
          && present.partition() == id.partition()
          && present.idx() != id.idx()
          && target.topic().partition(id.partition()).isRetired(self.id(), present.idx())) {
        LOG.warn("{} is a replica no more: it is set aside, not deleted", present);
        local.stopAndQuarantine(present);
        return true;
      }
    }
    return false;
  }

  private void cannotStart(Target target, Exception cause) {
    failed(target.id(), "cannot start: " + cause.getMessage(), cause);
    markNotStarted(target, "cannot start: " + cause.getMessage());
  }

  /** Creates directories and adds those that it created to what is to be reported. */
  private void create(List<Target> toCreate, List<ReplicaId> toReport) {
    for (int from = 0; from < toCreate.size() && !stopped; from += CREATE_BATCH_SIZE) {
      List<Target> batch =
          toCreate.subList(from, Math.min(toCreate.size(), from + CREATE_BATCH_SIZE));
      Map<ReplicaId, Exception> failures =
          local.createDirectories(batch.stream().map(Target::id).toList());
      for (Target target : batch) {
        Exception failure = failures.get(target.id());
        if (failure == null) {
          toReport.add(target.id());
        } else {
          cannotStart(target, failure);
        }
      }
    }
  }

  private static String lostText(DirectoryState directory, boolean only) {
    return "it was started before and its directory is now "
        + (directory == DirectoryState.MISSING ? "missing" : "empty")
        + ": its data is lost, and what it voted for is not known. It does not start empty, because"
        + " its vote could then lose acknowledged records; "
        + (only
            ? "restore the directory, or end the topic with `topic delete`"
            : "it is replaced as soon as the others have a leader; if they are too few for one, `partition"
                + " recover` goes on with what is left");
  }

  /** Makes the command that reports replicas of this broker. */
  private interface Report {
    MetadataCommand of(int broker, UUID incarnation, List<ReplicaId> replicas);
  }

  private void report(String event, List<ReplicaId> replicas, Report report)
      throws InterruptedException {
    for (int from = 0; from < replicas.size(); from += REPORT_SIZE) {
      List<ReplicaId> batch = replicas.subList(from, Math.min(replicas.size(), from + REPORT_SIZE));
      String error = submit(report.of(self.id(), self.incarnation(), batch), batch);
      if (error != null) {
        batch.forEach(id -> failed(id, "cannot report as " + event + ": " + error, null));
      }
    }
  }

  /** Null if the report is committed. */
  private String submit(MetadataCommand command, List<ReplicaId> replicas)
      throws InterruptedException {
    try {
      CompletableFuture<MetadataResult> future = metadata.submit(command, REPORT_TIMEOUT_MILLIS);
      waitingFor = future;
      if (stopped) {
        return STOPPED;
      }
      MetadataResult result = future.get(2 * REPORT_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
      if (!MetadataResults.isDone(result)) {
        return result.getErrorText();
      }
      for (ReplicaId id : replicas) {
        retries.succeeded(id);
        reported.put(id, result.getIndex());
      }
      return null;
    } catch (CancellationException e) {
      return STOPPED;
    } catch (ExecutionException | TimeoutException e) {
      return String.valueOf(e);
    } finally {
      waitingFor = null;
    }
  }

  /**
   * Ends the present pass after its present step. The thread is not interrupted: that would close
   * the file it is just writing.
   */
  public void stop() {
    stopped = true;
    CompletableFuture<MetadataResult> future = waitingFor;
    if (future != null) {
      future.cancel(false);
    }
  }

  private List<ReplicaId> removedHere(MetadataState state) {
    List<ReplicaId> here = new ArrayList<>();
    for (TopicEntry topic : state.topics()) {
      for (int p = 0; p < topic.partitions().size(); p++) {
        for (ReplicaEntry replica : topic.partitions().get(p).removed()) {
          if (replica.isOn(self.id(), self.incarnation())) {
            here.add(new ReplicaId(topic.id(), p, replica.idx()));
          }
        }
      }
    }
    return here;
  }

  /** Those of which nothing is left here and that are not yet reported. */
  private List<ReplicaId> discard(List<ReplicaId> removedHere) {
    List<ReplicaId> gone = new ArrayList<>();
    for (ReplicaId id : removedHere) {
      if (!stopped && !reported.containsKey(id) && retries.isDue(id, nowMillis.getAsLong())) {
        try {
          local.discard(id);
          clearNotStarted(id);
          gone.add(id);
        } catch (IOException | RuntimeException e) {
          failed(id, "cannot remove the replica, which left its group: " + e.getMessage(), e);
        }
      }
    }
    return gone;
  }

  /**
   * What is here of deleted topics, and then what the metadata names. That may be other replicas:
   * of a partition that was recovered while this broker was away it names only the later ones.
   */
  private Set<ReplicaId> deletedHere(MetadataState state, Set<ReplicaId> directories) {
    Set<ReplicaId> here = new LinkedHashSet<>(directories);
    here.removeIf(id -> state.deleted(id.topicId()) == null);
    for (DeletedTopic topic : state.deleted()) {
      for (DeletedTopic.Remaining remaining : topic.remaining()) {
        ReplicaEntry replica = remaining.replica();
        if (replica.broker() == self.id() && replica.incarnation().equals(self.incarnation())) {
          here.add(new ReplicaId(topic.id(), remaining.partition(), replica.idx()));
        }
      }
    }
    return here;
  }

  /** Replicas of deleted topics of which nothing is left here and that are not yet reported. */
  private List<ReplicaId> removeDeleted(Set<ReplicaId> deletedHere) {
    List<ReplicaId> removed = new ArrayList<>();
    for (ReplicaId id : deletedHere) {
      if (!stopped
          && !reported.containsKey(id)
          && retries.isDue(id, nowMillis.getAsLong())
          && remove(id)) {
        removed.add(id);
      }
    }
    return removed;
  }

  private boolean remove(ReplicaId id) {
    try {
      if (local.directory(id) == DirectoryState.FOREIGN) {
        throw new IOException("its directory belongs to another replica: move that away");
      }
      local.stopAndDelete(id);
      clearNotStarted(id);
      return true;
    } catch (IOException | RuntimeException e) {
      failed(id, "cannot remove the replica of a deleted topic: " + e.getMessage(), e);
      return false;
    }
  }

  /**
   * A directory of a topic that never was, or that was deleted so long ago that nobody remembers:
   * no proof that its data is worthless, so it is kept.
   */
  private void quarantineUnknown(MetadataState state, Set<ReplicaId> directories) {
    Set<ReplicaId> here = new TreeSet<>(directories);
    here.addAll(local.running());
    for (ReplicaId id : here) {
      boolean unknown = state.topic(id.topicId()) == null && state.deleted(id.topicId()) == null;
      if ((unknown || isAbandoned(state, id)) && retries.isDue(id, nowMillis.getAsLong())) {
        try {
          if (!unknown && local.directory(id) != DirectoryState.PRESENT) {
            continue; // It does not say that it is this one: perhaps a later one has its place.
          }
          LOG.warn(
              "{} {}: it is set aside, not deleted",
              id,
              unknown ? "belongs to no topic of this cluster" : "is no replica any more");
          local.stopAndQuarantine(id);
          retries.succeeded(id);
        } catch (IOException | RuntimeException e) {
          failed(id, "cannot set aside the replica of an unknown topic: " + e.getMessage(), e);
        }
      }
    }
  }

  /**
   * Neither wanted nor removed by its group: the group went on without it, or forgot its broker.
   */
  private boolean isAbandoned(MetadataState state, ReplicaId id) {
    PartitionEntry partition = state.group(new RaftGroupId(id.topicId(), id.partition()));
    return partition != null
        && partition.isRetired(self.id(), id.idx())
        && partition.removed().stream()
            .noneMatch(r -> r.broker() == self.id() && r.idx() == id.idx());
  }

  private void forgetOthers(
      List<Target> targets, Set<ReplicaId> deleted, Set<ReplicaId> directories) {
    Set<ReplicaId> relevant = new HashSet<>();
    targets.forEach(target -> relevant.add(target.id()));
    Set<ReplicaId> unwanted;
    Set<String> stillShown = new HashSet<>();
    synchronized (notStarted) {
      unwanted = new TreeSet<>(notStarted.keySet());
      notStarted.keySet().retainAll(relevant);
      unwanted.removeAll(notStarted.keySet());
      notStarted.keySet().forEach(id -> stillShown.add(id.groupName()));
    }
    for (ReplicaId id : unwanted) {
      if (!stillShown.contains(id.groupName())) { // A later replica of the partition may be.
        local.forgetNotStarted(id);
      }
    }
    relevant.addAll(deleted);
    relevant.addAll(directories);
    relevant.addAll(local.running());
    retries.retainAll(relevant);
    reported.keySet().retainAll(relevant);
  }

  private void failed(ReplicaId id, String reason, Exception cause) {
    // The stack once; the same failure comes back with every retry.
    LOG.warn("{}: {}", id, reason, retries.hasFailed(id) ? null : cause);
    retries.failed(id, reason, nowMillis.getAsLong());
  }

  private void markNotStarted(Target target, String reason) {
    String before;
    synchronized (notStarted) {
      before = notStarted.put(target.id(), reason);
    }
    if (!reason.equals(before)) {
      LOG.warn("{} of topic {} is not started: {}", target.id(), target.topic().name(), reason);
      local.markNotStarted(target.id(), target.topic().name(), reason);
    }
  }

  private void clearNotStarted(ReplicaId id) {
    synchronized (notStarted) {
      notStarted.remove(id);
    }
  }

  /** What is not as the metadata wants it, and why; for the broker's status. */
  public Map<ReplicaId, String> problems() {
    Map<ReplicaId, String> all = new TreeMap<>(retries.reasons());
    synchronized (notStarted) {
      all.putAll(notStarted);
    }
    return all;
  }
}
