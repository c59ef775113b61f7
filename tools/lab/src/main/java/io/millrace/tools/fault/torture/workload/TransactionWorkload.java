package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.TopicSpec;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.checker.Checker;
import io.millrace.tools.fault.torture.checker.TransactionChecker;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.GroupProtocol;

/**
 * Transactions on two topics. Each client library has two writers, and a group of two copiers; see
 * {@link TransactionWorker}. One of each Kafka pair uses version 1 of the protocol. A further group
 * has a transactional handler; see {@link HandlerCopiers}.
 */
public final class TransactionWorkload extends TortureWorkload {

  /** Starts the names of the topics, the groups and the transactional ids. */
  static final String PREFIX = "txn-";

  static final String INPUT = PREFIX + "input";
  static final String OUTPUT = PREFIX + "output";
  static final int PARTITIONS_PER_TOPIC = 3;
  static final List<TopicPartition> PARTITIONS =
      Stream.of(INPUT, OUTPUT)
          .flatMap(
              topic ->
                  IntStream.range(0, PARTITIONS_PER_TOPIC)
                      .mapToObj(partition -> new TopicPartition(topic, partition)))
          .toList();

  /** On average, each writer and each group must commit at least this often. */
  private static final int MAX_SECONDS_PER_COMMIT = 20;

  private interface Library {
    TransactionClient open(int number, String id, String groupOrNull);
  }

  private final TransactionChecker transactionChecker;
  private final HandlerCopiers handlers;
  private final Set<String> names = new LinkedHashSet<>();
  private final List<TransactionWorker> writers = new ArrayList<>();
  private final List<TransactionWorker> copiers = new ArrayList<>();

  /** The workers that no thread is running. */
  private final Queue<TransactionWorker> idle = new ConcurrentLinkedQueue<>();

  /** The positions of the final reader. */
  private final Map<TopicPartition, Long> positions = new HashMap<>();

  /**
   * Creates the topics and the clients.
   *
   * @param kafkaOrNull the settings with which a Kafka client connects
   * @param protocol the group protocol of the Kafka copiers
   */
  public TransactionWorkload(
      Context context, Map<String, Object> kafkaOrNull, GroupProtocol protocol)
      throws InterruptedException {
    super(context);
    this.transactionChecker = new TransactionChecker(checker, INPUT);
    for (String topic : List.of(INPUT, OUTPUT)) {
      var spec = TopicSpec.builder(topic).partitions(PARTITIONS_PER_TOPIC).replicas(3);
      createTopic(spec.segmentBytes(RecordWorkload.SEGMENT_BYTES));
    }
    this.handlers = new HandlerCopiers(this);
    PARTITIONS.forEach(partition -> positions.put(partition, 0L));
    add("native", (number, id, group) -> new NativeTransactionClient(context.client(), id, group));
    if (kafkaOrNull != null) {
      Map<String, Object> member =
          KafkaWorkload.memberSettings(history, kafkaOrNull, copierGroup("kafka"), protocol);
      add(
          "kafka",
          (number, id, group) ->
              new KafkaTransactionClient(
                  history, kafkaOrNull, number, id, group == null ? null : member));
    }
    idle.addAll(writers);
    idle.addAll(copiers);
  }

  private static String copierGroup(String libraryName) {
    return PREFIX + libraryName + "-copier";
  }

  private void add(String libraryName, Library library) {
    String group = copierGroup(libraryName);
    transactionChecker.addCopier(group);
    for (int number = 1; number <= 2; number++) {
      String writer = PREFIX + libraryName + "-writer-" + number;
      // In version 1 the epoch spans transactions, so a forged End would be a valid one.
      LateEnd lateEnd = number == 2 ? new LateEnd(context, writer) : null;
      TransactionClient writing = library.open(number, writer, null);
      TransactionClient copying = library.open(number, group + "-" + number, group);
      writers.add(new TransactionWorker(context, transactionChecker, writing, writer, lateEnd));
      copiers.add(new TransactionWorker(context, transactionChecker, copying, group, null));
      transactionChecker.addReader(writer);
      names.addAll(List.of(writer, group));
    }
  }

