package io.millrace.client.producer;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.Records;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.fake.Fault;
import io.millrace.client.internal.produce.Murmur2;
import io.millrace.client.internal.util.ManualClock;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;
import net.jqwik.api.lifecycle.AfterContainer;
import net.jqwik.api.lifecycle.BeforeContainer;

/**
 * Under random faults, acknowledged records are stored at their reported offset, NOT_DONE records
 * are absent, and no record is duplicated or reordered.
 */
class ProducerProperties {

  private static final int PARTITIONS = 2;
  private static final int MAX_DELAY_MILLIS = 120;
  private static final Duration STEP = Duration.ofMillis(10);
  private static final AtomicInteger TOPICS = new AtomicInteger();
  private static final String FILLER = "x".repeat(120);

  private static FakeCluster cluster;

  @BeforeContainer
  static void start() {
    cluster = new FakeCluster(3);
  }

  @AfterContainer
  static void stop() {
    cluster.close();
  }

  /** The fault for one produce request. MOVE also changes the leader. */
  private enum FaultType {
    NONE,
    DROP_BEFORE,
    DROP_AFTER,
    NOT_LEADER,
    MOVE,
    NO_LEADER_FOR_A_WHILE,
    THROTTLED,
    LATE,
    LATE_RESPONSE,
    SILENT_AFTER,
    OUTCOME_UNKNOWN_STORED,
    OUTCOME_UNKNOWN_NOT_STORED,
    FORGET_CLOSED_LANES
  }

  @Provide
  Arbitrary<List<FaultType>> faults() {
    return Arbitraries.of(FaultType.class).list().ofMinSize(1).ofMaxSize(25);
  }

  @Property(tries = 40, shrinking = ShrinkingMode.BOUNDED)
  void everythingArrivesOnceAndInOrder(
      @ForAll("faults") List<FaultType> faults,
      @ForAll @IntRange(min = 1, max = 60) int records,
      @ForAll @IntRange(min = 1, max = 4) int recordsPerBatch) {
    Run run = new Run(faults, 3_600_000, recordsPerBatch);
    run.send(records);
    run.check();
    assertThat(run.failures).isEmpty();
  }

  /** The short delivery timeout makes some records fail as UNKNOWN or NOT_DONE. */
  @Property(tries = 40, shrinking = ShrinkingMode.BOUNDED)
  void reportedOutcomesMatchTheLog(
      @ForAll("faults") List<FaultType> faults,
      @ForAll @IntRange(min = 1, max = 60) int records,
      @ForAll @IntRange(min = 1, max = 4) int recordsPerBatch) {
    Run run = new Run(faults, 100, recordsPerBatch);
    run.send(records);
    run.check();
  }

  @Property(tries = 30, shrinking = ShrinkingMode.OFF)
  void growthKeepsKeyOrderWithoutDuplicates(
      @ForAll("faults") List<FaultType> faults,
      @ForAll @Size(min = 1, max = 3) Set<@IntRange(max = 12) Integer> growAtRequests,
      @ForAll @IntRange(min = 1, max = 4) int recordsPerBatch) {
    Run run = new Run(faults, 3_600_000, recordsPerBatch);
    run.growAtRequests = growAtRequests;
    run.send(80, run::mixedRecord);
    assertThat(run.failures).isEmpty();
    run.checkGrowth();
  }

  private static final class Run {
    private final String topic = "t" + TOPICS.incrementAndGet();
    private final List<FaultType> faults;
    private final int deliveryTimeoutMillis;
    private final int recordsPerBatch;
    private final AtomicInteger request = new AtomicInteger();
    private final List<CompletableFuture<RecordMetadata>> futures = new ArrayList<>();
    final Map<Integer, MillraceException> failures = new HashMap<>();
    Set<Integer> growAtRequests = Set.of();

    /** The end offsets at each growth, which adds one partition. */
    private final List<List<Long>> barriers = new ArrayList<>();

    Run(List<FaultType> faults, int deliveryTimeoutMillis, int recordsPerBatch) {
      this.faults = faults;
      this.deliveryTimeoutMillis = deliveryTimeoutMillis;
      this.recordsPerBatch = recordsPerBatch;
    }

    private Fault fault() {
      int n = request.getAndIncrement();
      if (growAtRequests.contains(n)) {
        synchronized (cluster) {
          cluster.addPartitions(topic, 1);
          barriers.add(cluster.endOffsets(topic));
        }
      }
      if (n >= faults.size()) {
        return Fault.NONE;
      }
      switch (faults.get(n)) {
        case MOVE -> {
          for (int p = 0; p < PARTITIONS; p++) {
            cluster.moveLeader(topic, p, 1 + (n + p) % 3);
          }
          return Fault.NONE;
        }
        case NO_LEADER_FOR_A_WHILE -> {
          cluster.moveLeader(topic, 0, 0);
          cluster.later(30, () -> cluster.moveLeader(topic, 0, 1 + n % 3));
          return Fault.NONE;
        }
        case FORGET_CLOSED_LANES -> {
          cluster.resetProducerState(topic);
          return Fault.NONE;
        }
        default -> {
          return simple(faults.get(n), n);
        }
      }
    }

