package io.millrace.cluster.groups;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.errors.DeserializationException;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.UnavailableException;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueMember;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import net.jqwik.api.EdgeCasesMode;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.PropertyDefaults;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;
import net.jqwik.api.lifecycle.AfterProperty;

/** Runs the same generated, badly behaved application on every way to consume. */
@PropertyDefaults(tries = 1, shrinking = ShrinkingMode.OFF, edgeCases = EdgeCasesMode.NONE)
class CarelessHandlersIT {

  private static final Duration OUTAGE = Duration.ofSeconds(30);
  private static final Duration LEASE = Duration.ofSeconds(30);
  private static final Duration TIMEOUT = Duration.ofSeconds(40);
  private static final Duration POLL = Duration.ofMillis(200);

  private enum Way {
    HANDLER,
    EXECUTOR,
    ASYNC,
    BATCH,
    POLL
  }

  private enum Source {
    GROUP,
    QUEUE,
    ORDERED_QUEUE
  }

  /** What the application does with a record. It always changes its input first. */
  private enum Behaviour {
    SUCCEED,
    THROW_ONCE,
    SERDE_THROWS_ONCE,
    HANG_ONCE,
    FORGET_ACK_ONCE,
    /** Waits for the handler timeout, and then returns as if it had succeeded. */
    SWALLOW_TIMEOUT_ONCE,
    /** Waits until a close interrupts it, and then returns as if it had succeeded. */
    SWALLOW_CLOSE_ONCE,
    CLOSE_ITSELF_ONCE,
    THROW,
    OVERFLOW_STACK,
    REJECT,
    SERDE_REJECTS;

    boolean isBad() {
      return EnumSet.range(THROW, SERDE_REJECTS).contains(this);
    }
  }

  /**
   * @param speedup divides the outage, the lease and the backoffs. At 1, all settings are defaults.
   * @param outageAt how many records have been processed when the outage begins
   */
  private record Script(
      List<Behaviour> records,
      int keys,
      int workers,
      int outageAt,
      boolean outageInSerde,
      boolean outageIsReported,
      int speedup) {

    static Script generate(long seed, int count, int speedup) {
      var random = new Random(seed);
      int keys = random.nextBoolean() ? 20 : count / 2;
      List<Behaviour> records = new ArrayList<>(Collections.nCopies(count, Behaviour.SUCCEED));
      int key = 0;
      for (Behaviour behaviour : Behaviour.values()) { // One for each key, or their delays add up.
        records.set(random.nextInt(count / keys) * keys + key++, behaviour);
      }
      return new Script(
          records,
          keys,
          1 + random.nextInt(4),
          random.nextInt(count / 2),
          random.nextBoolean(),
          random.nextBoolean(),
          speedup);
    }

    List<Integer> ids(boolean bad) {
      return IntStream.range(0, records.size())
          .filter(id -> records.get(id).isBad() == bad)
          .boxed()
          .toList();
    }
  }

  private final ExecutorService threads = Executors.newCachedThreadPool();

  @AfterProperty
  void stopThreads() {
    threads.shutdownNow();
  }

  @Property
  void onlyBadRecordsAreDeadLettered(@ForAll long seed) throws Exception {
    check(Script.generate(seed, 100, 15));
  }

  @Property(tries = 2)
  @Tag("faults")
  void defaultsDeadLetterOnlyBadRecords(@ForAll long seed) throws Exception {
    check(Script.generate(seed, 3_000, 1));
  }

  private void check(Script script) throws Exception {
    try (var cluster = ClusterFixture.builder().brokers(1).start();
        var client = cluster.connect()) {
      client.admin().createTopic(TopicSpec.of("orders", 2, 1)).join();
      try (var producer = client.producer(Serdes.string(), Serdes.string())) {
        for (int id = 0; id < script.records.size(); id++) {
          producer.send(ProducerRecord.of("orders", "k" + id % script.keys, String.valueOf(id)));
        }
      }
      List<Application> applications = new ArrayList<>();
      for (Source source : Source.values()) {
        for (Way way : Way.values()) {
          applications.add(new Application(client, script, source, way));
        }
      }
      applications.forEach(Application::start);
      applications.forEach(Application::verify);
    }
  }

  /** A mutable value. */
  private static final class Order {
    final int id;
    int fees;

    Order(int id) {
      this.id = id;
    }
  }

  private final class Application {
    private final MillraceClient client;
    private final Script script;
    private final Source source;
    private final Way way;
    private final String name;
    private final Serde<String> keys = Serdes.string();
    private final Serde<Order> orders = Serdes.of(order -> null, this::deserialize);
    private final Set<Integer> misbehaved = ConcurrentHashMap.newKeySet();
    private final List<Order> saved = Collections.synchronizedList(new ArrayList<>());
    private Long outageStartNanos;
    private final List<Supplier<ConsumerStats>> stats = new CopyOnWriteArrayList<>();
    private final Object restartLock = new Object();
    private Consumer<Duration> closer;

