package io.millrace.kafka.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.group.ClusterTopics;
import io.millrace.broker.group.Effect;
import io.millrace.broker.group.GroupCoordinator;
import io.millrace.broker.group.Heartbeat;
import io.millrace.broker.group.ProposalResult;
import io.millrace.broker.group.RequestHandle;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.kafka.config.GroupSettings;
import io.millrace.kafka.protocol.Ids;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.LongRange;
import org.apache.kafka.common.errors.CoordinatorLoadInProgressException;
import org.apache.kafka.common.errors.IllegalGenerationException;
import org.apache.kafka.common.errors.StaleMemberEpochException;
import org.apache.kafka.common.errors.UnknownMemberIdException;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatRequestData.TopicPartitions;
import org.apache.kafka.common.message.ConsumerGroupHeartbeatResponseData;

/**
 * Runs model clients of KIP-848 against the real adapter and the real native coordinator. Responses
 * get lost, commits are delayed, and the coordinator fails over.
 */
class ConsumerMembersProperties {

  private static final UUID TOPIC = new UUID(1, 1);
  private static final int PARTITIONS = 6;
  private static final ClusterTopics TOPICS =
      ClusterTopics.of(List.of(new ClusterTopics.Topic(TOPIC, "t", PARTITIONS)));
  private static final MemberFields FIELDS =
      new MemberFields(
          "", null, "", "", "", "uniform", 60_000, List.of("t"), MemberFields.Matches.NONE);
  private static final GroupSettings.Timeouts TIMEOUTS = new GroupSettings.Timeouts(45_000, 5_000);

  private record Call(CompletableFuture<Message> response) implements RequestHandle {}

  private record Commit(String member, int epoch, int partition) {}

  private static final class Cluster implements ConsumerMembers.Environment {
    final Deque<Effect.Propose> proposals = new ArrayDeque<>();
    GroupCoordinator coordinator;
    GroupCoordinator.View view;
    ConsumerMembers members;
    long index;
    long term;
    long now;

    Cluster(long firstIndex) {
      index = firstIndex;
      var classic = ClassicGroupImage.newBuilder().setConsumerProtocol(true);
      commit(null, UpdateGroup.newBuilder().setGroup("g").setClassic(classic).build());
      failOver();
    }

    private void commit(ConsumerGroupEntry current, UpdateGroup update) {
      view =
          new GroupCoordinator.View(
              Map.of("g", ConsumerGroupEntry.apply(current, ++index, update)), TOPICS);
    }

    void failOver() {
      if (coordinator != null) {
        perform(coordinator.stopped());
      }
      proposals.clear();
      coordinator = new GroupCoordinator(new Quota(Limit.GROUP_MEMORY, 1 << 30));
      members = new ConsumerMembers("g", this);
      perform(coordinator.started(view, ++term, now));
    }

    void applyProposal() {
      if (!proposals.isEmpty()) {
        commit(entry(), proposals.remove().command().getUpdateGroup());
        perform(coordinator.onProposalResult(view, "g", ProposalResult.applied(index), now));
        members.removeFormerMembers();
      }
    }

    private void perform(List<Effect> effects) {
      for (Effect effect : effects) {
        if (effect instanceof Effect.Respond respond) {
          ((Call) respond.handle()).response.complete(respond.response());
        } else {
          proposals.add((Effect.Propose) effect);
        }
      }
    }

    @Override
    public long nowMillis() {
      return now;
    }

    @Override
    public ConsumerGroupEntry entry() {
      return view.groups().get("g");
    }

    @Override
    public Map<PartitionKey, Long> mayHold(String member) {
      return coordinator.mayHold("g", member);
    }

    @Override
    public CompletableFuture<GroupHeartbeatResponse> send(Heartbeat heartbeat) {
      var call = new Call(new CompletableFuture<>());
      perform(coordinator.heartbeat(view, heartbeat, call, now));
      return call.response.thenApply(KafkaCoordinator::assignmentIn);
    }
  }

