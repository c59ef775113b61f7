package io.millrace.cluster.queues;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientDeath;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.errors.UnavailableException;
import io.millrace.client.producer.Priority;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.groups.ConsumerTestBase;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import net.jqwik.api.EdgeCasesMode;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.PropertyDefaults;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.lifecycle.AfterContainer;
import net.jqwik.api.lifecycle.AfterTry;
import net.jqwik.api.lifecycle.BeforeContainer;
import net.jqwik.api.lifecycle.BeforeTry;

/**
 * How a queue shares its jobs among worker processes, and what a crash of one does to the jobs.
 * Each process is a client of three real brokers.
 */
@PropertyDefaults(tries = 12, shrinking = ShrinkingMode.OFF, edgeCases = EdgeCasesMode.NONE)
class QueueWorkersIT {

  private static final Duration SHORT_LEASE = Duration.ofSeconds(2);
  private static final Duration HOUR = Duration.ofHours(1);
  private static final String KILLER = "killer";
  private static final String URGENT = "urgent";

  private static ClusterFixture cluster;
  private static int topics;

  private final Queue<MillraceClient> clients = new ConcurrentLinkedQueue<>();
  private final Map<String, Integer> failuresLeft = new ConcurrentHashMap<>();
  private final Set<String> done = ConcurrentHashMap.newKeySet();
  private MillraceClient client;
  private volatile int jobMillis;

  /** When the jobs that the last crashed process held are due again. */
  private volatile long leasesOfDeadEndNanos;

  @BeforeContainer
  static void startCluster() throws IOException {
    cluster = ClusterFixture.builder().brokers(3).start();
  }

  @AfterContainer
  static void stopCluster() throws IOException {
    cluster.close();
  }

  @BeforeTry
  void connect() {
    failuresLeft.clear();
    done.clear();
    jobMillis = 20;
    leasesOfDeadEndNanos = System.nanoTime();
    client = newProcess();
  }

  @AfterTry
  void disconnect() {
    while (!clients.isEmpty()) {
      clients.remove().close(Duration.ZERO);
    }
  }

  // Crashes

  @Property
  @Tag("faults")
  void onlyTheJobsThatKillTheirProcessAreDeadLettered(
      @ForAll long seed,
      @ForAll @IntRange(min = 1, max = 6) int partitions,
      @ForAll @IntRange(min = 1, max = 3) int processes,
      @ForAll @IntRange(min = 1, max = 8) int workers,
      @ForAll @IntRange(min = 1, max = 3) int maxAttempts,
      @ForAll @IntRange(min = 1, max = 3) int killers) {
    Random random = new Random(seed);
    String queue = createQueue(partitions, SHORT_LEASE, maxAttempts);
    List<ProducerRecord<String, String>> jobs = new ArrayList<>();
    for (int i = 0; i < 60; i++) {
      failuresLeft.put("job" + i, random.nextInt(maxAttempts));
      jobs.add(
          job(queue, "job" + i)
              .withDelay(Duration.ofMillis(Math.max(0, random.nextInt(-9000, 3000)))));
    }
    for (int i = 0; i < killers; i++) {
      jobs.add(random.nextInt(jobs.size()), job(queue, KILLER));
    }
    jobs.replaceAll(job -> job.withPriority(Priority.values()[random.nextInt(3)]));
    send(jobs);
    var config = QueueConsumerConfig.builder(queue).workers(workers);
    config.prefetch(random.nextBoolean() ? 2 * workers : 100);
    IntStream.range(0, processes).forEach(i -> supervise(List.of(config.build()), this::work));

    assertThat(drained(queue).deadLettered()).isEqualTo(killers);
    assertThat(done).hasSize(60);
  }

  @Example
  void crashSparesTheJobsOfAllQueuesInTheProcess() {
    String guilty = createQueue(1, SHORT_LEASE, 1);
    String innocent = createQueue(1, SHORT_LEASE, 1);
    send(List.of(job(guilty, KILLER), job(guilty, "slow1"), job(innocent, "slow2")));
    supervise(
        List.of(
            QueueConsumerConfig.builder(guilty).workers(2).build(),
            QueueConsumerConfig.builder(innocent).build()),
        this::work);

    assertThat(drained(guilty).deadLettered()).isEqualTo(1);
    assertThat(drained(innocent).deadLettered()).isZero();
    assertThat(done).containsExactlyInAnyOrder("slow1", "slow2");
  }

