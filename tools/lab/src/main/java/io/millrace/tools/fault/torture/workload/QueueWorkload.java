package io.millrace.tools.fault.torture.workload;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.producer.Priority;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.checker.QueueChecker;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Supplier;

/**
 * An ordered and an unordered queue on one topic, each with competing {@link QueueWorker}s and, if
 * the brokers serve Kafka clients, a {@link ShareWorker}. Some records are delayed. A record's
 * value is the time in the history at which it is due, and a byte that says whether the job kills
 * the worker that takes it.
 */
public final class QueueWorkload extends TortureWorkload {

  public static final String TOPIC = "torture-jobs";
  public static final List<TopicPartition> PARTITIONS =
      List.of(new TopicPartition(TOPIC, 0), new TopicPartition(TOPIC, 1));

  private static final int WORKERS_PER_QUEUE = 3;
  private static final int KEYS = 60;
  private static final int JOBS_PER_KILLER = 300;
  private static final int MAX_DELAY_SECONDS = 5;

  private final Supplier<MillraceClient> connect;
  private final Producer<byte[], byte[]> producer;
  private final Map<QueueSpec, QueueChecker> checkers = new LinkedHashMap<>();
  private final List<QueueWorker> workers = new ArrayList<>();
  private final List<ShareWorker> shareWorkers = new ArrayList<>();

  /**
   * Creates the queues and their workers.
   *
   * @param connect gives each worker a client of its own, as a separate process would have
   * @param kafkaOrNull the settings with which a Kafka client connects
   */
  public QueueWorkload(
      Context context, Supplier<MillraceClient> connect, Map<String, Object> kafkaOrNull)
      throws InterruptedException {
    super(context);
    this.connect = connect;
    createTopic(
        TopicSpec.builder(TOPIC)
            .partitions(PARTITIONS.size())
            .replicas(3)
            .segmentBytes(RecordWorkload.SEGMENT_BYTES));
    producer =
        context
            .client()
            .producer(ProducerConfig.builder().requestTimeout(Duration.ofSeconds(2)).build());
    start(QueueSpec.builder("unordered", TOPIC));
    start(QueueSpec.builder("ordered", TOPIC).ordered(true));
    if (kafkaOrNull != null) {
      checkers.forEach(
          (queue, queueChecker) ->
              shareWorkers.add(new ShareWorker(context, kafkaOrNull, queue, queueChecker)));
    }
  }

  private void start(QueueSpec.Builder builder) throws InterruptedException {
    QueueSpec queue =
        builder
            .lease(Duration.ofSeconds(3))
            .maxAttempts(3)
            .dedupWindow(Duration.ofSeconds(5))
            .backoff(Duration.ofMillis(100), Duration.ofSeconds(1))
            .build();
    QueueAdmin queues = admin.queues();
    history.retry(
        "create-queue",
        queue.name(),
        () -> queues.describe(queue.name()).exceptionallyCompose(absent -> queues.create(queue)));
    // A clock that jumps ahead also makes records ready that are delivered only after it is reset.
    var queueChecker =
        new QueueChecker(
            queue,
            checker,
            (from, to) -> history.wasActive(Fault.CLOCK_SKEW, from - MAX_DELAY_SECONDS, to));
    checkers.put(queue, queueChecker);
    for (int i = 0; i < WORKERS_PER_QUEUE; i++) {
      workers.add(new QueueWorker(context, connect, queue, queueChecker));
    }
  }

  @Override
  public Duration step() {
    byte[] key = ("key-" + random.nextInt(KEYS)).getBytes(UTF_8);
    for (int left = random.nextInt(2 + (int) context.rate() / 50); left > 0; left--) {
      produce(key);
    }
    workers.forEach(worker -> worker.step(false));
    return Duration.ofMillis(100);
  }

