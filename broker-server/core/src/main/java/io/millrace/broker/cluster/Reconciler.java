package io.millrace.broker.cluster;

import io.millrace.broker.cluster.LocalReplicas.DirectoryState;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.DeletedTopic;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.common.ErrorCode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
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
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates, starts and deletes local replicas to match the metadata. Each pass takes the next step
 * for every replica, so reconciliation resumes after a crash.
 *
 * <pre>
 * metadata  directory       step
 * new       missing, empty  create the directory durably (*)
 * new       present         report the replica as started (*)
 * started   present         start the replica
 * started   uploaded        move the restored replica into place, and start it
 * started   missing, empty  resync if the hard state survived; otherwise report
 *                           the replica as lost, so that it is replaced (*)
 * any       foreign         do not start; show the reason in the status
 * removed   any             stop, delete, report as removed (*)
 * deleted   any             stop, delete, report as removed
 * unknown   any             stop and quarantine (*)
 *
 * (*) only after the local metadata has caught up
 * </pre>
 *
 * <p>A replica that lost its data must not vote, or it could elect a leader that lacks acknowledged
 * records. "Started" is therefore committed after the directory is durable and before the Raft node
 * runs. From then on, a missing directory means data loss. Stale metadata could still show such a
 * replica as new, hence (*).
 *
 * <p>{@link #runPass} runs on one thread and may block. Failed steps are retried with backoff and
 * listed in {@link #problems}.
 */
public final class Reconciler {

  /** Maximum delay between passes, since directories can change without a metadata change. */
  public static final long IDLE_MILLIS = 10_000;

  /** Minimum delay between passes, so that a blocked step does not spin. */
  static final long MIN_PAUSE_MILLIS = 50;

  /** Maximum number of replicas in one metadata command. */
  static final int REPORT_SIZE = 200;

  /** Number of directories created between checks for shutdown. */
  private static final int CREATE_BATCH_SIZE = 64;

  /** Number of replicas that are deleted together. A new topic may wait for that many. */
  private static final int DELETE_BATCH_SIZE = 16;

  /**
   * After this time, the deletion of topics gives way to newer metadata, and continues in the next
   * pass. Otherwise a new topic would wait until hundreds of old partitions are deleted.
   */
  static final long DELETION_MILLIS = 100;

  static final long REPORT_TIMEOUT_MILLIS = 10_000;

  private static final Logger LOG = LoggerFactory.getLogger(Reconciler.class);

  private static final Failure STOPPED =
      new Failure(ErrorCode.SHUTTING_DOWN, "the broker is shutting down");

  private final LocalBroker self;
  private final MetadataService metadata;
  private final Predicate<MetadataState> caughtUp;
  private final LocalReplicas local;
  private final LongSupplier nowMillis;
  private final RetryTable retries = new RetryTable();
  // Metadata index of each committed report that the local state does not contain yet.
  private final Map<ReplicaId, Long> reported = new HashMap<>();
  private final Map<ReplicaId, String> notStarted = new ConcurrentHashMap<>();
  private volatile boolean stopped;
  private volatile MetadataState reconciled = MetadataState.EMPTY;
  private volatile @Nullable CompletableFuture<MetadataResult> waitingFor;

  /**
   * Creates a reconciler.
   *
   * @param caughtUp see {@link BrokerRegistrar#isCaughtUp(MetadataState)}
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

  /** A replica assigned to this broker. */
  private record Target(
      ReplicaId id, TopicEntry topic, PartitionEntry partition, ReplicaEntry replica) {
    LocalReplicas.Start toStart() {
      return new LocalReplicas.Start(id, topic.name(), topic.settings(), partition.initialVoters());
    }

    /** Returns whether a removed replica of the partition may still occupy the directory. */
    boolean hasPredecessor(LocalBroker self) {
      return partition.removed().stream().anyMatch(r -> r.isOn(self.id(), self.incarnation()));
    }
  }

  /** Reconciles all replicas, and returns the delay until the next pass in milliseconds. */
  public long runPass() throws InterruptedException {
    MetadataState state = metadata.state();
    boolean current = caughtUp.test(state);
    List<Target> targets = targetsIn(state);
    reported.values().removeIf(index -> index <= state.index());

    // Delete removed replicas first, because a successor needs the same directory.
    List<ReplicaId> removed = removedHere(state);
    report(
        "removed",
        current
            ? delete(removed, () -> 1, ids -> local.discard(ids.get(0)), () -> false)
            : List.of(),
        MetadataCommands::replicasRemoved);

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
        notStarted.remove(target.id());
      } else if (retries.isDue(target.id(), nowMillis.getAsLong())) {
        step(target, current, toCreate, toReport, lost);
      }
    }
    create(toCreate, toReport);
    report("started", toReport, MetadataCommands::replicasStarted);
    report("lost", lost, MetadataCommands::replicasLost);

    Set<ReplicaId> directories = local.directories();
    Set<ReplicaId> deleted = deletedHere(state, directories);
    long untilMillis = nowMillis.getAsLong() + DELETION_MILLIS;
    // A batch cannot give way, so none begins while newer metadata is waiting.
    IntSupplier batchSize = () -> metadata.state().index() > state.index() ? 1 : DELETE_BATCH_SIZE;
    BooleanSupplier givesWay =
        () -> nowMillis.getAsLong() >= untilMillis && metadata.state().index() > state.index();
    report(
        "removed",
        delete(deleted, batchSize, this::deleteWithTopic, givesWay),
        MetadataCommands::replicasRemoved);
    if (current && !stopped) {
      quarantineUnknown(state, directories);
    }
    deleted.addAll(removed);
    pruneState(targets, deleted, directories);
    if (!stopped) {
      reconciled = state;
    }
    return Math.max(MIN_PAUSE_MILLIS, Math.min(IDLE_MILLIS, millisUntilRetry()));
  }

  /** Returns the state used by the last complete pass. Thread-safe. */
  public MetadataState lastReconciled() {
    return reconciled;
  }

  /** Returns the time until the earliest retry, or {@code Long.MAX_VALUE}. */
  long millisUntilRetry() {
    return retries.millisUntilNext(nowMillis.getAsLong());
  }

  private List<Target> targetsIn(MetadataState state) {
    List<Target> targets = new ArrayList<>();
    for (TopicEntry topic : state.topics()) {
      for (int p = 0; p < topic.partitions().size(); p++) {
        PartitionEntry partition = topic.partitions().get(p);
        ReplicaEntry replica = localReplicaOf(partition);
        if (replica != null) {
          ReplicaId id = new ReplicaId(topic.id(), p, replica.generation());
          targets.add(new Target(id, topic, partition, replica));
        }
      }
    }
    return targets;
  }

  /**
   * Returns the replica of this data directory or, for error reporting, that of another
   * incarnation.
   */
  private @Nullable ReplicaEntry localReplicaOf(PartitionEntry partition) {
    ReplicaEntry found = partition.onBroker(self.id());
    for (ReplicaEntry replica : partition.replicas()) {
      if (replica.isOn(self.id(), self.incarnation())
          && (found == null || !found.incarnation().equals(self.incarnation()))) {
        found = replica;
      }
    }
    boolean lost =
        found != null && !found.incarnation().equals(self.incarnation()) && found.isLeaving();
    return lost ? null : found;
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
          "it belongs to data directory %s, but this broker has %s"
              .formatted(target.replica().incarnation(), self.incarnation()));
      return;
    }
    try {
      DirectoryState directory = local.directory(id);
      if (target.hasPredecessor(self)) {
        return; // Wait until the previous replica has been deleted.
      }
      if (directory == DirectoryState.FOREIGN) {
        if (!current) {
          markNotStarted(target, "its directory belongs to another replica; waiting for metadata");
        } else if (quarantineRetired(target)) {
          step(target, current, toCreate, toReport, lost); // The directory is free now.
        } else {
          markNotStarted(
              target, "its directory belongs to another replica; move the directory away");
        }
      } else if (target.replica().started()) {
        if (directory == DirectoryState.PRESENT
            || (directory == DirectoryState.MISSING && local.adoptRestored(id))) {
          local.start(target.toStart());
          retries.succeeded(id);
          notStarted.remove(id);
        } else if (current && !local.recreateLost(id)) {
          if (canBeReplaced(target)) {
            if (directory == DirectoryState.EMPTY) {
              local.stopAndQuarantine(id); // Keep the unidentified files.
            }
            lost.add(id);
          }
          markNotStarted(target, lossMessage(directory, target.partition().replicas().size() == 1));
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
   * Replaces a lost replica only while another broker leads the partition. Otherwise, restoring its
   * directory might be the only way to regain a majority.
   */
  private boolean canBeReplaced(Target target) {
    return !target.replica().isLeaving()
        && local.isLedElsewhere(target.id())
        && !reported.containsKey(target.id());
  }

  /** Quarantines a retired replica that occupies the target's directory, if there is one. */
  private boolean quarantineRetired(Target target) throws IOException {
    ReplicaId id = target.id();
    for (ReplicaId present : local.directories()) {
      if (present.topicId().equals(id.topicId())
          && present.partition() == id.partition()
          && present.generation() != id.generation()
          && target.partition().isRetired(self.id(), present.generation())) {
        LOG.warn("Quarantining the retired replica of {}", nameOf(present));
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

  /** Creates directories and adds the successful ones to {@code toReport}. */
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

  private static String lossMessage(DirectoryState directory, boolean onlyReplica) {
    return "its directory is "
        + (directory == DirectoryState.MISSING ? "missing" : "empty")
        + ": its data is lost, and so is its Raft hard state. Starting empty could lose"
        + " acknowledged records; "
        + (onlyReplica
            ? "restore the directory, or run `topic delete`"
            : "it will be replaced once the other replicas elect a leader. If they have no"
                + " majority, run `partition recover`");
  }

  private interface Report {
    MetadataCommand of(int broker, UUID incarnation, List<ReplicaId> replicas);
  }

  private void report(String event, List<ReplicaId> replicas, Report report)
      throws InterruptedException {
    for (int from = 0; from < replicas.size(); from += REPORT_SIZE) {
      List<ReplicaId> batch = replicas.subList(from, Math.min(replicas.size(), from + REPORT_SIZE));
      Status status = submit(report.of(self.id(), self.incarnation(), batch), batch);
      if (status instanceof Failure error) {
        batch.forEach(id -> failed(id, "cannot report as " + event + ": " + error.message(), null));
      }
    }
  }

  private Status submit(MetadataCommand command, List<ReplicaId> replicas)
      throws InterruptedException {
    try {
      CompletableFuture<MetadataResult> future = metadata.submit(command, REPORT_TIMEOUT_MILLIS);
      waitingFor = future;
      if (stopped) {
        return STOPPED;
      }
      MetadataResult result =
          Platform.current().get(future, TimeUnit.MILLISECONDS.toNanos(2 * REPORT_TIMEOUT_MILLIS));
      if (!MetadataResults.isDone(result)) {
        return MetadataResults.status(result);
      }
      for (ReplicaId id : replicas) {
        retries.succeeded(id);
        reported.put(id, result.getIndex());
      }
      return Status.OK;
    } catch (CancellationException e) {
      return STOPPED;
    } catch (ExecutionException | TimeoutException e) {
      return new Failure(ErrorCode.OUTCOME_UNKNOWN, String.valueOf(e));
    } finally {
      waitingFor = null;
    }
  }

  /**
   * Ends the current pass early. The thread is not interrupted, because that would close a file in
   * use.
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
            here.add(new ReplicaId(topic.id(), p, replica.generation()));
          }
        }
      }
    }
    return here;
  }

  private interface Deletion {
    void delete(List<ReplicaId> ids) throws IOException;
  }

  /**
   * Deletes replicas until it has to give way, and returns those to report as removed. A batch that
   * fails is repeated one by one, so that a bad directory does not keep the others.
   */
  private List<ReplicaId> delete(
      Collection<ReplicaId> replicas,
      IntSupplier batchSize,
      Deletion deletion,
      BooleanSupplier givesWay) {
    List<ReplicaId> due =
        replicas.stream()
            .filter(id -> !reported.containsKey(id) && retries.isDue(id, nowMillis.getAsLong()))
            .toList();
    List<ReplicaId> deleted = new ArrayList<>();
    for (int from = 0; from < due.size() && !stopped && !givesWay.getAsBoolean(); ) {
      List<ReplicaId> batch = due.subList(from, Math.min(due.size(), from + batchSize.getAsInt()));
      from += batch.size();
      try {
        deletion.delete(batch);
        batch.forEach(notStarted::remove);
        deleted.addAll(batch);
      } catch (IOException | RuntimeException e) {
        if (batch.size() == 1) {
          failed(batch.get(0), "cannot remove the replica: " + e.getMessage(), e);
        } else {
          deleted.addAll(delete(batch, () -> 1, deletion, givesWay));
        }
      }
    }
    return deleted;
  }

  /**
   * Returns the replicas of deleted topics that are on disk or in a tombstone. The two differ if a
   * partition was recovered while this broker was down.
   */
  private Set<ReplicaId> deletedHere(MetadataState state, Set<ReplicaId> directories) {
    Set<ReplicaId> here = new LinkedHashSet<>(directories);
    here.removeIf(id -> state.deleted(id.topicId()) == null);
    for (DeletedTopic topic : state.deleted()) {
      for (DeletedTopic.Remaining remaining : topic.remaining()) {
        ReplicaEntry replica = remaining.replica();
        if (replica.broker() == self.id() && replica.incarnation().equals(self.incarnation())) {
          here.add(new ReplicaId(topic.id(), remaining.partition(), replica.generation()));
        }
      }
    }
    return here;
  }

  private void deleteWithTopic(List<ReplicaId> ids) throws IOException {
    if (ids.stream().anyMatch(id -> local.directory(id) == DirectoryState.FOREIGN)) {
      throw new IOException("its directory belongs to another replica; move the directory away");
    }
    local.stopAndDelete(ids);
  }

  /**
   * Quarantines directories that the metadata does not mention. Without a tombstone, their data may
   * still be needed.
   */
  private void quarantineUnknown(MetadataState state, Set<ReplicaId> directories) {
    Set<ReplicaId> here = new TreeSet<>(directories);
    here.addAll(local.running());
    for (ReplicaId id : here) {
      boolean unknown = state.topic(id.topicId()) == null && state.deleted(id.topicId()) == null;
      if ((unknown || isAbandoned(state, id)) && retries.isDue(id, nowMillis.getAsLong())) {
        try {
          if (!unknown && local.directory(id) != DirectoryState.PRESENT) {
            continue; // The directory may belong to a successor.
          }
          LOG.warn(
              "Quarantining {}: {}",
              nameOf(id),
              unknown ? "the topic is unknown" : "the replica was retired");
          local.stopAndQuarantine(id);
          retries.succeeded(id);
        } catch (IOException | RuntimeException e) {
          failed(id, "cannot quarantine the replica: " + e.getMessage(), e);
        }
      }
    }
  }

  /** Returns whether the replica was dropped by an unsafe recovery or by forgetting its broker. */
  private boolean isAbandoned(MetadataState state, ReplicaId id) {
    PartitionEntry partition = state.raftGroup(id.raftGroup());
    return partition != null
        && partition.isRetired(self.id(), id.generation())
        && partition.removed().stream()
            .noneMatch(r -> r.broker() == self.id() && r.generation() == id.generation());
  }

  private void pruneState(
      List<Target> targets, Set<ReplicaId> deleted, Set<ReplicaId> directories) {
    Set<ReplicaId> relevant = new HashSet<>();
    targets.forEach(target -> relevant.add(target.id()));
    Set<ReplicaId> unassigned = new HashSet<>(notStarted.keySet());
    unassigned.removeAll(relevant);
    notStarted.keySet().removeAll(unassigned);
    for (ReplicaId id : unassigned) {
      // A successor shares the status entry of its partition.
      if (notStarted.keySet().stream()
          .noneMatch(other -> other.raftGroup().equals(id.raftGroup()))) {
        local.forgetNotStarted(id);
      }
    }
    relevant.addAll(deleted);
    relevant.addAll(directories);
    relevant.addAll(local.running());
    retries.retainAll(relevant);
    reported.keySet().retainAll(relevant);
  }

  private void failed(ReplicaId id, String reason, @Nullable Exception cause) {
    // Log the stack trace only for the first failure.
    LOG.warn("{}: {}", nameOf(id), reason, retries.hasFailed(id) ? null : cause);
    retries.failed(id, reason, nowMillis.getAsLong());
  }

  private void markNotStarted(Target target, String reason) {
    String before = notStarted.put(target.id(), reason);
    if (!reason.equals(before)) {
      LOG.warn("Not starting {}: {}", nameOf(target.id()), reason);
      local.markNotStarted(target.id(), target.topic().name(), reason);
    }
  }

  private String nameOf(ReplicaId id) {
    return metadata.state().nameOf(id.raftGroup());
  }

  /** Returns the replicas that do not match the metadata, with the reasons. Thread-safe. */
  public Map<ReplicaId, String> problems() {
    Map<ReplicaId, String> all = new TreeMap<>(retries.reasons());
    all.putAll(notStarted);
    return all;
  }
}
