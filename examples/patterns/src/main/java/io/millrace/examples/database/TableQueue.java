package io.millrace.examples.database;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.examples.harness.Sandbox;
import java.sql.Connection;
import java.util.Collections;
import java.util.List;
import java.util.LongSummaryStatistics;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;

/** Four workers share jobs, first through a table and then through a queue group. */
@Command(
    name = "skip-locked",
    description = "A SKIP LOCKED table beside a Millrace queue: when is a table enough?")
public final class TableQueue extends DatabaseExample {

  private static final int JOBS = 1000;
  private static final int WORKERS = 4;
  private static final String NEXT_JOB = "SELECT id FROM jobs ORDER BY id LIMIT 1";

  /** The work done for one backlog of jobs. */
  public record Result(String variant, int jobs, int repeated, long jobsPerSecond) {}

  /** Runs jobs, which take 2 ms each, and counts them. */
  private static final class Work {
    private final Set<String> done = ConcurrentHashMap.newKeySet();
    private final CountDownLatch allWorkersBusy = new CountDownLatch(WORKERS);
    private final LongSummaryStatistics finishNanos = new LongSummaryStatistics();
    private int repeated;

    void run(String job) throws InterruptedException {
      // The first jobs always overlap, so the outcome does not depend on thread scheduling.
      allWorkersBusy.countDown();
      allWorkersBusy.await(30, TimeUnit.SECONDS);
      Thread.sleep(2);
      finish(job);
    }

    private synchronized void finish(String job) {
      finishNanos.accept(System.nanoTime());
      if (!done.add(job)) {
        repeated++;
      }
    }

    /** The rate excludes the time to connect and to close. */
    synchronized Result result(String variant) {
      double seconds = (finishNanos.getMax() - finishNanos.getMin()) / 1e9;
      return new Result(variant, done.size(), repeated, Math.round(done.size() / seconds));
    }
  }

  @Override
  List<Result> run(Sandbox sandbox, Database database) throws Exception {
    database.execute("CREATE TABLE jobs (id int PRIMARY KEY)");
    sandbox.say("Running %d jobs on %d workers, in three ways", JOBS, WORKERS);
    return List.of(
        useTable(database, NEXT_JOB).result("table without locks"),
        useTable(database, NEXT_JOB + " FOR UPDATE SKIP LOCKED").result("table with SKIP LOCKED"),
        useQueue(sandbox).result("Millrace queue"));
  }

  private static Work useTable(Database database, String nextJob) throws Exception {
    database.execute("INSERT INTO jobs SELECT generate_series(1, ?)", JOBS);
    Work work = new Work();
    Callable<Void> worker =
        () -> {
          drainTable(database, nextJob, work);
          return null;
        };
    ExecutorService threads = Executors.newFixedThreadPool(WORKERS);
    try {
      for (Future<Void> finished : threads.invokeAll(Collections.nCopies(WORKERS, worker))) {
        finished.get();
      }
    } finally {
      threads.shutdownNow();
    }
    return work;
  }

  private static void drainTable(Database database, String nextJob, Work work) throws Exception {
    try (Connection connection = database.begin()) {
      List<String> job;
      while (!(job = Database.execute(connection, nextJob)).isEmpty()) {
        work.run(job.get(0));
        Database.execute(connection, "DELETE FROM jobs WHERE id = ?::int", job.get(0));
        connection.commit(); // The ack. A crash before it unlocks the row for another worker.
      }
    }
  }

  private static Work useQueue(Sandbox sandbox) throws Exception {
    String topic = sandbox.createTopic("jobs", 1);
    String queue = sandbox.uniqueName("workers");
    MillraceClient client = sandbox.client();
    client.admin().queues().create(QueueSpec.of(queue, topic)).join();
    sandbox.produce(JOBS, i -> ProducerRecord.of(topic, String.valueOf(i)));
    Work work = new Work();
    var config = QueueConsumerConfig.builder(queue).workers(WORKERS).prefetch(100).build();
    try (var workers = client.subscribeQueue(config, TEXT, TEXT, job -> work.run(job.value()))) {
      sandbox.await("all jobs", () -> work.done.size() == JOBS);
    }
    return work;
  }
}