  private void produce(byte[] key) {
    int delayMillis = random.nextInt(10) == 0 ? random.nextInt(MAX_DELAY_SECONDS * 1000) : 0;
    byte[] value =
        ByteBuffer.allocate(Double.BYTES + 1)
            .putDouble(history.seconds() + delayMillis / 1000.0)
            .put((byte) (random.nextInt(JOBS_PER_KILLER) == 0 ? 1 : 0))
            .array();
    var record =
        ProducerRecord.of(TOPIC, key, value)
            .withMessageId(UUID.randomUUID().toString())
            .withPriority(Priority.values()[random.nextInt(Priority.values().length)]);
    long invoked = System.nanoTime();
    producer
        .trySend(delayMillis == 0 ? record : record.withDelay(Duration.ofMillis(delayMillis)))
        .whenComplete(
            (ack, error) -> {
              history.completed("produce-job", TOPIC, invoked, error);
              if (error == null) {
                checker.observed(PARTITIONS.get(ack.partition()), ack.offset(), value);
              }
            });
  }

  @Override
  public void finish() throws InterruptedException {
    producer.close(TestCluster.RECOVERY_TIMEOUT);
    List<Long> ends = new ArrayList<>();
    for (TopicPartition partition : PARTITIONS) {
      long known = checker.highWatermark(partition);
      ends.add(highWatermark(partition));
      checker.latest(partition, known, ends.get(partition.partition()));
    }
    long records = ends.stream().mapToLong(end -> end).sum();
    shareWorkers.forEach(ShareWorker::drain);
    Map<QueueSpec, QueueAdmin.Counts> drained = new HashMap<>();
    for (QueueSpec queue : checkers.keySet()) {
      drained.put(queue, drain(queue.name()));
    }
    for (ShareWorker worker : shareWorkers) {
      Calls.await(worker.stop(), TestCluster.RECOVERY_TIMEOUT);
    }
    for (var entry : checkers.entrySet()) {
      QueueSpec queue = entry.getKey();
      QueueAdmin.Counts counts = drained.get(queue);
      checker.check(
          counts.acked() + counts.deadLettered() == records,
          Violation.LOST,
          "queue %s had %d records, but reports %s",
          queue.name(),
          records,
          counts);
      readDeadLetters(queue, entry.getValue());
      entry.getValue().verify(ends);
    }
  }

  @Override
  public void close() {
    shareWorkers.forEach(ShareWorker::stop);
  }

  /** Works until the queue is empty. A backlog may take any time, as long as it keeps shrinking. */
  private QueueAdmin.Counts drain(String queue) throws InterruptedException {
    long unfinished = Long.MAX_VALUE;
    var sinceProgress = Stopwatch.start();
    while (true) {
      workers.forEach(worker -> worker.step(true));
      var state = history.retry("describe-queue", queue, () -> admin.queues().describe(queue));
      if (state.errors().isEmpty() && state.counts().unfinished() < unfinished) {
        unfinished = state.counts().unfinished();
        sinceProgress = Stopwatch.start();
      }
      if (unfinished == 0) {
        return state.counts();
      }
      if (sinceProgress.hasElapsed(TestCluster.RECOVERY_TIMEOUT)) {
        throw new CommandException(
            "queue %s is stuck: %s %s", queue, state.partitions(), state.errors());
      }
      Thread.sleep(50);
    }
  }

  private void readDeadLetters(QueueSpec queue, QueueChecker queueChecker)
      throws InterruptedException {
    var partition = new TopicPartition(queue.deadLetterTopic(), 0);
    scan(
        Map.of(partition, 0L),
        Map.of(partition, highWatermark(partition)),
        letter -> {
          FailureHeaders failure = FailureHeaders.of(letter);
          var id = new QueueChecker.RecordId(failure.originPartition(), failure.originOffset());
          checker.observed(PARTITIONS.get(id.partition()), id.offset(), letter.value());
          queueChecker.deadLettered(id, failure.attempts());
        });
  }

  private long highWatermark(TopicPartition partition) throws InterruptedException {
    return latest(partition, List.of(partition)).get(partition).offset();
  }
}