  /** Has one heartbeat in flight, and reports its partitions only after a change or an error. */
  private static final class Client {
    final String id;
    final Set<Integer> owned = new TreeSet<>();

    /** An assignment that it has received but not yet applied, or null. */
    Set<Integer> target;

    int epoch;
    boolean mustReport = true;
    boolean waiting;

    Client(String id) {
      this.id = id;
    }

    void heartbeat(Cluster cluster, boolean losesResponse) {
      // Kafka's rules leave a race if a client reports while it is still applying an assignment.
      if (!waiting && (!mustReport || target == null)) {
        send(cluster, losesResponse);
      }
    }

    void send(Cluster cluster, boolean losesResponse) {
      var request = new ConsumerGroupHeartbeatRequestData().setMemberId(id).setMemberEpoch(epoch);
      if (mustReport) {
        var topic = new TopicPartitions().setTopicId(Ids.toKafka(TOPIC));
        request.setTopicPartitions(List.of(topic.setPartitions(List.copyOf(owned))));
        request.setRebalanceTimeoutMs(60_000).setSubscribedTopicNames(List.of("t"));
      } else if (cluster.members.get(id) == null) {
        mustReport = true; // A new coordinator asks for all fields.
        return;
      }
      mustReport = false;
      waiting = true;
      cluster
          .members
          .heartbeat(request, FIELDS, List.of("t"), TIMEOUTS)
          .whenComplete(
              (response, error) ->
                  receive(losesResponse ? null : response, request.topicPartitions() != null));
    }

    private void receive(ConsumerGroupHeartbeatResponseData response, boolean reported) {
      waiting = false;
      if (response == null) {
        mustReport |=
            reported; // Like librdkafka after a timeout. Java's client would always report.
        return;
      }
      epoch = response.memberEpoch();
      if (response.assignment() != null) {
        Set<Integer> next = new TreeSet<>();
        response.assignment().topicPartitions().forEach(each -> next.addAll(each.partitions()));
        target = target == null && next.equals(owned) ? null : next;
      }
    }

    void applyAssignment() {
      if (target != null) {
        owned.clear();
        owned.addAll(target);
        target = null;
        mustReport = true;
      }
    }
  }

  @Property(tries = 200)
  void partitionHasOneOwnerAndOnlyThatOwnerCommits(@ForAll long seed) {
    Random random = new Random(seed);
    // Half of the logs start just below the point at which member epochs wrap around.
    Cluster cluster = new Cluster(random.nextBoolean() ? 1 : Integer.MAX_VALUE - 5L);
    List<Client> clients = new ArrayList<>(List.of(new Client("first")));
    Set<Commit> commits = new HashSet<>();
    Set<Commit> overtaken = new HashSet<>();
    for (int step = 0; step < 600; step++) {
      Client client = clients.get(random.nextInt(clients.size()));
      switch (random.nextInt(40)) {
        case 0 -> clients.add(new Client("member-" + step));
        case 1 -> leave(cluster, clients, client);
        case 2 -> {
          cluster.failOver();
          clients.forEach(each -> checkOwnerCommitsAfterFailover(cluster, each));
        }
        case 3, 4, 5, 6, 7, 8, 9, 10 -> cluster.applyProposal();
        case 11, 12, 13, 14, 15, 16, 17, 18 -> client.applyAssignment();
        case 19, 20, 21 ->
            client.owned.forEach(each -> commits.add(new Commit(client.id, client.epoch, each)));
        default -> client.heartbeat(cluster, random.nextInt(8) == 0);
      }
      assertThat(clients.stream().flatMap(each -> each.owned.stream())).doesNotHaveDuplicates();
      checkCommits(cluster, clients, commits, overtaken);
      checkTransactions(cluster, clients, client);
    }

    settle(cluster, clients);
    // A member that left during a failover stays until its session expires.
    int left = cluster.entry().members().size() - clients.size();
    if (left == 0) {
      assertThat(clients.stream().flatMap(each -> each.owned.stream())).hasSize(PARTITIONS);
    }
    for (Client client : clients) {
      client.owned.forEach(
          each -> {
            assertThat(accepts(cluster, client.id, client.epoch, each)).isTrue();
            assertThat(acceptsInTransaction(cluster, client, each)).isTrue();
          });
    }
  }

