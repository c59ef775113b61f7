package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.FakeMetadata;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.raft.RaftMember;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/**
 * Simulates the drivers of all brokers on one Raft group, with lagging metadata, leader changes,
 * deposed leaders, cancelled reassignments and, in half of the runs, changes of the replication
 * factor. A member's directory must never be deleted, the voter count must never drop below the
 * smallest target, and the group must converge.
 */
final class MembershipSimulation {

  private static final int BROKERS = 6;
  private static final int STEPS = 400;
  private static final RaftGroupId KEY = new RaftGroupId(new UUID(7, 1), 0);

  private final Random random;
  private final FakeMetadata truth = new FakeMetadata();
  private final Map<Integer, View> views = new TreeMap<>();
  private final Map<Integer, MembershipDriver> drivers = new TreeMap<>();
  private final List<Integer> sizes;
  private long clock;

  // The committed configuration, and each replica's copy.
  private Set<RaftMember> voters = new TreeSet<>();
  private long confIndex = 1;
  private long confTerm = 1;
  private final Map<RaftMember, Long> held = new HashMap<>();
  private final Set<RaftMember> running = new TreeSet<>();
  private final Set<RaftMember> deleted = new TreeSet<>();
  private long term = 1;
  private RaftMember leader;
  // The views of brokers that consider themselves leader.
  private final Map<Integer, LedRaftGroups.LeaderState> beliefs = new TreeMap<>();

  /** A change that stalls until an entry is appended or the term ends. */
  private record Unheard(Set<RaftMember> voters, CompletableFuture<Status> outcome) {}

  private Unheard unheard;
  private int nudged;

  MembershipSimulation(long seed) {
    random = new Random(seed);
    sizes = seed % 2 == 0 ? List.of(1, 3, 5) : List.of(3);
  }

  /** One broker's copy of the metadata. */
  private final class View extends FakeMetadata {
    private MetadataState seen = MetadataState.EMPTY;

    @Override
    public MetadataState state() {
      return seen;
    }

    @Override
    public CompletableFuture<MetadataResult> submit(MetadataCommand command, long timeoutMillis) {
      if (random.nextInt(10) == 0) {
        return CompletableFuture.completedFuture(
            MetadataResults.error(ErrorCode.NO_METADATA_LEADER, "not now"));
      }
      MetadataResult result = truth.commit(command);
      return CompletableFuture.completedFuture(
          random.nextInt(10) == 0
              ? MetadataResults.error(ErrorCode.OUTCOME_UNKNOWN, "the response was lost")
              : result);
    }
  }

  private final class Groups implements LedRaftGroups {
    private final int broker;

    Groups(int broker) {
      this.broker = broker;
    }

    @Override
    public LeaderState leaderState(RaftGroupId key) {
      return key.equals(KEY) ? beliefs.get(broker) : null;
    }

    @Override
    public CompletableFuture<List<MemberState>> queryMembers(
        RaftGroupId key, Collection<Integer> brokers) {
      List<MemberState> replies = new ArrayList<>();
      for (RaftMember name : running) {
        if (brokers.contains(name.broker()) && random.nextInt(8) != 0) {
          replies.add(new MemberState(name, true, held.getOrDefault(name, 0L), confTerm));
        }
      }
      return CompletableFuture.completedFuture(replies);
    }

    @Override
    public CompletableFuture<Status> change(
        RaftGroupId key, Collection<RaftMember> newVoters, Collection<RaftMember> learners) {
      LeaderState led = beliefs.get(broker);
      boolean leads = led != null && led.term() == term && led.self().equals(leader);
      boolean possible = leads && newVoters.stream().allMatch(running::contains);
      int fate = random.nextInt(5);
      if (!possible || fate == 0) {
        return CompletableFuture.completedFuture(Failure.rejected("Leader stepped down."));
      }
      if (fate == 4 && unheard == null) {
        unheard = new Unheard(new TreeSet<>(newVoters), new CompletableFuture<>());
        return unheard.outcome();
      }
      commitConfiguration(new TreeSet<>(newVoters));
      if (fate == 1) {
        // The change committed, but its leader never learns that.
        elect();
        return CompletableFuture.completedFuture(Failure.rejected("Leader stepped down."));
      }
      believe();
      return CompletableFuture.completedFuture(Status.OK);
    }

    @Override
    public void appendNoOp(RaftGroupId key) {
      LeaderState led = beliefs.get(broker);
      if (unheard != null && led != null && led.term() == term && led.self().equals(leader)) {
        Unheard change = unheard;
        unheard = null;
        nudged++;
        if (change.voters().stream().allMatch(running::contains)) {
          commitConfiguration(change.voters());
          believe();
          change.outcome().complete(Status.OK);
        } else {
          change.outcome().complete(Failure.rejected("failed to catch up"));
        }
      }
    }

    @Override
    public boolean couldLead(RaftGroupId key, int to) {
      return true;
    }

    @Override
    public CompletableFuture<Status> moveLeader(RaftGroupId key, int toBroker) {
      if (beliefs.get(broker) != null && leader != null && leader.broker() == broker) {
        elect();
      }
      return CompletableFuture.completedFuture(Status.OK);
    }

    @Override
    public void forceSingleVoter(RaftGroupId key, RaftMember self) {
      throw new AssertionError("unexpected unsafe recovery");
    }

    @Override
    public void reportProgress(Map<RaftGroupId, String> progress) {}
  }

