package io.millrace.broker.partition;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.api.ClientActivity;
import io.millrace.broker.api.FetchHandler;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.broker.fetch.FetchCoordinator;
import io.millrace.broker.fetch.FetchedData;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Races fetches against commits, local writes and cancellation on real threads. */
class LongPollRaceTest {

  private static final int PARTITIONS = 2;
  private static final int READERS = 6;
  private static final int BATCHES = 3000;
  private static final int LONG_WAIT_MILLIS = 50_000;

  private final ThreadScheduler timer = new ThreadScheduler(TestExecutors.of(1), "fetch-timer");
  private final ExecutorService readers = Executors.newFixedThreadPool(2);
  private final ExecutorService threads = Executors.newCachedThreadPool();
  private final PartitionMetrics metrics = new PartitionMetrics(new SimpleMeterRegistry());
  private final ByteBudget budget = new ByteBudget(256 << 20);
  private final FetchCoordinator coordinator =
      new FetchCoordinator(timer, readers, budget, 10_000, metrics);
  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final List<PartitionFixture> partitions = new ArrayList<>();

  private void open() {
    for (int i = 0; i < PARTITIONS; i++) {
      PartitionFixture partition = new PartitionFixture(disk, Path.of("/data"), i);
      partition.raft.lead(1);
      partitions.add(partition);
    }
  }

  @AfterEach
  void close() throws InterruptedException {
    coordinator.close();
    threads.shutdown();
    readers.shutdown();
    assertThat(threads.awaitTermination(3, TimeUnit.MINUTES)).isTrue();
    assertThat(readers.awaitTermination(3, TimeUnit.MINUTES)).isTrue();
    partitions.forEach(PartitionFixture::close);
    timer.close();
    partitions.forEach(p -> assertThat(p.faults).isEmpty());
    assertThat(coordinator.waiting()).isZero();
    assertThat(budget.used()).isZero();
  }

  private Runnable fetch(long[] positions, Consumer<FetchedData> done) {
    FetchRequest.Builder request =
        FetchRequest.newBuilder()
            .setMinBytes(1)
            .setMaxWaitMillis(LONG_WAIT_MILLIS)
            .setPrefetchRecords(1_000_000);
    for (int i = 0; i < PARTITIONS; i++) {
      request.addPartitions(partitions.get(i).from(positions[i]));
    }
    return new FetchHandler(coordinator, (topic, partition) -> partitions.get(partition).partition)
        .fetch(request.build(), new ClientActivity(), (header, data) -> done.accept(data));
  }

  /** Fetches in a loop until it has seen every record. */
  private final class LoopingReader {
    private final long[] positions = new long[PARTITIONS];
    private final CompletableFuture<Void> finished = new CompletableFuture<>();
    private volatile int responses;

    void fetchNext() {
      fetch(positions, this::take);
    }

    private void take(FetchedData response) {
      try {
        assertThat(response.status()).isEqualTo(Status.OK);
        var slices = response.slices().iterator();
        for (int i = 0; i < PARTITIONS; i++) {
          assertThat(response.results().get(i).status()).isEqualTo(Status.OK);
          if (response.results().get(i).slice() != null) {
            var slice = slices.next();
            assertThat(FetchFixture.baseOffsets(slice)).startsWith(positions[i]);
            positions[i] = slice.nextOffset();
          }
        }
        responses++;
      } catch (Throwable e) {
        finished.completeExceptionally(e);
      } finally {
        response.release();
      }
      if (positions[0] == BATCHES && positions[1] == BATCHES) {
        finished.complete(null);
      } else if (!finished.isDone()) {
        fetchNext();
      }
    }
  }

  private void write(PartitionFixture partition, int seed) {
    SplittableRandom random = new SplittableRandom(seed);
    for (int i = 0; i < BATCHES; ) {
      int run = Math.min(BATCHES - i, 1 + random.nextInt(3));
      partition.raft.writeBeforeApply = random.nextInt(3) != 0;
      for (int n = 0; n < run; n++) {
        partition.produce(Batches.plain(1, 10));
      }
      partition.raft.commitAll();
      if (!partition.raft.writeBeforeApply) {
        LockSupport.parkNanos(random.nextInt(50_000));
        partition.raft.writeLog();
        if (random.nextBoolean()) {
          partition.partition.logWritten(partition.log.lastIndex());
        }
      }
      i += run;
      // Pause occasionally, so that all readers start waiting.
      LockSupport.parkNanos(random.nextInt(5) == 0 ? 400_000 : random.nextInt(30_000));
    }
    partition.raft.writeLog();
  }

