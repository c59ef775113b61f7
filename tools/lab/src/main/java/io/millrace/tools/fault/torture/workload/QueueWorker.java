package io.millrace.tools.fault.torture.workload;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.queue.QueueConsumer;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.Formats;
import io.millrace.tools.fault.torture.checker.QueueChecker;
import io.millrace.tools.fault.torture.checker.QueueChecker.Action;
import io.millrace.tools.fault.torture.report.History;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Comparator;
import java.util.PriorityQueue;
import java.util.Queue;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;

/**
 * An unreliable consumer of a queue. It settles records in every way, stalls beyond their leases,
 * and restarts, either at once or after it has stopped polling for a while. Some jobs always crash
 * it, which cuts its connections. Not thread-safe.
 */
final class QueueWorker {

  private static final int PREFETCH = 20;

  /** A record, and the time in the history at which the worker will settle it. */
  private record Job(QueueRecord<byte[], byte[]> record, QueueChecker.Lease lease, double doneAt) {
    boolean killsWorker() {
      return record.value()[Double.BYTES] != 0;
    }
  }

  private final TortureWorkload.Context context;
  private final Supplier<MillraceClient> connect;
  private final History history;
  private final Random random;
  private final QueueSpec queue;
  private final QueueChecker checker;
  private final Queue<Job> jobs = new PriorityQueue<>(Comparator.comparingDouble(Job::doneAt));

  /** Null after a crash. */
  private MillraceClient client;

  private QueueConsumer<byte[], byte[]> consumer;
  private boolean dead;
  private double restartAt;

  QueueWorker(
      TortureWorkload.Context context,
      Supplier<MillraceClient> connect,
      QueueSpec queue,
      QueueChecker checker) {
    this.connect = connect;
    this.context = context;
    this.history = context.history();
    this.random = context.random();
    this.queue = queue;
    this.checker = checker;
    start();
  }

  private void start() {
    if (client == null) {
      client = connect.get();
    }
    consumer =
        client.queueConsumer(QueueConsumerConfig.builder(queue.name()).prefetch(PREFETCH).build());
    dead = false;
  }

  /** Takes new records and settles finished ones. A draining worker acks them without delay. */
  void step(boolean draining) {
    if (dead) {
      if (history.seconds() >= restartAt) {
        restart();
      }
      return;
    }
    for (var record : consumer.poll(Duration.ZERO)) {
      take(record, draining ? 0 : workSeconds());
    }
    if (jobs.stream().anyMatch(Job::killsWorker)) {
      crash();
      return;
    }
    while (!jobs.isEmpty() && jobs.peek().doneAt() <= history.seconds()) {
      call(jobs.remove(), draining ? Action.ACK : randomSettlement());
    }
    if (!draining && random.nextInt(300) == 0) {
      dead = true;
      restartAt = history.seconds() + (random.nextBoolean() ? 0 : 2 * queue.lease().toSeconds());
    }
  }

  private void crash() {
    double now = history.seconds();
    jobs.stream()
        .filter(job -> !job.killsWorker())
        .forEach(job -> checker.killedByAnother(job.lease(), job.record().deliveryCount(), now));
    history.completed(
        "queue-worker-killed",
        queue.name() + " with " + jobs.size() + " jobs",
        System.nanoTime(),
        null);
    // A client that still reached the brokers would report its jobs as failed attempts.
    MillraceClient crashed = client;
    ClusterOperations.of(crashed.admin()).connections().close();
    new Thread(() -> crashed.close(Duration.ZERO), "torture-crashed-worker").start();
    client = null;
    jobs.clear();
    dead = true;
    restartAt = now + 2 * queue.lease().toSeconds();
  }

  private void restart() {
    jobs.forEach(job -> checker.invoked(job.lease(), Action.RELEASE, history.seconds()));
    jobs.clear();
    if (client != null) {
      consumer.close(Duration.ZERO);
    }
    start();
  }

  private double workSeconds() {
    return random.nextDouble(random.nextInt(20) == 0 ? 2 * queue.lease().toSeconds() : 0.2);
  }

  private Action randomSettlement() {
    return switch (random.nextInt(20)) {
      case 0 -> Action.REJECT;
      case 1, 2 -> Action.RELEASE;
      case 3, 4, 5, 6 -> Action.RETRY;
      default -> Action.ACK;
    };
  }

  private void take(QueueRecord<byte[], byte[]> record, double workSeconds) {
    context.checker().observed(record.record());
    double now = history.seconds();
    var id = new QueueChecker.RecordId(record.record().partition(), record.record().offset());
    double due = ByteBuffer.wrap(record.value()).getDouble();
    var job =
        new Job(
            record,
            checker.received(id, new String(record.key(), UTF_8), due, now),
            now + workSeconds);
    jobs.add(job);
    // An extension proves the lease to the checker. Some records go without, as is usual elsewhere.
    if (random.nextInt(10) > 0) {
      call(job, Action.EXTEND);
    }
  }

  private void call(Job job, Action action) {
    long invokedNanos = System.nanoTime();
    double invoked = history.seconds();
    checker.invoked(job.lease(), action, invoked);
    String details = queue.name() + " " + job.lease() + ", attempt " + job.record().deliveryCount();
    send(job.record(), action)
        .whenComplete(
            (done, error) -> {
              var status =
                  history.completed("queue-" + Formats.of(action), details, invokedNanos, error);
              checker.completed(job.lease(), action, status, invoked, history.seconds());
            });
  }

  private CompletableFuture<Void> send(QueueRecord<?, ?> record, Action action) {
    return switch (action) {
      case EXTEND -> record.extend(queue.lease());
      case ACK -> record.ack();
      case RETRY ->
          random.nextBoolean()
              ? record.retry()
              : record.retry(Duration.ofMillis(random.nextInt(1000)));
      case RELEASE -> record.release();
      case REJECT -> record.reject("rejected at random");
    };
  }
}