    private Fault simple(FaultType type, int n) {
      return switch (type) {
        case DROP_BEFORE -> new Fault.Drop(false);
        case DROP_AFTER -> new Fault.Drop(true);
        case NOT_LEADER -> Fault.rejectEach(ErrorCode.NOT_LEADER);
        case THROTTLED -> new Fault.RejectEach(Errors.info(ErrorCode.THROTTLED, ""), n % 20);
        case LATE -> new Fault.Delay(20 + n * 7 % (MAX_DELAY_MILLIS - 20), true);
        case LATE_RESPONSE -> new Fault.Delay(20 + n * 7 % (MAX_DELAY_MILLIS - 20), false);
        case SILENT_AFTER -> new Fault.Silence(true);
        case OUTCOME_UNKNOWN_STORED ->
            new Fault.ApplyThenFail(Errors.info(ErrorCode.OUTCOME_UNKNOWN, ""));
        case OUTCOME_UNKNOWN_NOT_STORED -> Fault.rejectEach(ErrorCode.OUTCOME_UNKNOWN);
        default -> Fault.NONE;
      };
    }

    /** Of every eight records, one has no key and one has an explicit partition. */
    ProducerRecord<byte[], byte[]> mixedRecord(int i) {
      byte[] key = i % 8 == 0 ? null : new byte[] {(byte) (i % 8)};
      List<Header> headers = List.of(new Header("h" + i, null));
      return new ProducerRecord<>(
          topic, i % 8 == 1 ? 1 : null, key, new byte[120], headers, (long) i);
    }

    void checkGrowth() {
      assertThat(cluster.endOffsets(topic).stream().mapToLong(end -> end).sum())
          .isEqualTo(futures.size());
      Map<Byte, List<RecordMetadata>> byKey = new HashMap<>();
      for (int i = 0; i < futures.size(); i++) {
        var sent = mixedRecord(i);
        RecordMetadata ack = futures.get(i).join();
        RecordView stored = cluster.records(topic, ack.partition()).get((int) ack.offset());
        assertThat(stored.timestamp()).isEqualTo(i);
        assertThat(stored.key()).isEqualTo(sent.key());
        assertThat(stored.headers()).isEqualTo(sent.headers());
        if (sent.key() != null) {
          int hashed = Murmur2.partition(sent.key(), partitionCountAt(ack));
          assertThat(ack.partition()).isEqualTo(sent.partition() == null ? hashed : 1);
          byKey.computeIfAbsent(sent.key()[0], key -> new ArrayList<>()).add(ack);
        }
      }
      var order =
          Comparator.comparingInt(this::partitionCountAt).thenComparingLong(RecordMetadata::offset);
      byKey.values().forEach(acks -> assertThat(acks).isSortedAccordingTo(order));
    }

    private int partitionCountAt(RecordMetadata ack) {
      int p = ack.partition();
      synchronized (cluster) {
        return PARTITIONS
            + (int)
                barriers.stream().filter(b -> p >= b.size() || b.get(p) <= ack.offset()).count();
      }
    }

    void send(int records) {
      send(records, i -> Records.to(topic, i % PARTITIONS, String.format("%04d", i) + FILLER));
    }

    void send(int records, IntFunction<ProducerRecord<byte[], byte[]>> record) {
      cluster.createTopic(topic, PARTITIONS);
      cluster.script((broker, kind, r) -> kind == ApiKind.PRODUCE ? fault() : Fault.NONE);
      ClientConfig config =
          ClientConfig.builder(cluster.bootstrap()).reconnectBackoff(Duration.ofMillis(2)).build();
      try (MillraceClient client = MillraceClient.connect(config);
          Producer<byte[], byte[]> producer =
              client.producer(
                  ProducerConfig.builder()
                      .linger(Duration.ZERO)
                      .batchBytes(256 + (recordsPerBatch - 1) * 140)
                      .retryBackoff(Duration.ofMillis(2))
                      .retryBackoffMax(Duration.ofMillis(20))
                      .requestTimeout(Duration.ofMillis(40))
                      .deliveryTimeout(Duration.ofMillis(deliveryTimeoutMillis))
                      .build())) {
        for (int i = 0; i < records; i++) {
          futures.add(producer.send(record.apply(i)));
          if (i % 7 == 6) {
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(3));
          }
        }
        ManualClock clock = new ManualClock(cluster, client);
        clock.advanceUntil(STEP, () -> futures.stream().allMatch(CompletableFuture::isDone));
        for (int i = 0; i < records; i++) {
          if (futures.get(i).isCompletedExceptionally()) {
            failures.put(i, Records.failure(futures.get(i)));
          }
        }
        // Let the delayed requests arrive.
        CompletableFuture<Void> settled = new CompletableFuture<>();
        cluster.later(MAX_DELAY_MILLIS + 20, () -> settled.complete(null));
        clock.advanceUntil(Duration.ofMillis(MAX_DELAY_MILLIS), settled::isDone);
      }
    }

    void check() {
      for (int p = 0; p < PARTITIONS; p++) {
        List<RecordView> stored = cluster.records(topic, p);
        List<Integer> numbers = new ArrayList<>();
        for (int offset = 0; offset < stored.size(); offset++) {
          assertThat(stored.get(offset).offset()).as("dense offsets").isEqualTo(offset);
          numbers.add(Integer.parseInt(new String(stored.get(offset).value(), 0, 4)));
        }
        assertThat(numbers).as("order of partition %d: %s", p, faults).isSorted();
        Set<Integer> once = new HashSet<>(numbers);
        assertThat(once).as("no duplicates").hasSize(numbers.size());
        for (int i = p; i < futures.size(); i += PARTITIONS) {
          MillraceException failure = failures.get(i);
          if (failure == null) {
            long offset = futures.get(i).join().offset();
            assertThat(numbers.get((int) offset)).as("ack of %d: %s", i, faults).isEqualTo(i);
          } else if (failure.outcome() == Outcome.NOT_DONE) {
            assertThat(once).as("%d was reported as not stored: %s", i, faults).doesNotContain(i);
          }
        }
      }
    }
  }
}
