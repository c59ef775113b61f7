package io.millrace.cluster.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;
import static org.assertj.core.api.Assertions.assertThatNoException;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.io.LocalDisk;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.replication.SteadyLoad;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests reassignment, decommissioning and disk replacement under load. */
class MembershipIT {

  private static final Duration LIMIT = Duration.ofMillis(ClusterFixture.WAIT_MILLIS);

  private static ClusterFixture start(int brokers) throws Exception {
    return ClusterFixture.builder().brokers(brokers).start();
  }

  private static MillraceClient connect(ClusterFixture cluster) {
    return cluster.connect();
  }

  private static void create(ClusterFixture cluster, String topic, int partitions, int replicas)
      throws Exception {
    try (MillraceClient client = connect(cluster)) {
      client.admin().createTopic(TopicSpec.of(topic, partitions, replicas)).get();
    }
  }

  /** Returns the newest metadata. A broker that has just restarted may not know the topic yet. */
  private static MetadataState state(ClusterFixture cluster) {
    return cluster.ids().stream()
        .filter(cluster::isRunning)
        .map(id -> cluster.broker(id).metadata().state())
        .max(Comparator.comparingLong(MetadataState::index))
        .orElseThrow();
  }

  private static PartitionEntry partition(ClusterFixture cluster, String topic, int partition) {
    return state(cluster).topic(topic).partition(partition);
  }

  private static void submit(ClusterFixture cluster, MetadataCommand command) throws Exception {
    int running = cluster.ids().stream().filter(cluster::isRunning).findFirst().orElseThrow();
    MetadataResult result =
        cluster.broker(running).metadata().submit(command, ClusterFixture.WAIT_MILLIS).get();
    assertThat(MetadataResults.isDone(result)).as(result.getErrorText()).isTrue();
  }

  private static void retarget(ClusterFixture cluster, String topic, int p, Integer... brokers)
      throws Exception {
    TopicEntry entry = state(cluster).topic(topic);
    submit(
        cluster,
        MetadataCommands.setTargets(
            state(cluster), Map.of(new RaftGroupId(entry.id(), p), List.of(brokers))));
  }

  /** Waits until the partition has exactly these healthy members and no pending removals. */
  private static void awaitSettled(ClusterFixture cluster, String topic, int p, Integer... at) {
    Awaitility.await()
        .untilAsserted(
            () -> {
              PartitionEntry entry = partition(cluster, topic, p);
              assertThat(entry.voters().stream().map(ReplicaEntry::broker))
                  .containsExactlyInAnyOrder(at);
              assertThat(entry.isChanging()).as(entry.toString()).isFalse();
              assertThat(entry.removed()).isEmpty();
              String group = new RaftGroupId(state(cluster).topic(topic).id(), p).raftGroupName();
              TreeSet<String> names = new TreeSet<>();
              entry.voters().forEach(r -> names.add(r.member().toString()));
              for (int broker : at) {
                ReplicaStatus status = status(cluster, broker, group);
                assertThat(status).as("broker " + broker).isNotNull();
                assertThat(status.getHealth()).isEqualTo(ReplicaHealth.HEALTH_OK);
                assertThat(new TreeSet<>(status.getMembersList())).isEqualTo(names);
              }
            });
  }

