package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Checks that a replica with stale, missing or wiped files neither votes nor acknowledges entries
 * until it is repaired or replaced.
 */
class ReplicaSafetyIT {

  private static final String TOPIC = "ledger";

  @TempDir Path directory;
  private ClusterFixture cluster;

  @BeforeEach
  void start() throws Exception {
    cluster = ClusterFixture.builder().brokers(3).directory(directory.resolve("brokers")).start();
    try (MillraceClient client = connect()) {
      client.admin().createTopic(TopicSpec.of(TOPIC, 1, 3)).get();
    }
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  /** Without AppendEntriesGuard, JRaft would acknowledge entries that differ on broker 3. */
  @Test
  @Tag("faults")
  void divergedReplicaStopsInsteadOfAcknowledging() throws Exception {
    produce("before", 5);
    stopAll(1, 2, 3);
    Path copy = directory.resolve("copy");
    for (int id : List.of(1, 2)) {
      copyTree(cluster.dataDirectory(id), copy.resolve("broker-" + id));
    }
    startAll(1, 2, 3);
    produce("committed on all", 20);
    stopAll(1, 2);
    // Leadership transfers and failed elections raise the term.
    long termSeen = replicaOf(3).getTerm() + 1;
    cluster.stop(3);

    // Roll back two brokers. Raft cannot tolerate this, but the broker must detect it.
    for (int id : List.of(1, 2)) {
      deleteTree(cluster.dataDirectory(id));
      copyTree(copy.resolve("broker-" + id), cluster.dataDirectory(id));
    }
    // Histories are distinguished by term. Raise the term above broker 3's, then write more entries
    // than it has.
    int lives = 0;
    for (long term = 0; term <= termSeen; lives++) {
      startAll(1, 2);
      term = produce("raises the term", 1).term();
      stopAll(1, 2);
    }
    startAll(1, 2);
    produce("history of two", 30);
    stopAll(1, 2);
    startAll(1, 2);
    awaitLeader();
    cluster.start(3);

    // Broker 3 resyncs and quarantines its divergent entries.
    long end = produce("goes on", 3).offset();
    assertThat(end).isEqualTo(5 + lives + 30 + 3 - 1);
    ReplicaStatus repaired = awaitRepaired(3);
    assertThat(repaired.getRecovery())
        .contains("repaired after: divergence")
        .contains("is committed here in term");
    cluster.await("the others' records", () -> replicaOf(3).getLogEndOffset() == end + 1);
    try (Stream<Path> files = Files.walk(partitionDirectory(3))) {
      assertThat(files.filter(file -> file.toString().contains("aside-")).toList()).isNotEmpty();
    }
  }

  /** Broker 3 is outdated. With broker 2's vote it would become a leader that lacks records. */
  @Test
  void replicaWithoutDirectoryDoesNotVoteUntilResynced() throws Exception {
    withoutItsFiles(EmptyBy.DIRECTORY);
  }

  @Test
  void replicaWithoutSegmentsDoesNotVoteUntilResynced() throws Exception {
    withoutItsFiles(EmptyBy.SEGMENTS);
  }

  private enum EmptyBy {
    DIRECTORY,
    SEGMENTS
  }

  private void withoutItsFiles(EmptyBy how) throws Exception {
    produce("some", 5);
    cluster.stop(3);
    long end = produce("on two", 5).offset() + 1;
    stopAll(1, 2);
    try (Stream<Path> files = Files.list(partitionDirectory(2))) {
      for (Path file : files.filter(f -> !f.endsWith("replica.id")).toList()) {
        Files.delete(file);
      }
    }
    if (how == EmptyBy.DIRECTORY) {
      deleteTree(partitionDirectory(2));
    }
    startAll(2, 3);
    ReplicaStatus lost = awaitHealth(2, ReplicaHealth.HEALTH_NO_VOTE);
    assertThat(lost.getReason())
        .contains(
            how == EmptyBy.DIRECTORY
                ? "directory or its identity file was missing"
                : "no segment is left");
    cluster.await(
        "resync waiting for broker 1",
        () -> replicaOf(2).getResync().getStep().contains("broker 1"));
    assertThat(cluster.leaderOf(TOPIC, 0)).isZero();

    cluster.start(1);
    awaitRepaired(2);
    cluster.await("all records", () -> replicaOf(2).getLogEndOffset() == end);
    produce("goes on", 5);
  }

  /** A replica whose vote is unknown must rejoin under a new peer id. */
  @Test
  @Tag("faults")
  void replacesReplicaWithoutDirectoryAndHardState() throws Exception {
    long end = produce("some", 20).offset() + 1;
    cluster.stop(2);
    loseDirectoryAndHardState(2);
    cluster.start(2);
    ReplicaStatus replaced = awaitReplaced(2);
    assertThat(replaced.getLogEndOffset()).isGreaterThanOrEqualTo(end);
    cluster.stop(1);
    assertThat(produce("with its vote", 5).offset()).isEqualTo(end + 4);
  }

  /** Only brokers 1 and 2 acknowledged the records, so the group must wait for broker 1. */
  @Test
  @Tag("faults")
  void replacementWaitsForReplicaWithAcknowledgedRecords() throws Exception {
    produce("some", 5);
    cluster.stop(3);
    long end = produce("on two", 5).offset() + 1;
    stopAll(1, 2);
    loseDirectoryAndHardState(2);
    startAll(2, 3);
    cluster.await(
        "report of the lost replica",
        () ->
            cluster.broker(2).replicaStatus().stream()
                .anyMatch(r -> isOfTopic(r) && r.getReason().contains("its data is lost")));
    assertThat(cluster.leaderOf(TOPIC, 0)).isZero();
    assertThat(cluster.broker(2).metadata().state().topic(TOPIC).partition(0).isChanging())
        .isFalse();

    cluster.start(1);
    awaitReplaced(2);
    assertThat(produce("goes on", 5).offset()).isEqualTo(end + 4);
    cluster.await("all records", () -> replicaOf(2).getLogEndOffset() == end + 5);
  }

  @Test
  @Tag("faults")
  void replacesLostMajorityOnlyOnOperatorRequest() throws Exception {
    long end = produce("on all", 20).offset() + 1;
    cluster.await("all records on broker 1", () -> replicaOf(1).getLogEndOffset() == end);
    stopAll(1, 2, 3);
    loseDirectoryAndHardState(2);
    loseDirectoryAndHardState(3);
    cluster.startAtNewAddress(1);
    startAll(2, 3);
    for (int id : List.of(2, 3)) {
      cluster.await(
          "report of the lost replica",
          () ->
              cluster.broker(id).replicaStatus().stream()
                  .anyMatch(r -> isOfTopic(r) && r.getReason().contains("`partition recover`")));
    }
    assertThat(cluster.leaderOf(TOPIC, 0)).isZero();
    cluster.await("the new address of broker 1", this::everybodyKnowsBroker1);
    try (MillraceClient client = connect()) {
      ClusterOperations.of(client.admin())
          .recoverGroup(
              1,
              RecoverGroupRequest.newBuilder()
                  .setTopic(TOPIC)
                  .setClusterId(cluster.clusterId())
                  .addAllLost(List.of(2, 3))
                  .build())
          .get();
    }
    awaitReplaced(2);
    awaitReplaced(3);
    assertThat(produce("goes on", 1).offset()).isEqualTo(end);
  }

  private boolean everybodyKnowsBroker1() {
    int port = cluster.broker(1).address().getPort();
    return cluster.ids().stream()
        .allMatch(id -> cluster.broker(id).metadata().state().broker(1).port() == port);
  }

  /** Such a replica could vote twice in one term. */
  @Test
  @Tag("faults")
  void replicaWithoutHardStateDoesNotStart() throws Exception {
    long end = produce("some", 20).offset() + 1;
    cluster.stop(2);
    Path kept = partitionDirectory(2);
    loseHardState(2);
    cluster.start(2);
    cluster.await(
        "report of the missing hard state",
        () ->
            cluster.broker(2).replicaStatus().stream()
                .anyMatch(
                    r ->
                        isOfTopic(r)
                            && r.getReason().contains("move " + kept + " away and restart")));
    cluster.stop(2);
    deleteTree(kept);
    cluster.start(2);
    awaitReplaced(2);
    assertThat(produce("goes on", 1).offset()).isEqualTo(end);
  }

  /** It was once the only voter, but has since had others to vote for. */
  @Test
  @Tag("faults")
  void firstReplicaOfAGrownGroupDoesNotStartWithoutHardStateEither() throws Exception {
    int first;
    try (MillraceClient client = connect()) {
      Admin admin = client.admin();
      admin.deleteTopic(TOPIC).get();
      cluster.await(
          "the removal of its directories",
          () ->
              cluster.broker(1).metadata().state().deleted().isEmpty()
                  && cluster.broker(1).metadata().state().topic(TOPIC) == null);
      var topic = admin.createTopic(TopicSpec.of(TOPIC, 1, 1)).get();
      first = topic.partitions().get(0).replicas().get(0).broker();
      admin.alterTopic(TOPIC, TopicChange.builder().replicas(3).build()).get();
      cluster.await(
          "three voters",
          () -> !admin.describeTopic(TOPIC).join().partitions().get(0).reassigning());
    }
    cluster.stop(first);
    loseHardState(first);
    cluster.start(first);
    cluster.await(
        "report of the missing hard state",
        () ->
            cluster.broker(first).replicaStatus().stream()
                .anyMatch(r -> isOfTopic(r) && r.getReason().contains("no hard state")));
  }

  private void loseDirectoryAndHardState(int broker) throws IOException {
    loseHardState(broker);
    deleteTree(partitionDirectory(broker));
  }

  private void loseHardState(int broker) throws IOException {
    Path lost = partitionDirectory(broker);
    try (HardStateStore votes =
        HardStateStore.open(
            new LocalDisk(),
            cluster.dataDirectory(broker).resolve("raft"),
            TestExecutors.of(broker))) {
      String group = "t-" + lost.getFileName();
      assertThat(votes.contains(group)).isTrue();
      votes.remove(group);
    }
  }

  private ReplicaStatus awaitReplaced(int broker) {
    return awaitHealth(
        broker,
        ReplicaHealth.HEALTH_OK,
        replica ->
            isOfTopic(replica)
                && replica.getMembersCount() == 3
                && replica.getMembersList().contains(replica.getReplica())
                && !replica.getReplica().endsWith(":0"));
  }

  /** A wiped broker must not help to elect a leader that lacks the records it acknowledged. */
  @Test
  void wipedBrokerWithOldIdCannotVoteOrJoin() throws Exception {
    produce("some", 5);
    cluster.stop(2);
    deleteTree(cluster.dataDirectory(2));
    BrokerStorage.format(
        new LocalDisk(), cluster.dataDirectory(2), cluster.clusterId(), 2, cluster.ids());
    cluster.start(2);
    cluster.stop(1);

    // One intact and one wiped broker are not a majority in any group.
    assertThat(BrokerInternals.knowsPeer(cluster.broker(3), 2)).isFalse();
    cluster.await("step-down of broker 3", () -> !cluster.broker(3).leadsMetadata());
    assertThat(BrokerInternals.metadataLeader(cluster.broker(2))).isZero();

    cluster.start(1);
    awaitLeader();
    produce("goes on with 1 and 3", 5);
    assertThat(cluster.broker(2).replicaStatus())
        .extracting(ReplicaStatus::getGroup)
        .containsExactly("meta");
  }

  private MillraceClient connect() {
    return cluster.connect();
  }

  private RecordMetadata produce(String text, int count) throws Exception {
    awaitLeader();
    RecordMetadata last = null;
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < count; i++) {
        byte[] value = (text + " " + i).getBytes(StandardCharsets.UTF_8);
        last = producer.send(ProducerRecord.of(TOPIC, null, value)).get();
      }
    }
    return last;
  }

  private void awaitLeader() {
    cluster.await("leader", () -> cluster.leaderOf(TOPIC, 0) != 0);
  }

  private ReplicaStatus replicaOf(int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(ReplicaSafetyIT::isOfTopic)
        .findFirst()
        .orElseThrow();
  }

  private static boolean isOfTopic(ReplicaStatus replica) {
    return replica.getTopic().equals(TOPIC);
  }

  private ReplicaStatus awaitRepaired(int broker) {
    return awaitHealth(
        broker,
        ReplicaHealth.HEALTH_OK,
        replica -> isOfTopic(replica) && replica.getRecovery().contains("repaired after"));
  }

  private ReplicaStatus awaitHealth(int broker, ReplicaHealth health) {
    return awaitHealth(broker, health, ReplicaSafetyIT::isOfTopic);
  }

  private ReplicaStatus awaitHealth(int broker, ReplicaHealth health, Predicate<ReplicaStatus> of) {
    ReplicaStatus[] found = new ReplicaStatus[1];
    cluster.await(
        health + " on broker " + broker,
        () -> {
          for (ReplicaStatus replica : cluster.broker(broker).replicaStatus()) {
            if (of.test(replica) && replica.getHealth() == health) {
              found[0] = replica;
              return true;
            }
          }
          return false;
        });
    return found[0];
  }

  private void stopAll(int... ids) {
    for (int id : ids) {
      cluster.stop(id);
    }
  }

  private void startAll(int... ids) throws IOException {
    for (int id : ids) {
      cluster.start(id);
    }
  }

  private Path partitionDirectory(int broker) throws IOException {
    try (Stream<Path> topics = Files.list(cluster.dataDirectory(broker).resolve("topics"))) {
      return topics.findFirst().orElseThrow();
    }
  }

  private static void copyTree(Path from, Path to) throws IOException {
    try (Stream<Path> files = Files.walk(from)) {
      files.forEach(
          file -> {
            try {
              Path target = to.resolve(from.relativize(file).toString());
              if (Files.isDirectory(file)) {
                Files.createDirectories(target);
              } else {
                Files.copy(file, target);
              }
            } catch (IOException e) {
              throw new UncheckedIOException(e);
            }
          });
    }
  }

  private static void deleteTree(Path root) throws IOException {
    try (Stream<Path> files = Files.walk(root)) {
      for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(file);
      }
    }
  }
}