  private void commitConfiguration(Set<RaftMember> newVoters) {
    assertThat(newVoters)
        .as("voters of the next configuration")
        .hasSizeGreaterThanOrEqualTo(sizes.get(0));
    for (RaftMember voter : newVoters) {
      assertThat(deleted).as("a member without a directory").doesNotContain(voter);
    }
    voters = newVoters;
    confIndex++;
    confTerm = term;
    List<RaftMember> order = new ArrayList<>(newVoters);
    Collections.shuffle(order, random);
    int quorum = newVoters.size() / 2 + 1;
    for (int i = 0; i < order.size(); i++) {
      if (i < quorum || order.get(i).equals(leader) || random.nextBoolean()) {
        held.put(order.get(i), confIndex);
      }
    }
  }

  /** Elects a replica with the latest configuration. The old leader may not notice. */
  private void elect() {
    List<RaftMember> able =
        voters.stream()
            .filter(v -> running.contains(v) && held.getOrDefault(v, 0L) == confIndex)
            .toList();
    if (able.isEmpty()) {
      return;
    }
    if (leader != null && random.nextInt(4) == 0) {
      beliefs.remove(leader.broker());
    }
    if (unheard != null) {
      unheard.outcome().complete(Failure.rejected("Leader stepped down."));
      unheard = null;
    }
    term++;
    leader = able.get(random.nextInt(able.size()));
    // Each leader begins with an entry that holds the configuration.
    confIndex++;
    confTerm = term;
    int quorum = voters.size() / 2 + 1;
    held.put(leader, confIndex);
    List<RaftMember> others = new ArrayList<>(able);
    others.remove(leader);
    for (int i = 0; i < Math.min(quorum - 1, others.size()); i++) {
      held.put(others.get(i), confIndex);
    }
    believe();
  }

  private void believe() {
    beliefs.put(
        leader.broker(),
        new LedRaftGroups.LeaderState(
            leader, term, confIndex, confTerm, true, new TreeSet<>(voters), Set.of()));
  }

  private void begin() {
    for (int id = 1; id <= BROKERS; id++) {
      truth.commit(Commands.register(id));
      View view = new View();
      views.put(id, view);
      drivers.put(id, new MembershipDriver(id, view, new Groups(id), state -> true, () -> clock));
    }
    truth.commit(Commands.create("orders", KEY.topicId(), List.of(1, 2, 3)));
    for (int id = 1; id <= 3; id++) {
      truth.commit(Commands.started(id, new ReplicaId(KEY.topicId(), 0, 0)));
      RaftMember name = new RaftMember(id, 0);
      voters.add(name);
      running.add(name);
      held.put(name, 1L);
    }
    leader = new RaftMember(1, 0);
    believe();
  }

  private void retarget() {
    List<Integer> brokers = new ArrayList<>();
    for (int id = 1; id <= BROKERS; id++) {
      brokers.add(id);
    }
    Collections.shuffle(brokers, random);
    int size = sizes.get(random.nextInt(sizes.size()));
    truth.commit(
        random.nextInt(2) == 0
            ? MetadataCommands.cancelTargets(List.of())
            : MetadataCommands.resize(truth.truth(), Map.of(KEY, brokers.subList(0, size))));
  }

  /** Reconciles a broker's directories from current metadata. */
  private void reconcile(int broker) {
    PartitionEntry target = truth.truth().raftGroup(KEY);
    for (ReplicaEntry removed : target.removed()) {
      if (removed.broker() == broker) {
        RaftMember name = removed.member();
        assertThat(voters).as("a directory is deleted").doesNotContain(name);
        running.remove(name);
        deleted.add(name);
        truth.commit(
            Commands.removed(broker, new ReplicaId(KEY.topicId(), 0, removed.generation())));
      }
    }
    for (ReplicaEntry replica : truth.truth().raftGroup(KEY).replicas()) {
      if (replica.broker() == broker && !running.contains(replica.member())) {
        truth.commit(
            Commands.started(broker, new ReplicaId(KEY.topicId(), 0, replica.generation())));
        // A resync copies the leader's configurations.
        running.add(replica.member());
        held.put(replica.member(), confIndex);
      }
    }
  }

  private void step(boolean quiet) throws InterruptedException {
    clock += 1 + random.nextInt(600);
    int broker = 1 + random.nextInt(BROKERS);
    switch (random.nextInt(quiet ? 5 : 8)) {
      case 0 -> views.get(broker).seen = truth.truth();
      case 1, 2 -> drivers.get(broker).pass();
      case 3 -> reconcile(broker);
      case 4 -> voters.stream().filter(running::contains).forEach(v -> held.put(v, confIndex));
      case 5 -> elect();
      case 6 -> {
        if (random.nextInt(2) == 0) {
          retarget();
        }
      }
      default -> {
        // Deposed leaders keep acting for a while, which must be harmless.
        if (random.nextInt(8) == 0) {
          beliefs.keySet().removeIf(b -> leader == null || b != leader.broker());
        }
      }
    }
  }

  /** Counts stalled changes that a no-op resumed. */
  int nudged() {
    return nudged;
  }

  void run() throws InterruptedException {
    begin();
    for (int i = 0; i < STEPS; i++) {
      step(false);
    }
    for (int i = 0; i < 20 * STEPS && !isAtTarget(); i++) {
      if (i % 50 == 0) {
        elect();
        beliefs.keySet().removeIf(b -> b != leader.broker());
      }
      step(true);
    }
    assertThat(isAtTarget())
        .as("voters %s, target %s, led by %s", voters, truth.truth().raftGroup(KEY), leader)
        .isTrue();
  }

  private boolean isAtTarget() {
    PartitionEntry target = truth.truth().raftGroup(KEY);
    Set<RaftMember> wanted = new TreeSet<>();
    target.voters().forEach(r -> wanted.add(r.member()));
    return !target.isChanging() && voters.equals(wanted);
  }
}
