package io.millrace.broker.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.raft.RaftMember;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ReconcilerTest {

  private static final UUID ORDERS = new UUID(7, 1);
  private static final ReplicaId REPLICA = new ReplicaId(ORDERS, 0, 0);

  private final FakeMetadata metadata = new FakeMetadata();
  private final FakeReplicas replicas = new FakeReplicas();
  private final ManualScheduler clock = new ManualScheduler();
  private boolean caughtUp = true;
  private Reconciler reconciler = newReconciler(FakeCluster.incarnation(2));

  private Reconciler newReconciler(UUID incarnation) {
    return new Reconciler(
        new LocalBroker(FakeCluster.CLUSTER_ID, 2, incarnation),
        metadata,
        state -> caughtUp,
        replicas,
        clock::nowMillis);
  }

  private long pass() {
    try {
      return reconciler.runPass();
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  private void restart() {
    replicas.restart();
    reconciler = newReconciler(FakeCluster.incarnation(2));
  }

  @BeforeEach
  void registerThree() {
    for (int id = 1; id <= 3; id++) {
      metadata.commit(Commands.register(id));
    }
  }

  private boolean started() {
    return metadata.truth().topic(ORDERS).partition(0).onBroker(2).started();
  }

  @Test
  void aNewReplicaIsCreatedThenReportedThenStarted() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    assertThat(replicas.directory(REPLICA)).isEqualTo(LocalReplicas.DirectoryState.PRESENT);
    assertThat(started()).isTrue();
    assertThat(replicas.running()).isEmpty();
    assertThat(pass()).isEqualTo(Reconciler.IDLE_MILLIS);
    assertThat(replicas.running()).containsExactly(REPLICA);
    pass();
    assertThat(replicas.starts).isEqualTo(1);
    assertThat(reconciler.problems()).isEmpty();
  }

  /** Recovery from power loss must not finish before every replica has been checked. */
  @Test
  void publishesTheStateAfterACompletePass() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    assertThat(reconciler.lastReconciled().index()).isZero();
    long before = metadata.truth().index();
    pass();
    assertThat(reconciler.lastReconciled().index()).isEqualTo(before);
    pass();
    assertThat(reconciler.lastReconciled().index()).isEqualTo(metadata.truth().index());
    metadata.commit(Commands.create("more", new UUID(8, 8), List.of(1, 2, 3)));
    reconciler.stop();
    pass();
    assertThat(reconciler.lastReconciled().index()).isLessThan(metadata.truth().index());
  }

  @Test
  void ignoresReplicasOfOtherBrokers() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1), List.of(3)));
    pass();
    pass();
    assertThat(replicas.directories()).isEmpty();
    assertThat(metadata.submitted).isEmpty();
  }

  @Test
  void manyReplicasAreReportedInFewEntries() {
    List<List<Integer>> partitions = new ArrayList<>();
    for (int p = 0; p < 450; p++) {
      partitions.add(List.of(2));
    }
    metadata.commit(Commands.create("orders", ORDERS, partitions));
    pass();
    assertThat(metadata.submitted).hasSize(3);
    pass();
    assertThat(replicas.running()).hasSize(450);
  }

  @Test
  void nothingStartsBeforeTheReportIsCommitted() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    metadata.available = false;
    pass();
    pass();
    assertThat(replicas.running()).isEmpty();
    assertThat(reconciler.problems().get(REPLICA)).contains("no leader");
    int before = metadata.submitted.size();
    metadata.available = true;
    pass();
    assertThat(metadata.submitted).hasSize(before);
    clock.advance(RetryTable.INITIAL_BACKOFF_MILLIS);
    pass();
    pass();
    assertThat(replicas.running()).containsExactly(REPLICA);
    assertThat(reconciler.problems()).isEmpty();
  }

  @Test
  void aReportIsNotRepeatedWhileTheLocalStateLags() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    metadata.lagging = true;
    pass();
    pass();
    assertThat(metadata.submitted).hasSize(1);
    assertThat(replicas.running()).isEmpty();
    metadata.catchUp();
    pass();
    assertThat(replicas.running()).containsExactly(REPLICA);
  }

  @Test
  void startedReplicasStartWithoutAMetadataLeader() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    restart();
    caughtUp = false;
    metadata.available = false;
    pass();
    assertThat(replicas.running()).containsExactly(REPLICA);
  }

  @Test
  void aWipedReplicaIsNeverCreatedAgain() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    replicas.wipe(REPLICA);
    restart();
    for (int i = 0; i < 5; i++) {
      pass();
      clock.advance(60_000);
    }
    assertThat(replicas.running()).isEmpty();
    assertThat(replicas.directories()).isEmpty();
    assertThat(replicas.marks.get(REPLICA)).contains("orders", "missing", "its data is lost");
    assertThat(reconciler.problems()).containsOnlyKeys(REPLICA);
    replicas.empty(REPLICA);
    pass();
    assertThat(replicas.marks.get(REPLICA)).contains("empty");
    replicas.plant(REPLICA);
    pass();
    assertThat(replicas.running()).containsExactly(REPLICA);
    assertThat(reconciler.problems()).isEmpty();
  }

  @Test
  void aLostReplicaIsReplacedOnceTheOthersHaveALeader() {
    registerForLostReplicas(3);
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    replicas.empty(REPLICA);
    restart();
    replicas.ledElsewhere = true;
    metadata.lagging = true;
    pass();
    int submitted = metadata.submitted.size();
    pass();
    assertThat(metadata.submitted).hasSize(submitted);
    metadata.catchUp();
    metadata.lagging = false;

    PartitionEntry partition = metadata.truth().topic(ORDERS).partition(0);
    assertThat(partition.voters()).extracting(ReplicaEntry::broker).containsExactly(1, 2, 3);
    assertThat(partition.onBroker(2).generation()).isEqualTo(1);
    assertThat(partition.leaving())
        .containsExactly(
            new ReplicaEntry(2, ReplicaEntry.NO_DIRECTORY, 0, true, ReplicaEntry.Role.LEAVING));
    pass();
    pass();
    ReplicaId successor = new ReplicaId(ORDERS, 0, 1);
    assertThat(replicas.running()).containsExactly(successor);
    assertThat(replicas.marks).isEmpty();
    leaderReportsWhoLeft(7);
    pass();
    assertThat(replicas.running()).containsExactly(successor);
    assertThat(replicas.quarantined()).containsExactly(REPLICA);
    assertThat(metadata.truth().topic(ORDERS).partition(0).removed()).isEmpty();
  }

  private void registerForLostReplicas(int brokers) {
    for (int id = 1; id <= brokers; id++) {
      metadata.commit(
          Commands.register(Commands.broker(id, FakeCluster.incarnation(id), "h", 1, "1", 3)));
    }
  }

  /** Each report would wake the reconciler, which would report again. */
  @Test
  void doesNotReportALostLeavingReplica() {
    registerForLostReplicas(4);
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    retarget(List.of(1, 3, 4));
    replicas.wipe(REPLICA);
    restart();
    replicas.ledElsewhere = true;
    int submitted = metadata.submitted.size();
    pass();
    pass();
    assertThat(metadata.submitted).hasSize(submitted);
    leaderReportsWhoLeft(7);
    pass();
    assertThat(metadata.truth().topic(ORDERS).partition(0).removed()).isEmpty();
  }

  /** A lost replica is never reported as removed. */
  @Test
  void dropsTheTombstoneDespiteLostReplicas() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(2)));
    pass();
    pass();
    metadata.commit(MetadataCommands.replicasLost(2, FakeCluster.incarnation(2), List.of(REPLICA)));
    metadata.commit(Commands.delete("orders", ORDERS));
    pass();
    assertThat(metadata.truth().deleted(ORDERS)).isNull();
  }

  @Test
  void createsNothingFromStaleMetadata() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    int beforeStarted = (int) metadata.truth().index();
    pass();
    pass();
    replicas.wipe(REPLICA);
    restart();
    metadata.lagging = true;
    metadata.fallBackTo(beforeStarted);
    caughtUp = false;
    pass();
    assertThat(replicas.directories()).isEmpty();
    metadata.catchUp();
    caughtUp = true;
    pass();
    pass();
    assertThat(replicas.running()).isEmpty();
    assertThat(replicas.directories()).isEmpty();
    assertThat(replicas.marks.get(REPLICA)).contains("missing");
  }

  @Test
  void doesNotReportLossFromStaleMetadata() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    int beforeDeleted = (int) metadata.truth().index();
    metadata.commit(Commands.delete("orders", ORDERS));
    pass();
    assertThat(replicas.directories()).isEmpty();
    restart();
    metadata.lagging = true;
    metadata.fallBackTo(beforeDeleted);
    caughtUp = false;
    pass();
    assertThat(replicas.marks).isEmpty();
    metadata.catchUp();
    caughtUp = true;
    pass();
    assertThat(replicas.marks).isEmpty();
    assertThat(reconciler.problems()).isEmpty();
  }

  @Test
  void anotherIncarnationsReplicaIsNotStarted() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    reconciler = newReconciler(new UUID(99, 2));
    pass();
    assertThat(replicas.directories()).isEmpty();
    assertThat(replicas.marks.get(REPLICA))
        .contains(FakeCluster.incarnation(2).toString(), new UUID(99, 2).toString());
    assertThat(metadata.submitted).isEmpty();
  }

  @Test
  void clearsProblemsOfADeletedTopic() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    reconciler = newReconciler(new UUID(99, 2));
    pass();
    assertThat(replicas.marks).containsOnlyKeys(REPLICA);
    metadata.commit(Commands.delete("orders", ORDERS));
    pass();
    assertThat(replicas.marks).isEmpty();
    assertThat(reconciler.problems()).isEmpty();
  }

  @Test
  void aForeignDirectoryIsLeftAlone() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    replicas.makeForeign(REPLICA);
    pass();
    pass();
    assertThat(replicas.running()).isEmpty();
    assertThat(started()).isFalse();
    assertThat(replicas.hasData(REPLICA)).isTrue();
    assertThat(replicas.marks.get(REPLICA)).contains("another replica");
  }

  @Test
  void aDeletedTopicIsRemovedAndReported() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3), List.of(2, 3, 1)));
    pass();
    pass();
    metadata.commit(Commands.delete("orders", ORDERS));
    pass();
    assertThat(replicas.running()).isEmpty();
    assertThat(replicas.directories()).isEmpty();
    assertThat(replicas.quarantined()).isEmpty();
    assertThat(replicas.deletions).isEqualTo(2);
    assertThat(metadata.truth().deleted(ORDERS).remaining())
        .extracting(r -> r.replica().broker())
        .containsExactlyInAnyOrder(1, 3, 1, 3);
    int submitted = metadata.submitted.size();
    pass();
    assertThat(metadata.submitted).hasSize(submitted);
  }

  @Test
  void aNewTopicDoesNotWaitForTheDeletionOfALargeOne() {
    metadata.commit(Commands.create("orders", ORDERS, Collections.nCopies(100, List.of(2))));
    pass();
    pass();
    metadata.commit(Commands.delete("orders", ORDERS));
    var next = new ReplicaId(new UUID(8, 8), 0, 0);
    var deletedFirst = new AtomicInteger();
    replicas.onDelete =
        () -> {
          clock.advance(Reconciler.DELETION_MILLIS / 2);
          if (!replicas.running().contains(next) && deletedFirst.incrementAndGet() == 10) {
            metadata.commit(Commands.create("next", next.topicId(), List.of(2)));
          }
        };

    pass();
    pass();
    pass();

    assertThat(deletedFirst).hasValueBetween(10, 20);
    assertThat(replicas.directories()).containsExactly(next);
  }

  @Test
  void aForeignDirectoryIsNotDeletedWithATopic() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    replicas.makeForeign(REPLICA);
    metadata.commit(Commands.delete("orders", ORDERS));
    pass();
    assertThat(replicas.hasData(REPLICA)).isTrue();
    assertThat(reconciler.problems().get(REPLICA)).contains("another replica");
    replicas.wipe(REPLICA);
    clock.advance(RetryTable.INITIAL_BACKOFF_MILLIS);
    pass();
    pass();
    assertThat(reconciler.problems()).isEmpty();
    assertThat(metadata.truth().deleted(ORDERS).remaining()).hasSize(2);
  }

  @Test
  void aDeletedTopicIsRemovedEvenIfTheLocalStateLags() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    metadata.commit(Commands.delete("orders", ORDERS));
    restart();
    caughtUp = false;
    pass();
    assertThat(replicas.deletions).isEqualTo(1);
  }

  /** The partition was recovered while this broker was down, and then got a replica here again. */
  @Test
  void replacesARetiredReplicaInOnePassOnceCaughtUp() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    metadata.commit(
        MetadataCommands.lossAccepted(
            new RaftGroupId(ORDERS, 0), new RaftMember(1, 0), 3, 0, "lost"));
    metadata.commit(
        MetadataCommands.setTargets(
            metadata.truth(), Map.of(new RaftGroupId(ORDERS, 0), List.of(1, 2, 3))));
    restart();
    caughtUp = false;
    pass();
    assertThat(replicas.marks.values()).singleElement().asString().contains("waiting");

    caughtUp = true;
    pass();
    assertThat(replicas.quarantined()).containsExactly(REPLICA);
    assertThat(replicas.directories()).hasSize(1);
  }

  /** The partition was recovered and then deleted while this broker was down. */
  @Test
  void deletesRetiredReplicasOfADeletedTopic() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    metadata.commit(
        MetadataCommands.lossAccepted(
            new RaftGroupId(ORDERS, 0), new RaftMember(1, 0), 3, 0, "lost"));
    metadata.commit(Commands.delete("orders", ORDERS));
    pass();
    assertThat(replicas.running()).isEmpty();
    assertThat(replicas.directories()).isEmpty();
    assertThat(replicas.quarantined()).isEmpty();
    assertThat(reconciler.problems()).isEmpty();
    assertThat(metadata.truth().deleted(ORDERS).remaining())
        .extracting(r -> r.replica().broker())
        .containsExactly(1, 3);
  }

  @Test
  void quarantinesAnUnknownTopic() {
    ReplicaId unknown = new ReplicaId(new UUID(8, 8), 3, 0);
    replicas.plant(unknown);
    pass();
    assertThat(replicas.directories()).isEmpty();
    assertThat(replicas.quarantined()).containsExactly(unknown);
    assertThat(replicas.deletions).isZero();
  }

  @Test
  void keepsAnUnknownTopicUntilCaughtUp() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    restart();
    metadata.lagging = true;
    metadata.fallBackTo(0);
    caughtUp = false;
    pass();
    assertThat(replicas.quarantined()).isEmpty();
    metadata.catchUp();
    caughtUp = true;
    pass();
    assertThat(replicas.running()).containsExactly(REPLICA);
  }

  @Test
  void retriesAFailedStartWithBackoff() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    replicas.startFailures.put(REPLICA, new IOException("disk full"));
    assertThat(pass()).isEqualTo(500);
    assertThat(replicas.marks.get(REPLICA)).contains("disk full");
    assertThat(reconciler.problems().get(REPLICA)).contains("disk full");
    List<Long> pauses = new ArrayList<>();
    for (int i = 0; i < 8; i++) {
      clock.advance(i == 0 ? 500 : pauses.get(i - 1));
      pass();
      pauses.add(reconciler.millisUntilRetry());
    }
    assertThat(pauses).startsWith(1000L, 2000L, 4000L).endsWith(30_000L);
    replicas.startFailures.clear();
    clock.advance(30_000);
    pass();
    assertThat(replicas.running()).containsExactly(REPLICA);
    assertThat(reconciler.problems()).isEmpty();
  }

  @Test
  void oneFailureDoesNotHoldUpTheOthers() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(2), List.of(2), List.of(2)));
    pass();
    replicas.startFailures.put(REPLICA, new IOException("disk full"));
    pass();
    assertThat(replicas.running())
        .containsExactly(new ReplicaId(ORDERS, 1, 0), new ReplicaId(ORDERS, 2, 0));
  }

  @Test
  void aStoppedReconcilerTakesNoFurtherStep() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    reconciler.stop();
    pass();
    assertThat(replicas.directories()).isEmpty();
    assertThat(metadata.submitted).isEmpty();
    assertThat(replicas.running()).isEqualTo(Set.of());
  }

  private void retarget(List<Integer> brokers) {
    metadata.commit(
        MetadataCommands.setTargets(metadata.truth(), Map.of(new RaftGroupId(ORDERS, 0), brokers)));
  }

  private void leaderReportsWhoLeft(long term) {
    RaftGroupId key = new RaftGroupId(ORDERS, 0);
    metadata.commit(MetadataCommands.claimChanges(1, Map.of(key, term)));
    metadata.commit(Commands.reachedTarget(1, key, term, metadata.truth().raftGroup(key)));
  }

  @Test
  void leavingReplicaRunsUntilRemoved() {
    metadata.commit(Commands.register(4));
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    retarget(List.of(1, 3, 4));
    pass();
    assertThat(replicas.running()).containsExactly(REPLICA);
    leaderReportsWhoLeft(7);
    pass();
    assertThat(replicas.running()).isEmpty();
    assertThat(replicas.directories()).isEmpty();
    assertThat(metadata.truth().topic(ORDERS).partition(0).removed()).isEmpty();
  }

  /** The directory and hard state belong to the predecessor until it is reported as removed. */
  @Test
  void aLaterReplicaIsNotCreatedBeforeTheEarlierOneIsGone() {
    metadata.commit(Commands.register(4));
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    retarget(List.of(1, 3, 4));
    leaderReportsWhoLeft(7);
    retarget(List.of(1, 3, 2));
    metadata.available = false;
    pass();
    assertThat(replicas.directories()).isEmpty();
    metadata.available = true;
    clock.advance(RetryTable.INITIAL_BACKOFF_MILLIS);
    pass();
    pass();
    pass();
    ReplicaId later = new ReplicaId(ORDERS, 0, 2);
    assertThat(replicas.running()).containsExactly(later);
    assertThat(replicas.everStarted(REPLICA)).isFalse();
  }

  /** An old copy of the metadata could mean an earlier replica. */
  @Test
  void aRemovedReplicaIsNotDeletedBeforeTheMetadataIsKnownToBeFresh() {
    metadata.commit(Commands.register(4));
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    retarget(List.of(1, 3, 4));
    leaderReportsWhoLeft(7);
    caughtUp = false;
    pass();
    assertThat(replicas.directories()).containsExactly(REPLICA);
    caughtUp = true;
    pass();
    assertThat(replicas.directories()).isEmpty();
  }

  @Test
  void quarantinesAReplicaDroppedByRecovery() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    metadata.commit(
        MetadataCommands.lossAccepted(
            new RaftGroupId(ORDERS, 0), new RaftMember(1, 0), 3, 0, "lost"));
    pass();
    pass();
    pass();
    assertThat(replicas.quarantined()).containsExactly(REPLICA);
    assertThat(replicas.deletions).isZero();
    ReplicaId successor =
        new ReplicaId(
            ORDERS, 0, metadata.truth().topic(ORDERS).partition(0).onBroker(2).generation());
    pass();
    pass();
    assertThat(replicas.running()).containsExactly(successor);
  }

  /** An unreadable identity file makes the directory look like that of generation 0. */
  @Test
  void keepsASuccessorWithACorruptIdentityFile() {
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    pass();
    pass();
    metadata.commit(
        MetadataCommands.lossAccepted(
            new RaftGroupId(ORDERS, 0), new RaftMember(1, 0), 3, 0, "lost"));
    for (int i = 0; i < 5; i++) {
      pass();
    }
    ReplicaId successor =
        new ReplicaId(
            ORDERS, 0, metadata.truth().topic(ORDERS).partition(0).onBroker(2).generation());
    assertThat(replicas.running()).containsExactly(successor);

    replicas.empty(REPLICA); // The directory is now listed with generation 0.
    for (int i = 0; i < 5; i++) {
      clock.advance(RetryTable.INITIAL_BACKOFF_MILLIS);
      pass();
    }
    assertThat(replicas.running()).containsExactly(successor);
    assertThat(replicas.directories()).contains(REPLICA);
  }
}
