package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.RequestContext;
import io.millrace.protocol.message.TopicInfo;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Injects network faults between three brokers under load. To set the number of isolations, use
 * {@code -Dmillrace.heals=100}.
 */
class NetworkFaultsIT {

  private static final String TOPIC = "ledger";
  private static final int HEALS = Integer.getInteger("millrace.heals", 2);
  private static final int ELECTION_MILLIS = 1000;

  private static final long MINORITY_DEADLINE_MILLIS = 2500;

  private ClusterFixture cluster;
  private MillraceClient client;

  @BeforeEach
  void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .stableLeaders(false)
            .setting("raft.election.timeout.millis", ELECTION_MILLIS)
            .start();
    client = cluster.connect();
    client.admin().createTopic(TopicSpec.of(TOPIC, 1, 3)).get();
    cluster.await("first leader", () -> cluster.leaderOf(TOPIC, 0) != 0);
  }

  @AfterEach
  void stop() throws Exception {
    client.close();
    cluster.close();
  }

  @Test
  void anIsolatedLeaderAcknowledgesNothingAndFollowsAfterEveryHeal() throws Exception {
    List<Long> gaps = new ArrayList<>();
    try (SteadyLoad load = new SteadyLoad(client, TOPIC)) {
      awaitAck(load, load.next());
      for (int round = 0; round < HEALS; round++) {
        int old = currentLeader();
        load.takeLongestGapMillis();
        cluster.isolate(old);
        int first = load.next();
        minorityAcknowledgesNothing(old);
        // The default client has moved to the majority.
        awaitAck(load, first);
        gaps.add(load.takeLongestGapMillis());
        assertThat(currentLeader()).isNotEqualTo(old);

        cluster.heal();
        awaitFollower(old);
        awaitCaughtUp();
      }
      load.stop(cluster);
      print("%d isolations of a leader, longest times without ack in ms: %s", HEALS, gaps);
      assertThat(load.failures()).isEmpty();
      awaitNoLag();
      load.verify(client);
    }
  }

  /**
   * Sends directly to the isolated leader. The outcome is unknown until it steps down, and
   * NOT_LEADER afterwards.
   */
  private void minorityAcknowledgesNothing(int old) throws IOException {
    // Negative numbers cannot collide with the background load.
    ProduceResponse early = produceAt(old, "#-1");
    assertThat(early.getResults(0).hasError()).as("ack of a minority: %s", early).isTrue();
    ErrorCode error = ErrorCode.of(early.getResults(0).getError().getCode());
    assertThat(error.outcome()).as("%s", early).isNotEqualTo(Outcome.DONE);
    await()
        .untilAsserted(
            () -> {
              ProduceResponse late = produceAt(old, "#-1");
              ErrorCode code = ErrorCode.of(late.getResults(0).getError().getCode());
              assertThat(code).isIn(ErrorCode.NOT_LEADER, ErrorCode.NOT_READY);
              assertThat(code.outcome()).isEqualTo(Outcome.NOT_DONE);
            });
  }

  private ProduceResponse produceAt(int brokerId, String value) throws IOException {
    BatchWriter writer = new BatchWriter(Compression.NONE, 1 << 20);
    writer.tryAppend(1_700_000_000_000L, null, value.getBytes(StandardCharsets.UTF_8), List.of());
    ByteBuffer batch =
        writer.build(
            BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
    byte[] bytes = new byte[batch.remaining()];
    batch.duplicate().get(bytes);
    ProduceRequest request =
        ProduceRequest.newBuilder()
            .setContext(RequestContext.newBuilder().setDeadlineMillis(MINORITY_DEADLINE_MILLIS))
            .addBatches(
                ProduceBatch.newBuilder()
                    .setTopicId(topicAt(brokerId).getId())
                    .setSize(bytes.length)
                    .setCrc(BatchHeader.crc(batch, batch.position())))
            .build();
    InetSocketAddress address = cluster.broker(brokerId).address();
    try (RawClient raw =
        new RawClient(new InetSocketAddress(address.getHostString(), address.getPort()))) {
      raw.hello();
      raw.send(ApiKind.PRODUCE, 5, request, bytes);
      return raw.read().header(ProduceResponse.parser());
    }
  }

  @Test
  void faultsAreSetReadAndClearedByAClient() throws Exception {
    int leader = currentLeader();
    int follower = otherThan(leader);
    PeerFaults blockedLink =
        PeerFaults.newBuilder()
            .setBrokerId(follower)
            .setTo(io.millrace.protocol.message.FlowFaults.newBuilder().setDropped(true))
            .setFrom(io.millrace.protocol.message.FlowFaults.getDefaultInstance())
            .build();
    assertThat(
            ClusterOperations.of(client.admin())
                .setNetworkFaults(leader, List.of(blockedLink))
                .get())
        .containsExactly(blockedLink);
    assertThat(ClusterOperations.of(client.admin()).networkFaults(leader).get())
        .containsExactly(blockedLink);
    assertThat(ClusterOperations.of(client.admin()).networkFaults(follower).get()).isEmpty();
    assertThat(
            ClusterOperations.of(client.admin()).brokerStatus(leader).get().getNetworkFaultsList())
        .containsExactly(blockedLink);
    assertThat(ClusterOperations.of(client.admin()).setNetworkFaults(leader, List.of()).get())
        .isEmpty();
    assertThat(cluster.broker(leader).faults().active()).isEmpty();
  }

  enum BlockedLink {
    LEADER_TO_ONE,
    ONE_TO_LEADER,
    LEADER_TO_ALL,
    ALL_TO_LEADER
  }

  @ParameterizedTest
  @EnumSource(BlockedLink.class)
  @Tag("faults")
  void survivesAOneWayPartition(BlockedLink blockedLink) throws Exception {
    try (SteadyLoad load = new SteadyLoad(client, TOPIC)) {
      awaitAck(load, load.next());
      int leader = currentLeader();
      List<Integer> others = cluster.ids().stream().filter(id -> id != leader).toList();
      long termBefore = newestTerm();
      load.takeLongestGapMillis();
      switch (blockedLink) {
        case LEADER_TO_ONE -> cluster.blockOneWay(leader, others.get(0));
        case ONE_TO_LEADER -> cluster.blockOneWay(others.get(0), leader);
        case LEADER_TO_ALL -> others.forEach(other -> cluster.blockOneWay(leader, other));
        case ALL_TO_LEADER -> others.forEach(other -> cluster.blockOneWay(other, leader));
      }
      awaitAck(load, load.next());
      long gap = load.takeLongestGapMillis();

      // At most one election is needed.
      await()
          .during(Duration.ofMillis(6 * ELECTION_MILLIS))
          .pollInterval(Duration.ofMillis(200))
          .until(() -> newestTerm() <= termBefore + 3);
      awaitAck(load, load.next());
      print("%s: %d ms without ack, terms %d to %d", blockedLink, gap, termBefore, newestTerm());

      cluster.heal();
      awaitCaughtUp();
      load.stop(cluster);
      assertThat(load.failures()).isEmpty();
      awaitNoLag();
      load.verify(client);
    }
  }

  @ParameterizedTest
  @EnumSource(
      value = ReplicaRole.class,
      names = {"ROLE_FOLLOWER", "ROLE_LEADER"})
  @Tag("faults")
  void toleratesASlowAndLossyBroker(ReplicaRole role) throws Exception {
    try (SteadyLoad load = new SteadyLoad(client, TOPIC)) {
      awaitAck(load, load.next());
      int leader = currentLeader();
      int slow = role == ReplicaRole.ROLE_LEADER ? leader : otherThan(leader);
      load.takeLongestGapMillis();
      cluster.slow(slow, Duration.ofMillis(20), Duration.ofMillis(10), 1);
      int from = load.next();
      await().until(() -> load.hasAcked(from + 600));
      load.stop(cluster);
      print("%s slow: %d ms without ack at most", role, load.takeLongestGapMillis());
      assertThat(load.failures()).isEmpty();
      // A lost message causes a timeout, but replication continues.
      awaitNoLag();
      cluster.heal();
      load.verify(client);
    }
  }

  /** Prints statistics for manual runs. */
  private static void print(String format, Object... values) {
    System.out.println(String.format(format, values));
  }

  private void awaitAck(SteadyLoad load, int number) {
    cluster.await("ack of record " + number, () -> load.hasAcked(number));
  }

  private int otherThan(int broker) {
    return cluster.ids().stream().filter(id -> id != broker).findFirst().orElseThrow();
  }

  private TopicInfo topicAt(int brokerId) {
    return cluster
        .broker(brokerId)
        .metadata()
        .describe(MetadataRequest.newBuilder().addTopics(TOPIC).build())
        .getTopics(0);
  }

  private ReplicaStatus replicaAt(int brokerId) {
    return cluster.broker(brokerId).replicaStatus().stream()
        .filter(replica -> replica.getTopic().equals(TOPIC))
        .findFirst()
        .orElseThrow();
  }

  /**
   * Returns the leader with the highest term, or 0. An isolated leader may not have stepped down
   * yet.
   */
  private int leaderNow() {
    long newest = newestTerm();
    return cluster.ids().stream()
        .filter(
            id -> {
              ReplicaStatus replica = replicaAt(id);
              return replica.getRole() == ReplicaRole.ROLE_LEADER && replica.getTerm() == newest;
            })
        .findFirst()
        .orElse(0);
  }

  /** Waits for a leader, since balancing causes short gaps. */
  private int currentLeader() {
    return await().until(this::leaderNow, leader -> leader != 0);
  }

  private long newestTerm() {
    return cluster.ids().stream().mapToLong(id -> replicaAt(id).getTerm()).max().orElseThrow();
  }

  private void awaitFollower(int brokerId) {
    await()
        .untilAsserted(
            () -> {
              ReplicaStatus replica = replicaAt(brokerId);
              assertThat(replica.getRole()).isEqualTo(ReplicaRole.ROLE_FOLLOWER);
              assertThat(replica.getLeader()).isNotIn(0, brokerId);
            });
  }

  /** Waits until every replica reaches the leader's current position. */
  private void awaitCaughtUp() {
    long end = replicaAt(currentLeader()).getLastIndex();
    for (int id : cluster.ids()) {
      await()
          .untilAsserted(
              () ->
                  assertThat(replicaAt(id).getAppliedIndex())
                      .as("replica of broker %d: %s", id, replicaAt(id))
                      .isGreaterThanOrEqualTo(end));
    }
  }

  /** Waits until all replicas of the idle partition have applied the same entries. */
  private void awaitNoLag() {
    await()
        .untilAsserted(
            () -> {
              ReplicaStatus leader = replicaAt(currentLeader());
              // Compare offsets, since the last entry may be a new leader's configuration entry.
              assertThat(cluster.ids().stream().map(this::replicaAt))
                  .allMatch(r -> r.getLastIndex() == leader.getLastIndex())
                  .allMatch(r -> r.getHighWatermark() == leader.getLogEndOffset());
            });
  }
}
