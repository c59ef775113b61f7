package io.millrace.cluster.queues;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.errors.PartialBatchException;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.UnavailableException;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueMember;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.groups.ConsumerTestBase;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** What becomes of jobs that hang, that keep failing, or whose dependency is unavailable. */
class QueueFailuresIT extends ConsumerTestBase {

  private static final Duration HOUR = Duration.ofHours(1);
  private static final Duration MOMENT = Duration.ofMillis(200);
  private static final Serde<String> TEXT = Serdes.string();

  /** Where the application calls its dependency. */
  enum Caller {
    HANDLER,
    BATCH_HANDLER,
    SERDE_OF_POLLER
  }

  // Jobs that ignore their timeout

  @Test
  @Tag("faults")
  void hungJobTakesOneWorkerIsReportedAndRunsAgainWhenItsCallEnds() throws Exception {
    create(1, 1, spec(100));
    var finish = new CompletableFuture<Void>();
    var runs = new AtomicInteger();
    var workers =
        client.subscribeQueue(
            queueConfig().workers(4).handlerTimeout(MOMENT).build(),
            job -> {
              if (job.record().offset() == 0) {
                runs.incrementAndGet();
                finish.join(); // Ignores interrupts.
              }
            });
    try {
      await().until(() -> workers.problem().isPresent() || runs.get() > 1);
      assertThat(runs).hasValue(1);
      assertThat(workers.problem().orElseThrow()).contains("offset 0", "a handler that hangs");
      produce(1, 10, 10);
      await().until(() -> counts().acked() == 10);
    } finally {
      finish.complete(null);
    }

    await().until(() -> counts().acked() == 11 && workers.problem().isEmpty());
  }

  @Test
  void jobThatIsGivenBackDoesNotRunAgainBeforeItsCallHasEnded() throws Exception {
    create(1, 1, spec(100));
    var finish = new CompletableFuture<Void>();
    var runs = new AtomicInteger();
    client.subscribeQueue(
        queueConfig().workers(4).build(),
        job -> {
          if (job.record().offset() == 0 && runs.incrementAndGet() == 1) {
            job.retry(Duration.ZERO).join();
            produce(1, 10, 10);
            finish.join();
          }
        });
    try {
      await().until(() -> counts().acked() >= 10);
      assertThat(runs).hasValue(1);
    } finally {
      finish.complete(null);
    }

    await().until(() -> counts().acked() == 11);
  }

  /** The batch is split, and its first half hangs. */
  @Test
  @Tag("faults")
  void onlyTheJobsOfAHungCallAreLeftToAnotherClient() throws Exception {
    create(1, 4, spec(100));
    var finish = new CompletableFuture<Void>();
    var split = new AtomicBoolean();
    var hungCalls = new AtomicInteger();
    var config = queueConfig().workers(4).batchSize(4).batchWait(Duration.ofMinutes(10));
    client.subscribeQueueBatch(
        config.handlerTimeout(Duration.ofSeconds(1)).build(),
        TEXT,
        TEXT,
        batch -> {
          if (!split.getAndSet(true)) {
            throw new PermanentFailureException("split this batch");
          }
          if (batch.stream().anyMatch(job -> job.record().offset() < 2)) {
            hungCalls.incrementAndGet();
            finish.join();
          }
        });
    try {
      await().until(() -> counts().acked() == 2 || hungCalls.get() > 1);
      assertThat(hungCalls).hasValue(1);

      newClient().subscribeQueue(queueConfig().workers(2).build(), job -> {});
      await().until(() -> counts().acked() == 4);
      assertThat(hungCalls).hasValue(1);
    } finally {
      finish.complete(null);
    }
  }

  // Attempts

  @Test
  void badJobRunsExactlyMaxAttemptsTimesBesideFlakyOnes() throws Exception {
    create(1, 200, spec(3));
    Set<Long> failedOnce = ConcurrentHashMap.newKeySet();
    var runs = new AtomicInteger();
    client.subscribeQueueBatch(
        queueConfig().build(),
        TEXT,
        TEXT,
        batch -> {
          Map<Object, Exception> failures = new HashMap<>();
          for (var job : batch) {
            if (job.record().offset() == 250) {
              runs.incrementAndGet();
              failures.put(job, new IllegalStateException("bad"));
            } else if (job.record().offset() % 20 == 1 && failedOnce.add(job.record().offset())) {
              failures.put(job, new IllegalStateException("flaky"));
            }
          }
          if (!failures.isEmpty()) {
            throw new PartialBatchException(failures);
          }
        });

    await().until(() -> counts().acked() == 200); // Retries have just succeeded.
    produce(200, 100, 100);

    await().until(() -> counts().deadLettered() + counts().acked() == 300 || runs.get() > 3);
    assertThat(runs).hasValue(3);
    assertThat(counts()).extracting("acked", "deadLettered").containsExactly(299L, 1L);
  }

  // Unavailable dependencies

  @Test
  void batchHandlerFinishesTheJobsThatDoNotNeedAnUnavailableDependency() throws Exception {
    create(3, 1_000, spec(1));
    var down = new AtomicBoolean(true);
    client.subscribeQueueBatch(
        queueConfig().build(),
        TEXT,
        TEXT,
        batch -> {
          if (down.get() && batch.stream().anyMatch(job -> job.value().endsWith("99"))) {
            throw new UnavailableException("the database of one tenant is down");
          }
        });

    await().until(() -> counts().acked() == 990 || counts().deadLettered() > 0);
    down.set(false);
    await().until(() -> counts().acked() == 1_000 || counts().deadLettered() > 0);
    assertThat(counts().deadLettered()).isZero();
  }