  @Test
  void noWakeupIsLost() throws Exception {
    open();
    List<LoopingReader> loops = new ArrayList<>();
    for (int i = 0; i < READERS; i++) {
      LoopingReader loop = new LoopingReader();
      loops.add(loop);
      loop.fetchNext();
    }
    List<Future<?>> writers = new ArrayList<>();
    for (int i = 0; i < PARTITIONS; i++) {
      int number = i;
      writers.add(threads.submit(() -> write(partitions.get(number), number)));
    }
    for (Future<?> writer : writers) {
      writer.get();
    }
    for (LoopingReader loop : loops) {
      loop.finished.get();
    }
    assertThat(metrics.fetchesExpired.count()).isZero();
    assertThat(metrics.fetchesParked.count()).as("the race was run").isGreaterThan(100);
  }

  /** No later commit follows that could hide a lost wakeup. */
  @Test
  void aCommitDuringTheRegistrationIsNotMissed() throws Exception {
    open();
    PartitionFixture written = partitions.get(0);
    CyclicBarrier start = new CyclicBarrier(2);
    int rounds = 8000;
    SplittableRandom random = new SplittableRandom(7);
    CountDownLatch ended = new CountDownLatch(1);
    Future<?> writer = threads.submit(rounds(rounds, start, ended, round -> written.store(1)));
    for (int round = 0; round < rounds; round++) {
      CompletableFuture<FetchedData> response = new CompletableFuture<>();
      start.await();
      // Vary the delay, because registration is much faster than a commit.
      spin(random.nextInt(150_000));
      fetch(new long[] {round, 0}, response::complete);
      FetchedData got = response.get();
      assertThat(got.slices()).hasSize(1);
      got.release();
      assertThat(metrics.fetchesExpired.count()).isZero();
    }
    writer.get();
    assertThat(metrics.fetchesParked.count()).isPositive();
    assertThat(written.partition.waiterCount()).isZero();
    assertThat(partitions.get(1).partition.waiterCount()).isZero();
  }

  private static void spin(long nanos) {
    for (long end = System.nanoTime() + nanos; System.nanoTime() < end; ) {
      Thread.onSpinWait();
    }
  }

  @Test
  void fetchEndsExactlyOnce() throws Exception {
    open();
    int rounds = 1500;
    CyclicBarrier start = new CyclicBarrier(3);
    AtomicReference<Runnable> current = new AtomicReference<>();
    AtomicInteger responses = new AtomicInteger();
    CountDownLatch ended = new CountDownLatch(3);
    PartitionFixture written = partitions.get(0);
    threads.submit(rounds(rounds, start, ended, round -> written.store(1)));
    threads.submit(
        rounds(
            rounds,
            start,
            ended,
            round -> {
              Runnable cancel = current.get();
              if (cancel != null && round % 2 == 0) {
                cancel.run();
              }
            }));
    threads.submit(
        rounds(
            rounds,
            start,
            ended,
            round -> {
              AtomicInteger once = new AtomicInteger();
              current.set(
                  fetch(
                      new long[] {written.partition.highWatermark(), 0},
                      response -> {
                        response.release();
                        responses.incrementAndGet();
                        if (once.incrementAndGet() > 1) {
                          responses.addAndGet(1_000_000);
                        }
                      }));
            }));
    ended.await();
    written.store(1);
    await().untilAsserted(() -> assertThat(coordinator.waiting()).isZero());
    assertThat(responses.get()).isBetween(1, rounds);
    assertThat(responses.get() + metrics.fetchesCancelled.count()).isEqualTo(rounds);
    assertThat(written.partition.waiterCount()).isZero();
  }

  private interface Round {
    void run(int round);
  }

  private static Runnable rounds(int count, CyclicBarrier start, CountDownLatch ended, Round body) {
    return () -> {
      try {
        for (int round = 0; round < count; round++) {
          start.await();
          body.run(round);
        }
        ended.countDown();
      } catch (Exception e) {
        throw new IllegalStateException("round failed", e);
      }
    };
  }
}