  /** The exception leaves the documented polling loop, which closes the consumer. */
  @Example
  void jobThatEndsThePollingLoopIsDeadLetteredAlone() {
    String queue = createQueue(1, HOUR, 2);
    send(List.of(job(queue, KILLER), job(queue, "a"), job(queue, "b")));
    var config = QueueConsumerConfig.builder(queue).prefetch(10).build();
    await()
        .until(
            () -> {
              try (var consumer = client.queueConsumer(config, Serdes.string(), Serdes.string())) {
                for (var job : consumer.poll(Duration.ofSeconds(1))) {
                  if (job.value().equals(KILLER)) {
                    break;
                  }
                  job.ack();
                }
              }
              return counts(queue).unfinished() == 0;
            });
    assertThat(counts(queue)).extracting("acked", "deadLettered").containsExactly(2L, 1L);
  }

  @Example
  void jobsThatAreNeverAcknowledgedFailWithoutBecomingSuspects() {
    String queue = createQueue(1, SHORT_LEASE, 1);
    send(Stream.of("a", "b", "c").map(name -> job(queue, name)).toList());
    var consumer = client.queueConsumer(QueueConsumerConfig.builder(queue).build());
    List<QueueRecord<byte[], byte[]>> jobs = new ArrayList<>();

    await()
        .until(
            () -> {
              jobs.addAll(consumer.poll(Duration.ofMillis(100)));
              return counts(queue).deadLettered() == 3;
            });

    assertThat(jobs).hasSize(3);
    assertThat(jobs.get(0).ack()).isCompletedExceptionally();
  }

  @Example
  void unacknowledgedJobsDoNotStopAPollingConsumer() {
    String queue = createQueue(1, HOUR, 1);
    send(IntStream.range(0, 10).mapToObj(i -> job(queue, "job" + i)).toList());
    var consumer = client.queueConsumer(QueueConsumerConfig.builder(queue).build());

    IntStream.range(0, 10)
        .forEach(i -> assertThat(consumer.poll(ConsumerTestBase.LONG)).hasSize(1));
  }

  @Example
  void batchFillsFromAllLeadersAndIsNotSplitInAnOutage() {
    String queue = createQueue(3, HOUR, 100);
    send(IntStream.range(0, 300).mapToObj(i -> job(queue, "job" + i)).toList());
    var config =
        QueueConsumerConfig.builder(queue).batchSize(300).batchWait(Duration.ofMinutes(10));
    Queue<Integer> sizes = new ConcurrentLinkedQueue<>();
    var workers =
        client.subscribeQueueBatch(
            config.build(),
            Serdes.bytes(),
            Serdes.bytes(),
            batch -> {
              sizes.add(batch.size());
              throw new IllegalStateException("down");
            });

    await().until(() -> workers.stats().failed() >= 300);
    assertThat(sizes).startsWith(300, 1);
  }

  @Example
  void goodJobsPassARunOfJobsWhoseDependencyIsDown() {
    String queue = createQueue(1, HOUR, 7);
    send(IntStream.range(0, 303).mapToObj(i -> job(queue, i < 300 ? "bad" : "good" + i)).toList());
    client.subscribeQueue(
        QueueConsumerConfig.builder(queue).build(),
        Serdes.string(),
        Serdes.string(),
        job -> {
          if (job.value().equals("bad")) {
            throw new UnavailableException("only for this job");
          }
          done.add(job.value());
        });

    await().until(() -> done.size() == 3);
  }

  @Example
  void batchIsFullAtTheByteLimit() {
    String queue = createQueue(1, HOUR, 1);
    send(Collections.nCopies(60, ProducerRecord.of(queue, "key", "x".repeat(500_000))));
    var config =
        QueueConsumerConfig.builder(queue).prefetchBytes(1 << 20).batchWait(Duration.ofMinutes(10));
    var workers =
        client.subscribeQueueBatch(config.build(), Serdes.bytes(), Serdes.bytes(), batch -> {});

    await().until(() -> workers.stats().handled() > 50);
    assertThat(workers.stats().maxUnacknowledged()).isLessThan(50);
  }