  /** A heartbeat cannot say that a partition is about to be used, so it looks released. */
  @Example
  void memberThatAppliesAnAssignmentLateCannotCommitMovedPartitionsInTransactions() {
    Cluster cluster = new Cluster(1);
    Client anna = new Client("anna");
    Client bert = new Client("bert");
    anna.heartbeat(cluster, false);
    cluster.applyProposal();
    Set<Integer> firstAssignment = anna.target;
    bert.heartbeat(cluster, false);
    cluster.applyProposal();

    cluster.failOver();
    anna.mustReport = true;
    bert.mustReport = true;
    anna.send(cluster, false);
    bert.send(cluster, false);
    bert.applyAssignment();
    anna.owned.addAll(firstAssignment);
    anna.mustReport = true;
    anna.send(cluster, false);

    assertThat(bert.owned).hasSize(PARTITIONS / 2).isSubsetOf(anna.owned);
    for (int partition : bert.owned) {
      assertThat(acceptsInTransaction(cluster, anna, partition)).isFalse();
      assertThat(acceptsInTransaction(cluster, bert, partition)).isTrue();
    }
    anna.applyAssignment();
    assertThat(anna.owned).hasSize(PARTITIONS / 2).doesNotContainAnyElementsOf(bert.owned);
  }

  @Example
  void partitionsOfALostOfferReachTheirNextOwner() {
    Client anna = new Client("anna");
    Client bert = new Client("bert");
    Cluster cluster = afterLostOffer(anna, bert);

    settle(cluster, List.of(anna, bert));

    assertThat(anna.owned).hasSize(PARTITIONS / 2);
    assertThat(bert.owned).hasSize(PARTITIONS / 2).doesNotContainAnyElementsOf(anna.owned);
  }

  /**
   * A client may be unable to apply the withdrawn offer, for example because its topic has been
   * deleted. The two offers alternate, so that such a client still sees a change.
   */
  @Example
  void withdrawnOfferAlternatesWithTheCurrentOne() {
    Client anna = new Client("anna");
    Cluster cluster = afterLostOffer(anna, new Client("bert"));

    for (int round = 0; round < 2; round++) {
      anna.heartbeat(cluster, false);
      assertThat(anna.target).hasSize(PARTITIONS);
      anna.heartbeat(cluster, false);
      assertThat(anna.target).isEqualTo(anna.owned);
    }
  }

  /** Each step waits for a poll, and the rebalance timeout covers only one poll interval. */
  @Example
  void slowMemberHasOneTimeoutToTakeARepeatedOfferAndAnotherToReleaseIt() {
    Client anna = new Client("anna");
    Client bert = new Client("bert");
    List<Client> clients = List.of(anna, bert);
    Cluster cluster = afterLostOffer(anna, bert);

    for (int poll = 0; poll < 2; poll++) {
      cluster.now += FIELDS.rebalanceMillis() * 2 / 3;
      clients.forEach(client -> client.heartbeat(cluster, false));
      assertThat(bert.target).isNull();
      anna.applyAssignment();
      anna.heartbeat(cluster, false);
    }
    settle(cluster, clients);

    assertThat(cluster.entry().members()).containsOnlyKeys(anna.id, bert.id);
    assertThat(bert.owned).hasSize(PARTITIONS / 2).doesNotContainAnyElementsOf(anna.owned);
  }