  private static ReplicaStatus status(ClusterFixture cluster, int broker, String group) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(status -> status.getGroup().equals(group))
        .findFirst()
        .orElse(null);
  }

  private static boolean hasFiles(ClusterFixture cluster, int broker, String topic, int p)
      throws Exception {
    String name = state(cluster).topic(topic).id() + "-" + p;
    Path topics = cluster.dataDirectory(broker).resolve("topics");
    try (Stream<Path> all = Files.list(topics)) {
      return all.anyMatch(path -> path.getFileName().toString().contains(name));
    }
  }

  @Test
  void aPartitionMovesToOtherBrokersUnderLoad() throws Exception {
    try (ClusterFixture cluster = start(5)) {
      create(cluster, "orders", 1, 3);
      PartitionEntry before = partition(cluster, "orders", 0);
      TreeSet<Integer> old = new TreeSet<>();
      before.voters().forEach(r -> old.add(r.broker()));
      TreeSet<Integer> others = new TreeSet<>(cluster.ids());
      others.removeAll(old);
      Integer[] to = {others.first(), others.last(), old.last()};
      try (MillraceClient client = connect(cluster);
          SteadyLoad load = new SteadyLoad(client, "orders")) {
        cluster.await("records", () -> load.acked() > 200);
        retarget(cluster, "orders", 0, to);
        awaitSettled(cluster, "orders", 0, to);
        int moved = load.acked();
        cluster.await("records after the move", () -> load.acked() > moved + 200);
        load.stop(cluster);
        assertThat(load.failures()).isEmpty();
        load.verify(client);
      }
      for (int broker : old) {
        assertThat(hasFiles(cluster, broker, "orders", 0)).isEqualTo(broker == old.last());
      }
    }
  }

  /** Kills the leader, each follower and a joining replica in turn. */
  @Test
  @Tag("faults")
  void reassignmentSurvivesACrashOfAnyBroker() throws Exception {
    try (ClusterFixture cluster = start(5)) {
      create(cluster, "orders", 1, 3);
      try (MillraceClient client = connect(cluster);
          SteadyLoad load = new SteadyLoad(client, "orders")) {
        cluster.await("records", () -> load.acked() > 100);
        TreeSet<Integer> at = new TreeSet<>();
        partition(cluster, "orders", 0).voters().forEach(r -> at.add(r.broker()));
        for (int victim : cluster.ids()) {
          TreeSet<Integer> to = new TreeSet<>(cluster.ids());
          int stays = at.contains(victim) ? victim : at.first();
          to.removeAll(at);
          to.add(stays);
          retarget(cluster, "orders", 0, to.toArray(Integer[]::new));
          cluster.kill(victim);
          cluster.start(victim);
          awaitSettled(cluster, "orders", 0, to.toArray(Integer[]::new));
          at.clear();
          at.addAll(to);
        }
        int moved = load.acked();
        cluster.await("records after the moves", () -> load.acked() > moved + 100);
        load.stop(cluster);
        assertThat(load.failures()).isEmpty();
        load.verify(client);
      }
    }
  }

  @Test
  @Tag("faults")
  void cancelsAReassignment() throws Exception {
    try (ClusterFixture cluster = start(5)) {
      create(cluster, "orders", 1, 3);
      List<Integer> at =
          partition(cluster, "orders", 0).voters().stream().map(ReplicaEntry::broker).toList();
      TreeSet<Integer> to = new TreeSet<>(cluster.ids());
      to.removeAll(at);
      to.add(at.get(0));
      int away = to.stream().filter(b -> !at.contains(b)).findFirst().orElseThrow();
      cluster.kill(away);
      retarget(cluster, "orders", 0, to.toArray(Integer[]::new));
      cluster.await(
          "the target at all brokers",
          () -> partition(cluster, "orders", 0).previousBrokers().equals(at));
      submit(cluster, MetadataCommands.cancelTargets(List.of()));
      cluster.start(away);
      awaitSettled(cluster, "orders", 0, at.toArray(Integer[]::new));
    }
  }

  @Test
  @Tag("faults")
  void reassignsASingleReplica() throws Exception {
    try (ClusterFixture cluster = start(3)) {
      create(cluster, "single", 1, 1);
      int at = partition(cluster, "single", 0).voters().get(0).broker();
      int to = at % 3 + 1;
      try (MillraceClient client = connect(cluster);
          SteadyLoad load = new SteadyLoad(client, "single")) {
        cluster.await("records", () -> load.acked() > 100);
        retarget(cluster, "single", 0, to);
        awaitSettled(cluster, "single", 0, to);
        int moved = load.acked();
        cluster.await("records after the move", () -> load.acked() > moved + 100);
        load.stop(cluster);
        assertThat(load.failures()).isEmpty();
        load.verify(client);
      }
      assertThat(hasFiles(cluster, at, "single", 0)).isFalse();
    }
  }

  /** Moves a replica away and back. */
  @Test
  @Tag("faults")
  void returningReplicaGetsANewGeneration() throws Exception {
    try (ClusterFixture cluster = start(3)) {
      create(cluster, "single", 1, 1);
      int at = partition(cluster, "single", 0).voters().get(0).broker();
      retarget(cluster, "single", 0, at % 3 + 1);
      awaitSettled(cluster, "single", 0, at % 3 + 1);
      retarget(cluster, "single", 0, at);
      awaitSettled(cluster, "single", 0, at);
      assertThat(partition(cluster, "single", 0).onBroker(at).generation()).isEqualTo(2);
    }
  }

  private static void awaitMetadata(
      ClusterFixture cluster, List<Integer> voters, List<Integer> learners) {
    Awaitility.await()
        .untilAsserted(
            () -> {
              PartitionEntry group = state(cluster).metadataGroup();
              assertThat(group.isChanging()).as(group.toString()).isFalse();
              for (int broker : voters) {
                ReplicaStatus status = status(cluster, broker, "meta");
                assertThat(status.getHealth()).isEqualTo(ReplicaHealth.HEALTH_OK);
                assertThat(names(group, ReplicaEntry.Role.VOTER))
                    .isEqualTo(new TreeSet<>(status.getMembersList()));
                assertThat(names(group, ReplicaEntry.Role.LEARNER))
                    .isEqualTo(new TreeSet<>(status.getLearnersList()));
              }
              assertThat(brokers(group, ReplicaEntry.Role.VOTER)).isEqualTo(new TreeSet<>(voters));
              assertThat(brokers(group, ReplicaEntry.Role.LEARNER))
                  .isEqualTo(new TreeSet<>(learners));
            });
  }

  private static TreeSet<String> names(PartitionEntry group, ReplicaEntry.Role place) {
    TreeSet<String> names = new TreeSet<>();
    group.replicas().stream()
        .filter(r -> r.role() == place)
        .forEach(r -> names.add(r.member().toString()));
    return names;
  }

  private static TreeSet<Integer> brokers(PartitionEntry group, ReplicaEntry.Role place) {
    TreeSet<Integer> brokers = new TreeSet<>();
    group.replicas().stream().filter(r -> r.role() == place).forEach(r -> brokers.add(r.broker()));
    return brokers;
  }

  @Test
  @Tag("faults")
  void addsAndDecommissionsBrokers() throws Exception {
    try (ClusterFixture cluster = start(3)) {
      create(cluster, "orders", 4, 3);
      try (MillraceClient client = connect(cluster);
          SteadyLoad load = new SteadyLoad(client, "orders")) {
        cluster.await("records", () -> load.acked() > 100);
        cluster.join(4);
        awaitMetadata(cluster, List.of(1, 2, 3), List.of(4));
        // Decommission the metadata leader, which is the hardest case.
        int goes =
            cluster.ids().stream()
                .filter(id -> cluster.broker(id).leadsMetadata())
                .findFirst()
                .orElseThrow();
        List<Integer> stay = IntStream.rangeClosed(1, 4).filter(id -> id != goes).boxed().toList();
        submit(cluster, MetadataCommands.setDraining(goes, true));
        for (int p = 0; p < 4; p++) {
          awaitSettled(cluster, "orders", p, stay.toArray(Integer[]::new));
        }
        awaitMetadata(cluster, stay, List.of(goes));
        cluster.stop(goes);
        submit(cluster, MetadataCommands.forgetBroker(goes));
        awaitMetadata(cluster, stay, List.of());
        int moved = load.acked();
        cluster.await("records after it all", () -> load.acked() > moved + 100);
        load.stop(cluster);
        assertThat(load.failures()).isEmpty();
      }
    }
  }

  @Test
  @Tag("faults")
  void decommissionShrinksTheMetadataGroup() throws Exception {
    try (ClusterFixture cluster = start(5)) {
      cluster.await("all brokers", () -> state(cluster).brokers().size() == 5);
      submit(cluster, MetadataCommands.setDraining(5, true));
      awaitMetadata(cluster, List.of(1, 2, 3), List.of(4, 5));
      cluster.stop(5);
      submit(cluster, MetadataCommands.forgetBroker(5));
      awaitMetadata(cluster, List.of(1, 2, 3), List.of(4));
    }
  }

  /** In the end, the coordinator and the partition have only the state that they have copied. */
  @Test
  @Tag("faults")
  void transactionSurvivesTheReplacementOfEveryDiskAndAPowerLoss() throws Exception {
    var builder = ClusterFixture.builder().setting("checkpoint.interval.millis", 100);
    var config = ProducerConfig.builder().transactionTimeout(Duration.ofHours(1)).build();
    try (ClusterFixture cluster = builder.brokers(3).topic("orders", 1).start();
        MillraceClient client = connect(cluster)) {
      var producer = client.transactionalProducer("shop", config, Serdes.string(), Serdes.string());
      assertThatIllegalStateException()
          .isThrownBy(
              () ->
                  producer.transact(
                      tx -> {
                        tx.send(ProducerRecord.of("orders", "key", "aborted")).join();
                        throw new IllegalStateException();
                      }));

      producer.transact(
          tx -> {
            tx.send(ProducerRecord.of("orders", "key", "before")).join();
            assertThatNoException().isThrownBy(() -> replaceEveryDiskAndLosePower(cluster));
            tx.send(ProducerRecord.of("orders", "key", "after")).join();
          });

      var reader = client.reader(Serdes.string(), Serdes.string());
      reader.assignAll("orders");
      List<String> values = new ArrayList<>();
      Awaitility.await()
          .until(
              () -> {
                reader.poll(Duration.ofMillis(50)).forEach(record -> values.add(record.value()));
                return values.contains("after");
              });
      assertThat(values).containsExactly("before", "after");
    }
  }

  private static void replaceEveryDiskAndLosePower(ClusterFixture cluster) throws Exception {
    for (int id : cluster.ids()) {
      var before = partition(cluster, "orders", 0).voters();
      replaceDisk(cluster, id, List.of());
      cluster.await(
          "a new replica", () -> !partition(cluster, "orders", 0).voters().equals(before));
      awaitSettled(cluster, "orders", 0, 1, 2, 3);
    }
    cluster.powerLoss();
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
  }

  @Test
  void aWipedBrokerIsReplacedEverywhere() throws Exception {
    try (ClusterFixture cluster = start(3)) {
      create(cluster, "orders", 3, 3);
      try (MillraceClient client = connect(cluster);
          SteadyLoad load = new SteadyLoad(client, "orders")) {
        cluster.await("records", () -> load.acked() > 100);
        cluster.kill(2);
        cluster.wipe(2);
        cluster.start(2);
        for (int p = 0; p < 3; p++) {
          awaitSettled(cluster, "orders", p, 1, 2, 3);
        }
        awaitMetadata(cluster, List.of(1, 2, 3), List.of());
        load.stop(cluster);
        assertThat(load.failures()).isEmpty();
      }
      assertThat(cluster.fatalErrors()).isEmpty();
    }
  }

  /** After a full stop, the wiped broker starts first and must wait. */
  @Test
  @Tag("faults")
  void wipedBrokerCannotFormAClusterAlone() throws Exception {
    try (ClusterFixture cluster = start(3)) {
      create(cluster, "orders", 1, 3);
      try (MillraceClient client = connect(cluster);
          SteadyLoad load = new SteadyLoad(client, "orders")) {
        cluster.await("records", () -> load.acked() > 100);
        load.stop(cluster);
      }
      cluster.ids().forEach(cluster::kill);
      cluster.wipe(3);
      cluster.start(3);
      Awaitility.await()
          .during(Duration.ofSeconds(2))
          .until(() -> BrokerInternals.metadataLeader(cluster.broker(3)) == 0);
      assertThat(cluster.broker(3).replicaStatus()).isEmpty();
      cluster.start(1);
      cluster.start(2);
      awaitSettled(cluster, "orders", 0, 1, 2, 3);
      awaitMetadata(cluster, List.of(1, 2, 3), List.of());
    }
  }

  /** A leaderless partition may still hold the group's offsets. */
  @Test
  @Tag("faults")
  void groupDeletionFailsWhileAPartitionIsLeaderless() throws Exception {
    try (ClusterFixture cluster = start(3)) {
      create(cluster, "single", 1, 1);
      int at = partition(cluster, "single", 0).voters().get(0).broker();
      String group = new RaftGroupId(state(cluster).topic("single").id(), 0).raftGroupName();
      cluster.kill(at);
      cluster.wipe(at);
      cluster.start(at);
      cluster.await("its empty replica", () -> status(cluster, at, group) != null);
      // The first two calls wait for the missing leader until they time out.
      var impatient =
          ClientConfig.builder(cluster.bootstrap()).requestTimeout(Duration.ofSeconds(10));
      try (MillraceClient client = MillraceClient.connect(impatient.build())) {
        assertThat(client.admin().groups().delete("billing", false))
            .failsWithin(LIMIT)
            .withThrowableThat()
            .withMessageContaining("single-0");
        assertThat(ClusterOperations.of(client.admin()).describeGroup("billing").get())
            .satisfies(
                told -> assertThat(told.partitions()).singleElement().matches(p -> p.hasError()));
        client.admin().deleteTopic("single").get();
        assertThat(client.admin().groups().delete("billing", false)).succeedsWithin(LIMIT);
      }
    }
  }

  private static void replaceDisk(ClusterFixture cluster, int id, List<Integer> learners)
      throws Exception {
    cluster.kill(id);
    cluster.wipe(id);
    cluster.start(id);
    cluster.await(
        "the new metadata replica", () -> BrokerInternals.metadataLeader(cluster.broker(id)) != 0);
    awaitMetadata(cluster, List.of(1, 2, 3), learners);
  }

  /** Makes a broker the metadata leader, and then checks that a stopped broker can follow it. */
  private static void assertRejoins(ClusterFixture cluster, int stopped, int leader)
      throws Exception {
    cluster.await(
        "broker " + leader + " to lead",
        () -> {
          cluster.ids().stream()
              .filter(id -> id != leader && cluster.isRunning(id))
              .forEach(id -> BrokerInternals.moveMetadataLeader(cluster.broker(id), leader));
          return cluster.broker(leader).leadsMetadata();
        });
    long index = cluster.broker(leader).metadata().state().index();
    cluster.start(stopped);
    cluster.await(
        "broker " + stopped + " to register again",
        () -> cluster.broker(stopped).metadata().state().index() > index);
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @Test
  void rejoinsAfterAnotherDiskWasReplacedWhileItWasDown() throws Exception {
    try (ClusterFixture cluster = start(3)) {
      cluster.join(4);
      awaitMetadata(cluster, List.of(1, 2, 3), List.of(4));
      cluster.await(
          "the registry", () -> cluster.broker(4).metadata().state().brokers().size() == 4);
      cluster.stop(4);
      replaceDisk(cluster, 2, List.of(4));
      assertRejoins(cluster, 4, 2);
    }
  }

  @Test
  void rejoinsFromACheckpointThatPredatesADiskReplacement() throws Exception {
    SimulatedDisk disk = new SimulatedDisk(1);
    var options = ClusterFixture.builder().brokers(3).disks(id -> id == 3 ? disk : new LocalDisk());
    try (ClusterFixture cluster = options.start()) {
      cluster.await(
          "the registry", () -> cluster.broker(3).metadata().state().brokers().size() == 3);
      cluster.stop(3); // Writes the checkpoint.
      cluster.start(3);
      replaceDisk(cluster, 2, List.of());
      disk.kill(); // Prevents a newer checkpoint.
      cluster.kill(3);
      disk.restart();
      assertRejoins(cluster, 3, 2);
    }
  }
}
