package io.millrace.cluster.groups;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.consumer.AsyncRecordHandler;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.FailureHeaderNames;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Tests handlers that return a stage or run on an executor, in groups and in queues. */
class AsyncHandlersIT extends ConsumerTestBase {

  enum Kind {
    GROUP,
    QUEUE
  }

  /** A subscription of either kind. */
  private record Member(Consumer<Duration> close, Callable<Boolean> isTerminated) {}

  /** A call whose stage the test completes. */
  private record Call(ConsumerRecord<byte[], byte[]> record, CompletableFuture<Void> stage) {}

  private final BlockingQueue<Call> calls = new LinkedBlockingQueue<>();
  private final ExecutorService threads = newThreadPerTask();

  /** Uses virtual threads if this JVM has them. */
  private static ExecutorService newThreadPerTask() {
    try {
      return (ExecutorService)
          Executors.class.getMethod("newVirtualThreadPerTaskExecutor").invoke(null);
    } catch (ReflectiveOperationException e) {
      return Executors.newCachedThreadPool();
    }
  }

  @AfterEach
  void stopThreads() {
    threads.shutdownNow();
  }

  @ParameterizedTest
  @EnumSource
  void stagesKeepKeyOrderAndTheWorkerLimitAcrossRetries(Kind kind) throws Exception {
    create(kind);
    produce(0, 60, 6);
    var open = new ConcurrentHashMap<Long, Long>();
    var violations = Collections.synchronizedList(new ArrayList<String>());
    subscribeAsync(
        kind,
        4,
        record -> {
          if (open.put(record.offset() % 6, record.offset()) != null || open.size() > 4) {
            violations.add(record.offset() + " started beside " + open);
          }
          return hold(record);
        });
    await().until(() -> calls.size() >= 4);
    assertThat(Thread.getAllStackTraces().keySet())
        .filteredOn(thread -> thread.getName().startsWith("millrace-" + group + "-worker"))
        .hasSize(1);

    List<Long> failed = new ArrayList<>();
    List<Long> done = new ArrayList<>();
    while (done.size() < 60) {
      Call call = calls.take();
      long offset = call.record().offset();
      open.remove(offset % 6);
      if (offset % 13 == 0 && !failed.contains(offset)) {
        failed.add(offset);
        call.stage().completeExceptionally(new IOException("try again"));
      } else {
        done.add(offset);
        call.stage().complete(null);
      }
    }

    assertThat(violations).isEmpty();
    assertThat(done).doesNotHaveDuplicates();
    IntStream.range(0, 6)
        .forEach(key -> assertThat(done.stream().filter(o -> o % 6 == key).toList()).isSorted());
    await().until(() -> finished(kind) == 60);
  }

  @ParameterizedTest
  @EnumSource
  void failedStageIsDeadLetteredWithItsCause(Kind kind) throws Exception {
    create(kind);
    produce(0, 1, 1);
    subscribeAsync(kind, 1, record -> hold(record).thenRun(() -> {}));
    calls.take().stage().completeExceptionally(new PermanentFailureException("no such account"));

    String deadLetters = ConsumerConfig.deadLetterTopic(topic, group);
    var letters = await().ignoreExceptions().until(() -> readAll(deadLetters), l -> !l.isEmpty());
    assertThat(letters.get(0).header(FailureHeaderNames.REASON))
        .contains("no such account")
        .doesNotContain("CompletionException");
    assertThat(calls).isEmpty();
  }

  @ParameterizedTest
  @EnumSource
  void errorInAStageStopsTheSubscription(Kind kind) throws Exception {
    create(kind);
    produce(0, 1, 1);
    Member member = subscribeAsync(kind, 1, this::hold);
    var error = new AssertionError("broken");
    calls.take().stage().completeExceptionally(error);

    assertThatThrownBy(member.isTerminated()::call).hasCause(error);
    assertThat(finished(kind)).isZero();
  }

  @ParameterizedTest
  @EnumSource
  void closeWaitsForAStageAndAcknowledgesIt(Kind kind) throws Exception {
    create(kind);
    produce(0, 2, 1);
    Member member = subscribeAsync(kind, 2, this::hold);
    Call call = calls.take();
    Thread closer = new Thread(() -> member.close().accept(LONG));
    closer.start();
    await().until(() -> closer.getState() == Thread.State.TIMED_WAITING);
    assertThat(finished(kind)).isZero();

    assertThat(call.stage().complete(null)).isTrue();
    closer.join();
    assertThat(finished(kind)).isEqualTo(1);
    assertThat(calls).isEmpty();
  }

  @ParameterizedTest
  @EnumSource
  void closeCancelsAStageAtItsTimeoutAndTheRecordReturns(Kind kind) throws Exception {
    create(kind);
    produce(0, 1, 1);
    Member member = subscribeAsync(kind, 1, this::hold);
    Call call = calls.take();
    member.close().accept(Duration.ZERO);
    await().until(call.stage()::isCancelled);

    subscribeAsync(kind, 1, this::hold);
    assertThat(calls.take().record().offset()).isZero();
  }