  /**
   * The owner of half the partitions misses an offer of the other half. That half is then assigned
   * to a new member, and the owner gets a response that changes nothing for it.
   */
  private static Cluster afterLostOffer(Client owner, Client joiner) {
    Cluster cluster = new Cluster(1);
    Client leaver = new Client("leaver");
    settle(cluster, List.of(owner, leaver));
    cluster.members.remove(leaver.id);
    cluster.applyProposal();
    owner.heartbeat(cluster, true);
    joiner.heartbeat(cluster, false);
    cluster.applyProposal();
    owner.heartbeat(cluster, false);
    assertThat(owner.target).isNull();
    return cluster;
  }

  /** Runs the group without faults for long enough to finish a rebalance. */
  private static void settle(Cluster cluster, List<Client> clients) {
    for (int round = 0; round < 12; round++) {
      cluster.applyProposal();
      for (Client client : clients) {
        client.applyAssignment();
        client.heartbeat(cluster, false);
      }
    }
  }

  private static void leave(Cluster cluster, List<Client> clients, Client client) {
    if (clients.size() > 1 && !client.waiting) {
      clients.remove(client);
      cluster.members.remove(client.id);
    }
  }

  /**
   * A commit that arrives late must not be accepted once another member has owned its partition.
   */
  private static void checkCommits(
      Cluster cluster, List<Client> clients, Set<Commit> commits, Set<Commit> overtaken) {
    for (Commit commit : commits) {
      boolean ownedByAnother =
          clients.stream()
              .anyMatch(
                  each -> !each.id.equals(commit.member) && each.owned.contains(commit.partition));
      // Once that has happened, the commit stays forbidden even if the partition comes back.
      if (ownedByAnother) {
        overtaken.add(commit);
      }
      if (overtaken.contains(commit)) {
        assertThat(accepts(cluster, commit.member, commit.epoch, commit.partition))
            .as("%s", commit)
            .isFalse();
      }
    }
  }

  /** An owner need not wait, even if the stored state still lists a previous owner. */
  private static void checkOwnerCommitsAfterFailover(Cluster cluster, Client client) {
    var stored = cluster.entry().members().get(client.id);
    long epoch = MemberEpochs.fromWire(client.epoch, cluster.entry().epoch());
    for (int index : client.owned) {
      var partition = new PartitionKey(TOPIC, index);
      boolean ownedEverSince = stored.target().getOrDefault(partition, Long.MAX_VALUE) <= epoch;
      if (ownedEverSince && !stored.releasing().containsKey(partition)) {
        assertThat(accepts(cluster, client.id, client.epoch, index)).isTrue();
      }
    }
  }

  /** Even with its newest epoch, a member cannot commit another's partition in a transaction. */
  private static void checkTransactions(Cluster cluster, List<Client> clients, Client sender) {
    clients.stream()
        .filter(other -> other != sender)
        .flatMap(other -> other.owned.stream())
        .forEach(each -> assertThat(acceptsInTransaction(cluster, sender, each)).isFalse());
  }

  private static boolean acceptsInTransaction(Cluster cluster, Client sender, int partition) {
    try {
      cluster.members.checkTransactionalCommit(
          sender.id, sender.epoch, List.of(new PartitionKey(TOPIC, partition)));
      return true;
    } catch (IllegalGenerationException
        | CoordinatorLoadInProgressException
        | UnknownMemberIdException e) {
      return false;
    }
  }

  private static boolean accepts(Cluster cluster, String member, int epoch, int partition) {
    try {
      cluster.members.checkCommit(member, epoch, List.of(new PartitionKey(TOPIC, partition)));
      return true;
    } catch (StaleMemberEpochException
        | CoordinatorLoadInProgressException
        | UnknownMemberIdException e) {
      return false;
    }
  }

  @Property
  void epochSurvivesTheWire(
      @ForAll @LongRange(min = 1, max = 1L << 50) long epoch,
      @ForAll @IntRange(max = 1 << 30) int age) {
    assertThat(MemberEpochs.toWire(epoch)).isPositive();
    assertThat(MemberEpochs.fromWire(MemberEpochs.toWire(epoch), epoch + age)).isEqualTo(epoch);
  }
}