    Application(MillraceClient client, Script script, Source source, Way way) {
      this.client = client;
      this.script = script;
      this.source = source;
      this.way = way;
      this.name = source + "-" + way;
    }

    void start() {
      synchronized (restartLock) {
        if (source == Source.GROUP) {
          GroupMember member = joinGroup();
          stats.add(member::stats);
          closer = member::close;
        } else {
          QueueMember member = joinQueue();
          stats.add(member::stats);
          closer = member::close;
        }
      }
    }

    private Consumer<Duration> closer() {
      synchronized (restartLock) {
        return closer;
      }
    }

    /** Replaces a consumer, unless that has happened already. */
    private CompletableFuture<?> restart(Consumer<Duration> closing, Duration timeout) {
      return CompletableFuture.runAsync(
          () -> {
            closing.accept(timeout);
            synchronized (restartLock) {
              if (closer == closing) {
                start();
              }
            }
          },
          threads);
    }

    private GroupMember joinGroup() {
      var config = ConsumerConfig.builder(name, "orders").workers(script.workers);
      config.handlerTimeout(scaled(TIMEOUT));
      if (script.speedup > 1) {
        config.failurePolicy(
            FailurePolicy.builder()
                .backoff(scaled(Duration.ofMillis(100)), scaled(Duration.ofSeconds(5)))
                .build());
      }
      RecordHandler<String, Order> handler = record -> handle(List.of(record.value()));
      return switch (way) {
        case HANDLER -> client.subscribe(config.build(), keys, orders, handler);
        case EXECUTOR -> client.subscribe(config.executor(threads).build(), keys, orders, handler);
        case ASYNC ->
            client.subscribeAsync(
                config.build(), keys, orders, record -> handleLater(record.value()));
        case BATCH ->
            client.subscribeBatch(
                config.build(),
                keys,
                orders,
                batch -> handle(batch.stream().map(ConsumerRecord::value).toList()));
        case POLL -> {
          // The serde is the only code of a polling member whose failures the client sees.
          Serde<Order> failing = Serdes.of(order -> null, bytes -> process(deserialize(bytes)));
          var consumer = client.consumer(config.build(), keys, failing);
          repeat(() -> consumer.poll(POLL).forEach(record -> saved.add(record.value())));
          yield consumer;
        }
      };
    }

    private QueueMember joinQueue() {
      var spec = QueueSpec.builder(name, "orders").ordered(source == Source.ORDERED_QUEUE);
      if (script.speedup > 1) {
        spec.lease(scaled(LEASE)).backoff(scaled(Duration.ofSeconds(1)), Duration.ofMinutes(1));
      }
      client.admin().declareQueue(spec.build()).join();
      var config = QueueConsumerConfig.builder(name).workers(script.workers);
      config.handlerTimeout(scaled(TIMEOUT));
      QueueHandler<String, Order> handler = job -> handle(List.of(job.value()));
      return switch (way) {
        case HANDLER -> client.subscribeQueue(config.build(), keys, orders, handler);
        case EXECUTOR ->
            client.subscribeQueue(config.executor(threads).build(), keys, orders, handler);
        case ASYNC ->
            client.subscribeQueueAsync(
                config.build(), keys, orders, job -> handleLater(job.value()));
        case BATCH ->
            client.subscribeQueueBatch(
                config.build(),
                keys,
                orders,
                batch -> handle(batch.stream().map(QueueRecord::value).toList()));
        case POLL -> {
          var consumer = client.queueConsumer(config.build(), keys, orders);
          repeat(() -> consumer.poll(POLL).forEach(this::handleAndSettle));
          yield consumer;
        }
      };
    }

    /** The loop ends with the exception that a closed consumer throws. */
    private void repeat(Runnable poll) {
      threads.submit(
          () -> {
            while (!threads.isShutdown()) {
              poll.run();
            }
          });
    }

    private void handleAndSettle(QueueRecord<String, Order> job) {
      try {
        if (!misbehavesNow(job.value().id, Behaviour.FORGET_ACK_ONCE)) {
          handle(List.of(job.value()));
          job.ack();
        }
      } catch (RuntimeException | StackOverflowError e) {
        job.retry();
      }
    }

    private Order deserialize(byte[] bytes) {
      int id = Integer.parseInt(new String(bytes, UTF_8));
      Arrays.fill(bytes, (byte) '?');
      if (script.records.get(id) == Behaviour.SERDE_REJECTS) {
        throw new DeserializationException("malformed", null);
      }
      if (misbehavesNow(id, Behaviour.SERDE_THROWS_ONCE) || (script.outageInSerde && isDown())) {
        misbehaved.add(id); // An outage may leave a record only one attempt.
        throw outage("the schema registry is down");
      }
      return new Order(id);
    }