  @ParameterizedTest
  @EnumSource
  void executorRunsAllWorkersAtOnce(Kind kind) throws Exception {
    create(kind);
    produce(0, 200, 200);
    var started = new CountDownLatch(200);
    subscribe(
        kind,
        200,
        threads,
        record -> {
          seen.add(Thread.currentThread().getName());
          started.countDown();
          started.await();
        });

    await().until(() -> finished(kind) == 200);
    assertThat(seen).hasSize(200).noneMatch(name -> name.startsWith("millrace-"));
  }

  @ParameterizedTest
  @EnumSource
  void rejectionsUseUpNoAttempts(Kind kind) throws Exception {
    create(kind);
    produce(0, 1, 1);
    var submitted = new AtomicInteger();
    Executor full =
        task -> {
          if (submitted.incrementAndGet() <= 12) {
            throw new RejectedExecutionException("full");
          }
          threads.execute(task);
        };
    subscribe(kind, 1, full, this::see);

    await().until(() -> finished(kind) == 1);
    assertThat(seen).containsExactly("v0");
  }

  @ParameterizedTest
  @EnumSource
  void executorThatWasShutDownFailsTheSubscriptionAndItsRecordsMoveOn(Kind kind) throws Exception {
    create(kind);
    produce(0, 4, 4);
    ExecutorService shutDown = Executors.newSingleThreadExecutor();
    shutDown.shutdown();
    Member member = subscribe(kind, 4, shutDown, this::see);
    assertThatThrownBy(member.isTerminated()::call).hasMessageContaining("has been shut down");

    subscribe(kind, 1, threads, this::see);
    await().until(() -> finished(kind) == 4);
    assertThat(seen).containsExactlyInAnyOrder("v0", "v1", "v2", "v3");
  }

  @ParameterizedTest
  @EnumSource
  void noRecordStartsAfterACloseOnADirectExecutor(Kind kind) throws Exception {
    create(kind);
    produce(0, 8, 8);
    var self = new CompletableFuture<Member>();
    self.complete(
        subscribe(
            kind,
            8,
            Runnable::run,
            record -> {
              see(record);
              self.get().close().accept(LONG);
            }));

    await().until(self.get().isTerminated());
    assertThat(seen).hasSize(1);
  }

  @Test
  void jobThatWaitedInTheExecutorIsSkippedOnceItsLeaseHasEnded() throws Exception {
    createTopic(1);
    Duration brief = Duration.ofSeconds(1);
    var spec = QueueSpec.builder(group, topic).ordered(true).lease(brief).backoff(brief, brief);
    client.admin().queues().create(spec.build()).get();
    produce(0, 2, 1);
    var tasks = new LinkedBlockingQueue<Runnable>();
    var stalled = QueueConsumerConfig.builder(group).prefetch(1).handlerTimeout(brief);
    client.subscribeQueue(stalled.executor(tasks::add).build(), job -> seen.add("late"));
    Runnable stale = tasks.take();
    subscribe(Kind.QUEUE, 1, threads, this::see);
    await().until(() -> finished(Kind.QUEUE) == 2);

    stale.run();
    assertThat(seen).doesNotContain("late");
  }

  @ParameterizedTest
  @EnumSource
  void closeInterruptsARunningTaskAndSkipsAWaitingOne(Kind kind) throws Exception {
    create(kind);
    produce(0, 2, 2);
    var tasks = new LinkedBlockingQueue<Runnable>();
    Member member =
        subscribe(
            kind,
            2,
            tasks::add,
            record -> {
              seen.add("started");
              try {
                new CountDownLatch(1).await();
              } finally {
                Thread.currentThread().interrupt();
                seen.add("ended");
              }
            });
    Runnable running = tasks.take();
    Runnable waiting = tasks.take();
    var leftInterrupted =
        threads.submit(
            () -> {
              running.run();
              return Thread.interrupted();
            });
    await().until(() -> !seen.isEmpty());

    member.close().accept(Duration.ZERO);
    assertThat(seen).containsExactly("started", "ended");
    assertThat(leftInterrupted.get()).isFalse();
    waiting.run();
    assertThat(seen).hasSize(2);
    assertThat(finished(kind)).isZero();
  }

  @ParameterizedTest
  @EnumSource
  void handlerOnAnExecutorMayCloseItsSubscription(Kind kind) throws Exception {
    create(kind);
    produce(0, 1, 1);
    var self = new CompletableFuture<Member>();
    self.complete(
        subscribe(kind, 1, threads, record -> self.get().close().accept(Duration.ofHours(1))));

    await().until(self.get().isTerminated());
    assertThat(finished(kind)).isEqualTo(1);
  }