  @Override
  public int threads() {
    return writers.size() + copiers.size();
  }

  @Override
  public Duration step() throws InterruptedException {
    handlers.step();
    TransactionWorker worker = idle.remove();
    if (copiers.contains(worker)) {
      worker.copy();
    } else {
      worker.read();
      worker.write();
    }
    idle.add(worker);
    return Duration.ofMillis(200);
  }

  @Override
  public void finish() throws InterruptedException {
    long minimumCommits = 1 + (long) history.seconds() / MAX_SECONDS_PER_COMMIT;
    // No client helps here, so only the timeout can end this and any other open transaction.
    writers.get(0).abandonDuring(this::awaitStableEnds);
    for (TransactionWorker writer : writers) {
      boolean committed = Waits.until(TestCluster.RECOVERY_TIMEOUT, writer::write);
      checker.check(committed, Violation.UNAVAILABLE, "a writer cannot commit any more");
    }
    Waits.until(TestCluster.RECOVERY_TIMEOUT, () -> hasFailed() || catchUp());
    if (!hasFailed()) {
      transactionChecker.verify(checker);
      handlers.verify(checker);
      transactionChecker.verifyProgress(names, minimumCommits);
    }
  }

  private boolean hasFailed() {
    return !checker.violations().isEmpty();
  }

  /** Advances the copiers and all readers, and returns whether nothing is missing any more. */
  private boolean catchUp() throws InterruptedException {
    copiers.forEach(TransactionWorker::copy);
    Map<TopicPartition, Long> ends = awaitStableEnds();
    scan(
        positions,
        ends,
        record ->
            transactionChecker.read(
                TransactionChecker.FINAL_READER, NativeTransactionClient.itemOf(record)));
    positions.putAll(ends);
    writers.forEach(TransactionWorker::read);
    var scratch = new Checker();
    transactionChecker.verify(scratch);
    handlers.verify(scratch);
    return scratch.violations().isEmpty();
  }

  /** Waits until the last stable offsets have reached the high watermarks, and returns them. */
  private Map<TopicPartition, Long> awaitStableEnds() throws InterruptedException {
    Map<TopicPartition, Long> highWatermarks = highWatermarks();
    var ends = new HashMap<TopicPartition, Long>();
    Waits.until(
        TestCluster.RECOVERY_TIMEOUT,
        200,
        () -> {
          latest(PREFIX, PARTITIONS)
              .forEach((partition, latest) -> ends.put(partition, latest.offset()));
          return PARTITIONS.stream().allMatch(each -> ends.get(each) >= highWatermarks.get(each));
        });
    PARTITIONS.forEach(
        each -> transactionChecker.settled(each, ends.get(each), highWatermarks.get(each)));
    return ends;
  }

  /** Asks the replicas, because a native client's {@code latest} is the last stable offset. */
  private Map<TopicPartition, Long> highWatermarks() throws InterruptedException {
    var highest = new HashMap<TopicPartition, Long>();
    var operations = ClusterOperations.of(admin);
    for (int id = 1; id <= context.brokers(); id++) {
      int broker = id;
      List<ReplicaStatus> replicas =
          history.retry(
              "broker-status",
              broker,
              () ->
                  operations.brokerStatus(broker).thenApply(BrokerStatusResponse::getReplicasList));
      for (ReplicaStatus replica : replicas) {
        var partition = new TopicPartition(replica.getTopic(), replica.getPartition());
        highest.merge(partition, replica.getHighWatermark(), Math::max);
      }
    }
    return highest;
  }

  @Override
  public void close() {
    writers.forEach(TransactionWorker::close);
    copiers.forEach(TransactionWorker::close);
  }
}