    private CompletableFuture<?> handleLater(Order order) {
      return CompletableFuture.runAsync(() -> handle(List.of(order)), threads);
    }

    /** Saves all of the orders or none. */
    private void handle(List<Order> batch) {
      if (way != Way.POLL && batch.stream().anyMatch(this::isInterrupted)) {
        return;
      }
      batch.forEach(this::process);
      saved.addAll(batch);
    }

    private boolean isInterrupted(Order order) {
      if (misbehavesNow(order.id, Behaviour.SWALLOW_CLOSE_ONCE)) {
        restart(closer(), Duration.ZERO);
      } else if (!misbehavesNow(order.id, Behaviour.SWALLOW_TIMEOUT_ONCE)) {
        return false;
      }
      try {
        return new CountDownLatch(1).await(1, TimeUnit.HOURS);
      } catch (InterruptedException e) {
        return true;
      }
    }

    private RuntimeException outage(String message) {
      return script.outageIsReported
          ? new UnavailableException(message)
          : new IllegalStateException(message);
    }

    private Order process(Order order) {
      order.fees++;
      if (misbehavesNow(order.id, Behaviour.CLOSE_ITSELF_ONCE)) {
        Consumer<Duration> closing = closer();
        // These two run in a stage's thread and in a serde, where a close would wait for itself.
        if (way != Way.ASYNC && !(way == Way.POLL && source == Source.GROUP)) {
          closing.accept(Duration.ofHours(1));
        }
        restart(closing, Duration.ofHours(1));
      }
      if (misbehavesNow(order.id, Behaviour.HANG_ONCE)) {
        new CompletableFuture<>()
            .orTimeout(scaled(LEASE.plusSeconds(5)).toMillis(), TimeUnit.MILLISECONDS)
            .join();
      }
      if (misbehavesNow(order.id, Behaviour.THROW_ONCE) || (!script.outageInSerde && isDown())) {
        throw outage("the database is down");
      }
      return switch (script.records.get(order.id)) {
        case THROW -> throw new IllegalArgumentException("bad");
        case OVERFLOW_STACK -> throw new StackOverflowError();
        case REJECT -> throw new PermanentFailureException("bad");
        default -> order;
      };
    }

    private boolean misbehavesNow(int id, Behaviour once) {
      return script.records.get(id) == once && misbehaved.add(id);
    }

    private synchronized boolean isDown() {
      if (outageStartNanos == null && saved.size() >= script.outageAt) {
        outageStartNanos = System.nanoTime();
      }
      return outageStartNanos != null
          && System.nanoTime() - outageStartNanos < scaled(OUTAGE).toNanos();
    }

    private Duration scaled(Duration time) {
      return time.dividedBy(script.speedup);
    }

    void verify() {
      await(name)
          .atMost(Duration.ofMinutes(5))
          .until(() -> savedIds().containsAll(script.ids(false)));

      assertThat(savedIds().stream().sorted().toList()).as(name).isEqualTo(script.ids(false));
      assertThat(deadLetters()).as(name).containsExactlyInAnyOrderElementsOf(script.ids(true));
      assertThat(List.copyOf(saved)).as(name).allMatch(order -> order.fees == 1);
      if (source != Source.QUEUE) {
        savedIds().stream()
            .collect(Collectors.groupingBy(id -> id % script.keys))
            .forEach((key, ids) -> assertThat(ids).as(name).isSorted());
      }
      int limit = defaultPrefetch();
      assertThat(stats).as(name).allMatch(each -> each.get().maxUnacknowledged() <= limit);
    }

    private int defaultPrefetch() {
      return Math.max(
          source == Source.GROUP ? 1_000 : 4_096, way == Way.BATCH ? 1_000 * script.workers : 0);
    }

    private List<Integer> savedIds() {
      return List.copyOf(saved).stream().map(order -> order.id).distinct().toList();
    }

    /** A close may repeat a dead letter, like any other outcome. */
    private Set<Integer> deadLetters() {
      Set<Integer> ids = new HashSet<>();
      String topic = ConsumerConfig.deadLetterTopic("orders", name);
      await(name)
          .atMost(Duration.ofMinutes(5))
          .until(() -> stats.stream().anyMatch(each -> each.get().deadLetters() > 0));
      try (var reader = client.reader(keys, keys)) {
        reader.assignAll(topic);
        await(name)
            .atMost(Duration.ofMinutes(5))
            .until(
                () -> {
                  reader.poll(POLL).forEach(letter -> ids.add(Integer.valueOf(letter.value())));
                  return ids.containsAll(script.ids(true));
                });
      }
      return ids;
    }
  }
}