  @Test
  void jobsThatHaveFailedAloneStayOutOfTheBatchesOfOthers() throws Exception {
    create(1, 50, spec(1));
    List<List<String>> calls = new CopyOnWriteArrayList<>();
    client.subscribeQueueBatch(
        queueConfig().build(),
        TEXT,
        TEXT,
        batch -> {
          calls.add(batch.stream().map(QueueRecord::value).toList());
          throw new UnavailableException("the database is down");
        });

    await().until(() -> calls.size() >= 20);
    Set<String> failedAlone = new HashSet<>();
    for (List<String> call : calls) {
      assertThat(call.stream().map(failedAlone::contains).distinct()).as("%s", call).hasSize(1);
      if (call.size() == 1) {
        failedAlone.addAll(call);
      }
    }
  }

  /** There are enough jobs to open the circuit breaker, even in batches of two. */
  @ParameterizedTest
  @EnumSource
  void outageUsesNoAttemptAndEnds(Caller caller) throws Exception {
    create(3, 1_200, spec(1));
    var down = new AtomicBoolean(true);
    var calls = new AtomicInteger();
    QueueMember member =
        start(
            caller,
            queueConfig().workers(4).prefetch(100),
            () -> {
              calls.incrementAndGet();
              if (down.get()) {
                throw new UnavailableException("the database is down");
              }
            });

    runUntil(member, () -> calls.get() > 1_000 || counts().deadLettered() > 0);
    assertThat(member.stats().outages()).isEqualTo(1);
    assertThat(counts().deadLettered()).isZero();
    int callsBefore = calls.get();
    runUntil(member, () -> calls.get() > callsBefore); // The open breaker lets calls through.
    down.set(false);

    runUntil(member, () -> counts().acked() + counts().deadLettered() == 1_200);
    assertThat(counts().deadLettered()).isZero();
  }

  /** The delays are 0.1, 0.2, 0.4 and 0.8 s, less a jitter of up to 20%. */
  @Test
  void backoffOfAnUnavailableJobGrowsAndIgnoresThatOfTheQueue() throws Exception {
    create(1, 1, spec(1).backoff(HOUR, HOUR));
    List<Long> callNanos = new CopyOnWriteArrayList<>();
    client.subscribeQueue(
        queueConfig().build(),
        job -> {
          callNanos.add(System.nanoTime());
          if (callNanos.size() < 5) {
            throw new UnavailableException("the database is down");
          }
        });

    await().until(() -> counts().acked() + counts().deadLettered() == 1);
    assertThat(callNanos).hasSize(5);
    assertThat(Duration.ofNanos(callNanos.get(4) - callNanos.get(0)))
        .isGreaterThan(Duration.ofSeconds(1));
  }

  @ParameterizedTest
  @EnumSource
  void retryAfterPausesTheConsumerWhichResumesByItself(Caller caller) throws Exception {
    create(1, 4, spec(1));
    Duration retryAfter = Duration.ofMillis(700);
    List<Long> callNanos = new CopyOnWriteArrayList<>();
    QueueMember member =
        start(
            caller,
            queueConfig(),
            () -> {
              callNanos.add(System.nanoTime());
              if (callNanos.size() == 1) {
                throw new UnavailableException("too many requests", retryAfter);
              }
            });

    runUntil(member, () -> counts().acked() + counts().deadLettered() == 4);
    assertThat(counts().deadLettered()).isZero();
    assertThat(Duration.ofNanos(callNanos.get(1) - callNanos.get(0)))
        .isGreaterThanOrEqualTo(retryAfter);
  }

  private QueueMember start(Caller caller, QueueConsumerConfig.Builder config, Runnable call) {
    return switch (caller) {
      case HANDLER -> client.subscribeQueue(config.build(), job -> call.run());
      case BATCH_HANDLER ->
          client.subscribeQueueBatch(config.batchSize(2).build(), TEXT, TEXT, batch -> call.run());
      case SERDE_OF_POLLER -> {
        Serde<String> serde =
            Serdes.of(
                text -> text.getBytes(UTF_8),
                bytes -> {
                  call.run();
                  return new String(bytes, UTF_8);
                });
        yield client.queueConsumer(config.build(), TEXT, serde);
      }
    };
  }

  /** Waits for a condition. A poller polls and acknowledges meanwhile. */
  private static void runUntil(QueueMember member, Callable<Boolean> condition) {
    await()
        .until(
            () -> {
              if (member instanceof QueueConsumer<?, ?> poller) {
                for (var jobs = poller.poll(MOMENT); !jobs.isEmpty(); jobs = poller.poll(MOMENT)) {
                  jobs.forEach(QueueRecord::ack);
                }
              }
              return condition.call();
            });
  }

  private QueueSpec.Builder spec(int maxAttempts) {
    return QueueSpec.builder(group, topic)
        .lease(HOUR)
        .maxAttempts(maxAttempts)
        .backoff(Duration.ofMillis(1), Duration.ofMillis(10));
  }

  private void create(int partitions, int jobs, QueueSpec.Builder spec) throws Exception {
    createTopic(partitions);
    assertThat(client.admin().queues().create(spec.build()).join().errors()).isEmpty();
    produce(0, jobs, jobs);
  }

  private QueueConsumerConfig.Builder queueConfig() {
    return QueueConsumerConfig.builder(group);
  }

  private QueueAdmin.Counts counts() {
    return client.admin().queues().describe(group).join().counts();
  }
}
