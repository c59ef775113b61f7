package io.millrace.broker.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.ControlLoop;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.broker.datadir.LocalBroker;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class ReconcilerLoopTest {

  private static final UUID ORDERS = new UUID(7, 1);

  private final FakeReplicas replicas = new FakeReplicas();

  private Reconciler reconciler(MetadataService metadata) {
    return new Reconciler(
        new LocalBroker(FakeCluster.CLUSTER_ID, 2, FakeCluster.incarnation(2)),
        metadata,
        state -> true,
        replicas,
        () -> TimeUnit.NANOSECONDS.toMillis(System.nanoTime()));
  }

  @Test
  void metadataChangeTriggersAPass() {
    MetadataRaftGroup group = new MetadataRaftGroup();
    FakeMetadata metadata = new FakeMetadata();
    for (int id = 1; id <= 3; id++) {
      metadata.commit(Commands.register(id));
    }
    metadata.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    Reconciler reconciler = reconciler(metadata);
    ControlLoop.Task onlyWhenWoken =
        () -> {
          reconciler.runPass();
          return Long.MAX_VALUE;
        };
    try (ControlLoop thread =
        new ControlLoop(TestExecutors.of(2), "reconciler-test", onlyWhenWoken)) {
      group.addListener(thread::wake);
      thread.start();
      // The second pass starts the replica.
      await()
          .until(
              () -> {
                group.leaderChanged(1, 1);
                return replicas.starts == 1;
              });
    }
    await().until(() -> threads("reconciler-test") == 0);
  }

  @Test
  void stopCancelsAPendingReport() throws InterruptedException {
    CountDownLatch reported = new CountDownLatch(1);
    FakeMetadata committed = new FakeMetadata();
    for (int id = 1; id <= 3; id++) {
      committed.commit(Commands.register(id));
    }
    committed.commit(Commands.create("orders", ORDERS, List.of(1, 2, 3)));
    MetadataService silent =
        new FakeMetadata() {
          @Override
          public MetadataState state() {
            return committed.state();
          }

          @Override
          public CompletableFuture<MetadataResult> submit(
              MetadataCommand command, long timeoutMillis) {
            reported.countDown();
            return new CompletableFuture<>();
          }
        };
    Reconciler reconciler = reconciler(silent);
    ControlLoop thread =
        new ControlLoop(TestExecutors.of(2), "reconciler-silent", reconciler::runPass);
    thread.start();
    reported.await();
    reconciler.stop();
    thread.close();
    await().until(() -> threads("reconciler-silent") == 0);
  }

  private static long threads(String name) {
    return Thread.getAllStackTraces().keySet().stream()
        .filter(thread -> thread.getName().startsWith(name))
        .count();
  }

  @Test
  void theRealSchedulerRunsTasksInTimeAndNoneAfterClose() throws InterruptedException {
    CountDownLatch ran = new CountDownLatch(1);
    CountDownLatch never = new CountDownLatch(1);
    ThreadScheduler scheduler = new ThreadScheduler(TestExecutors.of(1), "scheduler-test");
    long begin = scheduler.nowMillis();
    scheduler.schedule(
        1,
        () -> {
          throw new IllegalStateException("a task that fails must not stop the others");
        });
    scheduler.schedule(20, ran::countDown);
    // On the scheduler's own thread, the task cannot start before it is cancelled.
    scheduler.schedule(0, () -> scheduler.schedule(5, never::countDown).cancel());
    ran.await();
    assertThat(scheduler.nowMillis() - begin).isGreaterThanOrEqualTo(19);
    scheduler.schedule(3_600_000, never::countDown);
    scheduler.close();
    scheduler.schedule(0, never::countDown).cancel();
    assertThat(never.getCount()).isEqualTo(1);
    await().until(() -> threads("scheduler-test") == 0);
  }
}