  /** Runs a process, and starts another whenever a job kills it. */
  private void supervise(List<QueueConsumerConfig> configs, QueueHandler<String, String> handler) {
    MillraceClient process = newProcess();
    AtomicBoolean dead = new AtomicBoolean();
    CountDownLatch subscribed = new CountDownLatch(1);
    for (QueueConsumerConfig config : configs) {
      process.subscribeQueue(
          config,
          Serdes.string(),
          Serdes.string(),
          job -> {
            subscribed.await();
            boolean kills = job.value().equals(KILLER);
            Thread.sleep(job.value().startsWith("slow") ? 400 : kills ? 100 : jobMillis);
            if (dead.get() || (kills && dead.getAndSet(true))) {
              job.release(); // It can still reach a broker just before the connections close.
            } else if (kills) {
              ClientDeath.of(process);
              leasesOfDeadEndNanos = System.nanoTime() + SHORT_LEASE.toNanos();
              supervise(configs, handler);
            } else {
              handler.handle(job);
            }
          });
    }
    subscribed.countDown();
  }

  private void work(QueueRecord<String, String> job) {
    if (failuresLeft.merge(job.value(), -1, Integer::sum) >= 0) {
      job.retry(Duration.ofMillis(10));
    } else {
      done.add(job.value());
    }
  }

  // Idle workers

  @Property
  @Tag("faults")
  void noWorkerIdlesWhileAJobWaits(
      @ForAll @IntRange(min = 1, max = 6) int partitions,
      @ForAll @IntRange(min = 2, max = 4) int processes,
      @ForAll @IntRange(min = 1, max = 5) int workers,
      @ForAll @IntRange(min = 1, max = 100) int prefetchPerWorker,
      @ForAll @IntRange(max = 500) int quickJobs) {
    String queue = createQueue(partitions, HOUR, 1);
    var config =
        QueueConsumerConfig.builder(queue).workers(workers).prefetch(prefetchPerWorker * workers);
    CountDownLatch started = new CountDownLatch(processes * workers);
    CountDownLatch finish = new CountDownLatch(1);
    // The quick jobs make the processes read ahead, so that they lease too many of the long ones.
    send(IntStream.range(0, quickJobs).mapToObj(i -> job(queue, "quick" + i)).toList());
    send(IntStream.range(0, processes * workers).mapToObj(i -> job(queue, "long" + i)).toList());
    for (int i = 0; i < processes; i++) {
      newProcess()
          .subscribeQueue(
              config.build(),
              Serdes.string(),
              Serdes.string(),
              job -> {
                if (job.value().startsWith("long")) {
                  started.countDown();
                  finish.await();
                }
              });
      int subscribed = i + 1;
      await().until(() -> started.getCount() == (long) (processes - subscribed) * workers);
    }
    finish.countDown();
    assertThat(drained(queue).deadLettered()).isZero();
  }

  @Example
  void busyProcessGivesBackItsPrefetchedJobs() {
    noWorkerIdlesWhileAJobWaits(1, 3, 2, 50, 200);
  }

  @Example
  void busyPollingConsumerLeavesTheNextJobToAnIdleOne() {
    String queue = createQueue(1, HOUR, 1);
    var config = QueueConsumerConfig.builder(queue).build();
    send(List.of(job(queue, "one"), job(queue, "two")));
    assertThat(client.queueConsumer(config).poll(ConsumerTestBase.LONG)).hasSize(1);
    assertThat(newProcess().queueConsumer(config).poll(ConsumerTestBase.LONG)).hasSize(1);
  }

  // Priority

  /**
   * Each urgent job sends another, so the urgent ones never run out. A few jobs of any priority
   * wait among them, with delays and failures, while others crash the processes.
   *
   * <p>At worst, a job is behind all the other few, each gets one turn in 65 deliveries of its
   * broker, and that broker makes a third of the deliveries. The urgent jobs that are already in
   * the queue may go first as well, and so may their successors on the two other brokers.
   */
  @Property
  @Tag("faults")
  void everyDueJobIsDeliveredWithinABoundedNumberOfDeliveries(
      @ForAll long seed,
      @ForAll @IntRange(min = 1, max = 6) int partitions,
      @ForAll @IntRange(min = 1, max = 3) int processes,
      @ForAll @IntRange(min = 1, max = 4) int workers,
      @ForAll @IntRange(max = 2) int killers) {
    int few = 6;
    int urgent = 200;
    int bound = few * 65 * 3 + 3 * urgent;
    jobMillis = 1;
    Random random = new Random(seed);
    String queue = createQueue(partitions, SHORT_LEASE, 3);
    Map<String, Wait> waits = new ConcurrentHashMap<>();
    List<ProducerRecord<String, String>> jobs = new ArrayList<>();
    IntStream.range(0, urgent).forEach(i -> jobs.add(urgentJob(queue)));
    for (int i = 0; i < few; i++) {
      Duration delay = Duration.ofMillis(Math.max(0, random.nextInt(-2000, 2000)));
      Priority priority = Priority.values()[random.nextInt(3)];
      failuresLeft.put("job" + i, random.nextInt(3));
      waits.put("job" + i, new Wait(delay));
      jobs.add(job(queue, "job" + i).withDelay(delay).withPriority(priority));
    }
    for (int i = 0; i < killers; i++) {
      jobs.add(random.nextInt(jobs.size()), job(queue, KILLER).withPriority(Priority.HIGH));
    }
    send(jobs);

    var producer = client.producer(Serdes.string(), Serdes.string());
    AtomicInteger longestWait = new AtomicInteger();
    QueueHandler<String, String> handler =
        job -> {
          waits.values().forEach(wait -> longestWait.accumulateAndGet(wait.count(), Math::max));
          if (job.value().equals(URGENT)) {
            producer.send(urgentJob(queue));
            return;
          }

          work(job);
          waits.compute(
              job.value(), (name, old) -> done.contains(name) ? null : new Wait(Duration.ZERO));
        };
    var config = QueueConsumerConfig.builder(queue).workers(workers);
    config.prefetch(random.nextBoolean() ? workers : 20);
    IntStream.range(0, processes).forEach(i -> supervise(List.of(config.build()), handler));

    await().until(() -> waits.isEmpty() || longestWait.get() > bound);
    assertThat(longestWait)
        .as("deliveries ahead of one of %s", waits.keySet())
        .hasValueLessThanOrEqualTo(bound);
  }