  @Test
  void pendingStagesHoldTheirCredit() throws Exception {
    create(Kind.GROUP);
    produce(0, 20, 20);
    Subscription subscription = subscribeAsync(config().workers(10).prefetch(3), this::hold);
    for (int done = 0; done < 20; done++) {
      int expected = Math.min(3, 20 - done);
      await().until(() -> calls.size() >= expected);
      assertThat(calls).hasSize(expected);
      calls.take().stage().complete(null);
    }
    assertThat(subscription.stats().maxUnacknowledged()).isEqualTo(3);
  }

  @Test
  void rebalanceWaitsForTheStagesOfAPartition() throws Exception {
    createTopic(2);
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      IntStream.range(0, 2).forEach(p -> producer.send(ProducerRecord.of(topic, p, "k" + p, "v")));
    }
    Subscription first = subscribeAsync(config().workers(2), this::hold);
    List<Call> held = List.of(calls.take(), calls.take());
    Subscription second = subscribeAsync(config(), this::hold);
    await().until(() -> first.assignment().size() == 1);
    assertThat(second.assignment()).isEmpty();

    held.forEach(call -> call.stage().complete(null));
    await().until(() -> second.assignment().size() == 1 && committed(2) == 2);
    assertThat(calls).isEmpty();
  }

  @Test
  void handlerTimeoutCancelsTheStageAndTheMemberRejoins() throws Exception {
    create(Kind.GROUP);
    produce(0, 1, 1);
    subscribeAsync(config().handlerTimeout(Duration.ofMillis(200)), this::hold);
    Call stuck = calls.take();

    assertThat(calls.take().record().offset()).isZero();
    assertThat(stuck.stage()).isCancelled();
  }

  @Test
  void taskThatWaitedInTheExecutorIsSkippedOnceItsClaimHasEnded() throws Exception {
    create(Kind.GROUP);
    produce(0, 2, 1);
    var tasks = new LinkedBlockingQueue<Runnable>();
    Subscription subscription = client.subscribe(config().executor(tasks::add).build(), this::see);
    Runnable stale = tasks.take();
    subscription.seek(partitions(1).get(0), 1);

    stale.run();
    tasks.take().run();
    assertThat(seen).containsExactly("v1");
  }

  private CompletionStage<Void> hold(ConsumerRecord<byte[], byte[]> record) {
    var call = new Call(record, new CompletableFuture<>());
    calls.add(call);
    return call.stage();
  }

  /** Leases outlast a test, so a record that returns was settled or released. */
  private void create(Kind kind) throws Exception {
    createTopic(1);
    if (kind == Kind.QUEUE) {
      Duration backoff = Duration.ofMillis(1);
      var spec = QueueSpec.builder(group, topic).ordered(true).lease(Duration.ofHours(1));
      client.admin().queues().create(spec.backoff(backoff, backoff).build()).get();
    }
  }

  private Subscription subscribeAsync(
      ConsumerConfig.Builder config, AsyncRecordHandler<byte[], byte[]> handler) {
    var policy = FailurePolicy.builder().backoff(Duration.ofMillis(1), Duration.ofMillis(10));
    return client.subscribeAsync(
        config.failurePolicy(policy.build()).build(), Serdes.bytes(), Serdes.bytes(), handler);
  }

  private Member subscribeAsync(
      Kind kind, int workers, AsyncRecordHandler<byte[], byte[]> handler) {
    return kind == Kind.GROUP
        ? member(subscribeAsync(config().workers(workers), handler))
        : member(
            client.subscribeQueueAsync(
                QueueConsumerConfig.builder(group).workers(workers).build(),
                Serdes.bytes(),
                Serdes.bytes(),
                job -> handler.handle(job.record())));
  }

  private Member subscribe(
      Kind kind, int workers, Executor executor, RecordHandler<byte[], byte[]> handler) {
    return kind == Kind.GROUP
        ? member(client.subscribe(config().workers(workers).executor(executor).build(), handler))
        : member(
            client.subscribeQueue(
                QueueConsumerConfig.builder(group).workers(workers).executor(executor).build(),
                job -> handler.handle(job.record())));
  }

  private static Member member(Subscription subscription) {
    return new Member(subscription::close, () -> subscription.awaitTermination(LONG));
  }

  private static Member member(QueueSubscription subscription) {
    return new Member(subscription::close, () -> subscription.awaitTermination(LONG));
  }

  /** Returns how many records the brokers know to be finished. */
  private long finished(Kind kind) {
    if (kind == Kind.GROUP) {
      return committed(1);
    }
    QueueAdmin.Counts counts = client.admin().queues().describe(group).join().counts();
    return counts.acked() + counts.deadLettered();
  }

  private long committed(int partitions) {
    Map<?, CommittedOffset> offsets =
        client.admin().committedOffsets(group, partitions(partitions)).join();
    return offsets.values().stream().mapToLong(CommittedOffset::offset).sum();
  }
}
