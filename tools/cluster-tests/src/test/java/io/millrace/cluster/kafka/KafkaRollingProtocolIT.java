package io.millrace.cluster.kafka;

import static java.util.Collections.frequency;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.embedded.ClusterFixture;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Restarts the consumers of a busy group one by one with {@code group.protocol=consumer}, and then
 * with {@code classic} again. The coordinator is killed in the middle of each deployment.
 */
@Tag("faults")
class KafkaRollingProtocolIT {

  private static final int PARTITIONS = 6;
  private static final int WORKERS = 3;

  private record Setup(String assignor, boolean isStatic, boolean transactional) {}

  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final List<Worker> workers = new ArrayList<>();
  private final Map<TopicPartition, Worker> owners = new ConcurrentHashMap<>();
  private final Queue<String> violations = new ConcurrentLinkedQueue<>();
  private final Set<String> processed = ConcurrentHashMap.newKeySet();
  private volatile boolean producing = true;
  private ClusterFixture cluster;
  private Admin admin;

  @BeforeEach
  void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .kafka()
            .setting("group.consumer.heartbeat.interval.ms", 100)
            .start();
    admin = Admin.create(config());
    admin
        .createTopics(
            List.of(
                new NewTopic("orders", PARTITIONS, (short) 3),
                new NewTopic("copies", 1, (short) 3)))
        .all()
        .get();
  }

  @AfterEach
  void stop() throws Exception {
    threads.shutdownNow();
    admin.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @ParameterizedTest(name = "{0}, static {1}, transactional {2}")
  @CsvSource({
    "RangeAssignor, false, true",
    "RangeAssignor, true, false",
    "CooperativeStickyAssignor, false, false",
    "CooperativeStickyAssignor, true, true"
  })
  void skipsNoRecordAndGivesNoPartitionTwoOwners(
      String assignor, boolean isStatic, boolean transactional) throws Exception {
    var setup = new Setup(assignor, isStatic, transactional);
    Future<Integer> load = threads.submit(this::produce);
    for (int slot = 0; slot < WORKERS; slot++) {
      workers.add(new Worker(slot, GroupType.CLASSIC, setup));
    }
    awaitAllWorking();

    deploy(GroupType.CONSUMER, setup);
    deploy(GroupType.CLASSIC, setup);

    producing = false;
    int sent = load.get();
    until(() -> processed.size() == sent);
    for (Worker worker : workers) {
      worker.stop();
    }
    assertThat(violations).isEmpty();
    if (transactional) {
      try (var reader = new KafkaReader(cluster.kafkaBootstrapServers(), "copies")) {
        assertThat(reader.readWhenStable()).hasSize(sent).doesNotHaveDuplicates();
      }
    }
  }

  private void deploy(GroupType protocol, Setup setup) throws Exception {
    for (int slot = 0; slot < WORKERS; slot++) {
      int coordinator = describe().coordinator().id();
      awaitEqualShares();
      workers.remove(slot).stop();
      if (!setup.isStatic) {
        awaitEqualShares();
      }
      var worker = new Worker(slot, protocol, setup);
      workers.add(slot, worker);
      if (slot == 1) {
        // The group has both kinds of members, and partitions are on their way to the new one.
        until(
            () ->
                describe().members().stream()
                    .anyMatch(each -> each.clientId().equals(worker.name)));
        cluster.kill(coordinator);
        awaitAllWorking();
        cluster.start(coordinator);
      }
      awaitAllWorking();
    }
    until(() -> describe().type() == protocol);
  }

  /**
   * Waits until all workers have applied their assignments. KIP-848 can give a partition two owners
   * if it moves again before that, also on Kafka. {@code ConsumerMembersProperties} has that case.
   */
  private void awaitEqualShares() {
    int share = PARTITIONS / workers.size();
    until(() -> workers.stream().allMatch(each -> frequency(owners.values(), each) == share));
  }

  private void awaitAllWorking() {
    workers.forEach(worker -> worker.commits.set(0));
    until(
        () ->
            owners.size() == PARTITIONS
                && workers.stream().allMatch(worker -> worker.commits.get() > 2));
  }

  private void until(Callable<Boolean> condition) {
    await()
        .pollInSameThread()
        .pollInterval(Duration.ofMillis(10))
        .until(
            () -> {
              assertThat(violations).isEmpty();
              for (Worker worker : workers) {
                if (worker.done.isDone()) {
                  worker.done.get();
                }
              }
              return condition.call();
            });
  }

  private int produce() throws Exception {
    int sent = 0;
    try (var producer =
        new KafkaProducer<>(config(), new StringSerializer(), new StringSerializer())) {
      for (; producing; sent++) {
        producer.send(new ProducerRecord<>("orders", sent % PARTITIONS, "k" + sent, "")).get();
      }
    }
    return sent;
  }

  private ConsumerGroupDescription describe() throws Exception {
    return admin.describeConsumerGroups(Set.of("shop")).all().get().get("shop");
  }

  private Map<String, Object> config() {
    return new HashMap<>(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()));
  }

  /** One process of the application. */
  private final class Worker implements ConsumerRebalanceListener {
    final String name;
    final AtomicInteger commits = new AtomicInteger();
    final Future<?> done;
    private final KafkaConsumer<String, String> consumer;
    private volatile boolean running = true;

    Worker(int slot, GroupType protocol, Setup setup) {
      name = protocol + "-" + slot;
      Map<String, Object> config = config();
      config.put("client.id", name);
      config.put("group.id", "shop");
      config.put("group.protocol", protocol.name());
      config.put("auto.offset.reset", "earliest");
      config.put("enable.auto.commit", false);
      config.put("fetch.max.wait.ms", 50);
      if (setup.isStatic) {
        config.put("group.instance.id", "slot-" + slot);
      }
      if (protocol == GroupType.CLASSIC) {
        config.put("heartbeat.interval.ms", 100);
        config.put(
            "partition.assignment.strategy", "org.apache.kafka.clients.consumer." + setup.assignor);
      }
      consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
      done = threads.submit(() -> run(setup.transactional));
    }

    private void run(boolean transactional) {
      Map<String, Object> config = config();
      config.put("transactional.id", name);
      try (consumer;
          var producer =
              new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
        if (transactional) {
          producer.initTransactions();
        }
        consumer.subscribe(List.of("orders"), this);
        while (running) {
          var records = consumer.poll(Duration.ofMillis(20));
          if (records.isEmpty()) {
            continue;
          }
          if (transactional ? copy(records, producer) : commit(records)) {
            commits.incrementAndGet();
          } else {
            for (TopicPartition partition : records.partitions()) {
              consumer.seek(partition, records.records(partition).get(0).offset());
            }
          }
        }
      }
    }

    private boolean commit(ConsumerRecords<String, String> records) {
      // A commit that reports a failure may have succeeded at the previous coordinator.
      records.forEach(record -> processed.add(record.key()));
      try {
        consumer.commitSync(records.nextOffsets());
        return true;
      } catch (CommitFailedException | RebalanceInProgressException e) {
        return false;
      }
    }

    private boolean copy(
        ConsumerRecords<String, String> records, KafkaProducer<String, String> producer) {
      producer.beginTransaction();
      records.forEach(record -> producer.send(new ProducerRecord<>("copies", record.key(), "")));
      try {
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
      } catch (CommitFailedException e) {
        producer.abortTransaction();
        return false;
      }
      producer.commitTransaction();
      records.forEach(record -> processed.add(record.key()));
      return true;
    }

    void stop() throws Exception {
      running = false;
      done.get();
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
      for (TopicPartition partition : partitions) {
        Worker other = owners.put(partition, this);
        if (other != null && other != this) {
          violations.add("%s got %s while %s owned it".formatted(name, partition, other.name));
        }
      }
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
      partitions.forEach(partition -> owners.remove(partition, this));
    }
  }
}