  /** Counts the deliveries that overtake a job while it is due. */
  private final class Wait {
    private final long dueNanos;
    private final AtomicInteger deliveries = new AtomicInteger();

    Wait(Duration delay) {
      dueNanos = System.nanoTime() + delay.toNanos();
    }

    /** Counts one delivery, unless a dead process may still hold the job. Returns the total. */
    int count() {
      long now = System.nanoTime();
      boolean due = now - dueNanos >= 0 && now - leasesOfDeadEndNanos >= 0;
      return deliveries.addAndGet(due ? 1 : 0);
    }
  }

  private static ProducerRecord<String, String> urgentJob(String queue) {
    return ProducerRecord.of(queue, UUID.randomUUID().toString(), URGENT)
        .withPriority(Priority.HIGH);
  }

  @Example
  void urgentJobsGoFirstAcrossLeadersAndOthersGetTheirTurn() {
    String queue = createQueue(6, HOUR, 1);
    send(
        IntStream.range(0, 60)
            .mapToObj(i -> job(queue, "low" + i).withPriority(Priority.LOW))
            .toList());
    send(
        IntStream.range(0, 70)
            .mapToObj(i -> ProducerRecord.of(queue, "vip", "high").withPriority(Priority.HIGH))
            .toList());
    await().until(() -> counts(queue).ready() == 130);
    var consumer = client.queueConsumer(QueueConsumerConfig.builder(queue).prefetch(1).build());
    List<String> order = new ArrayList<>();
    while (order.size() < 70) {
      var job = consumer.poll(ConsumerTestBase.LONG).get(0);
      order.add(new String(job.value(), UTF_8));
      job.ack();
    }
    assertThat(order.subList(0, 64)).containsOnly("high");
    assertThat(order.subList(64, 70))
        .filteredOn(value -> value.startsWith("low"))
        .hasSizeBetween(1, 2);
  }

  private MillraceClient newProcess() {
    MillraceClient process = cluster.connect();
    clients.add(process);
    return process;
  }

  /** Creates a topic and a queue, and returns the name of both. */
  private String createQueue(int partitions, Duration lease, int maxAttempts) {
    String name = "jobs" + ++topics;
    client.admin().createTopic(TopicSpec.of(name, partitions, 3)).join();
    var spec = QueueSpec.builder(name, name).lease(lease).maxAttempts(maxAttempts);
    client.admin().queues().create(spec.build()).join();
    return name;
  }

  private static ProducerRecord<String, String> job(String topic, String name) {
    return ProducerRecord.of(topic, name, name);
  }

  private void send(List<ProducerRecord<String, String>> jobs) {
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      jobs.stream().map(producer::send).toList().forEach(ack -> ack.join());
    }
  }

  private QueueAdmin.Counts counts(String queue) {
    return client.admin().queues().describe(queue).join().counts();
  }

  private QueueAdmin.Counts drained(String queue) {
    return await()
        .until(
            () -> client.admin().queues().describe(queue).join(),
            status -> status.errors().isEmpty() && status.counts().unfinished() == 0)
        .counts();
  }
}
