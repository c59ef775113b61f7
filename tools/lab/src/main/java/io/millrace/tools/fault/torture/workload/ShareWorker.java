package io.millrace.tools.fault.torture.workload;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.admin.QueueSpec;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.checker.QueueChecker;
import io.millrace.tools.fault.torture.checker.QueueChecker.Action;
import io.millrace.tools.fault.torture.checker.QueueChecker.Lease;
import io.millrace.tools.fault.torture.checker.QueueChecker.RecordId;
import io.millrace.tools.fault.torture.report.History;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.GroupMaxSizeReachedException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Kafka's share consumer as one more worker of a queue. It renews and settles records in every way,
 * stalls beyond their leases, and restarts. Its commits block, so it has a thread of its own.
 */
final class ShareWorker {

  private static final Duration TIMEOUT = Duration.ofSeconds(2);

  private static final Map<Action, AcknowledgeType> TYPES =
      Map.of(
          Action.ACK, AcknowledgeType.ACCEPT,
          Action.RETRY, AcknowledgeType.RELEASE,
          Action.REJECT, AcknowledgeType.REJECT,
          Action.EXTEND, AcknowledgeType.RENEW);

  private record Delivery(Lease lease, short count) {}

  private record Call(RecordId id, Lease lease, Action action) {}

  private final TortureWorkload.Context context;
  private final History history;
  private final Random random;
  private final Map<String, Object> connection;
  private final QueueSpec queue;
  private final QueueChecker checker;
  private final Future<Void> thread;

  /** The last delivery of each record to the current consumer. */
  private final Map<RecordId, Delivery> deliveries = new HashMap<>();

  /** The leases that the current consumer has not settled. */
  private final Set<Lease> open = new HashSet<>();

  private volatile boolean draining;
  private volatile boolean stopped;

  ShareWorker(
      TortureWorkload.Context context,
      Map<String, Object> connection,
      QueueSpec queue,
      QueueChecker checker) {
    this.context = context;
    this.history = context.history();
    this.random = new Random(context.random().nextLong());
    this.connection = connection;
    this.queue = queue;
    this.checker = checker;
    thread = Threads.start("millrace-share-worker", this::run);
  }

  private Void run() throws InterruptedException {
    var config = new HashMap<>(connection);
    config.put("group.id", queue.name());
    config.put("share.acknowledgement.mode", "explicit");
    config.put("max.poll.records", 20);
    config.put("fetch.max.wait.ms", 200);
    config.put("request.timeout.ms", 5000);
    while (!stopped) {
      var consumer =
          new KafkaShareConsumer<>(
              config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
      try {
        consumer.subscribe(List.of(QueueWorkload.TOPIC));
        do {
          work(consumer);
        } while (!stopped && (draining || random.nextInt(300) > 0));
      } catch (GroupMaxSizeReachedException e) {
        history.completed("share-join", queue.name(), System.nanoTime(), e);
        Thread.sleep(TIMEOUT.toMillis()); // The greedy client has filled the memory for groups.
      } catch (KafkaException | IllegalStateException e) {
        context.checker().report(Violation.UNREADABLE, "a share consumer failed: " + e);
      } finally {
        close(consumer);
      }
    }
    return null;
  }

  private void close(ShareConsumer<byte[], byte[]> consumer) {
    open.forEach(lease -> checker.invoked(lease, Action.RELEASE, history.seconds()));
    open.clear();
    deliveries.clear();
    long invoked = System.nanoTime();
    KafkaException error = null;
    try {
      consumer.close(random.nextBoolean() ? TIMEOUT : Duration.ZERO);
    } catch (KafkaException e) {
      error = e;
    }
    history.completed("share-close", queue.name(), invoked, error);
  }

  private void work(ShareConsumer<byte[], byte[]> consumer) throws InterruptedException {
    List<Call> calls = new ArrayList<>();
    for (var record : consumer.poll(Duration.ofMillis(100))) {
      Call call = take(record);
      calls.add(call);
      consumer.acknowledge(record, TYPES.get(call.action));
    }
    if (calls.isEmpty()) {
      return;
    }
    if (!draining && random.nextInt(50) == 0) {
      Thread.sleep(random.nextLong(2 * queue.lease().toMillis()));
    }
    commit(consumer, calls);
  }

  /** A record that was renewed comes again with the same delivery count, and is then settled. */
  private Call take(ConsumerRecord<byte[], byte[]> record) {
    var id = new RecordId(record.partition(), record.offset());
    short count = record.deliveryCount().orElseThrow();
    Delivery previous = deliveries.get(id);
    if (previous != null && previous.count == count && open.contains(previous.lease)) {
      return new Call(id, previous.lease, settlement());
    }
    if (previous != null) {
      checker.retractProof(previous.lease);
    }
    context
        .checker()
        .observed(QueueWorkload.PARTITIONS.get(id.partition()), id.offset(), record.value());
    double due = ByteBuffer.wrap(record.value()).getDouble();
    Lease lease = checker.received(id, new String(record.key(), UTF_8), due, history.seconds());
    deliveries.put(id, new Delivery(lease, count));
    open.add(lease);
    return new Call(id, lease, !draining && random.nextBoolean() ? Action.EXTEND : settlement());
  }

  private Action settlement() {
    return switch (draining ? -1 : random.nextInt(20)) {
      case 0 -> Action.REJECT;
      case 1, 2, 3, 4 -> Action.RETRY;
      default -> Action.ACK;
    };
  }

  /** Kafka reports one error for a partition, some of whose settlements may have succeeded. */
  private void commit(ShareConsumer<byte[], byte[]> consumer, List<Call> calls) {
    long invokedNanos = System.nanoTime();
    double invoked = history.seconds();
    calls.forEach(call -> checker.invoked(call.lease, call.action, invoked));
    Map<Integer, Optional<KafkaException>> results = new HashMap<>();
    try {
      consumer.commitSync(TIMEOUT).forEach((key, error) -> results.put(key.partition(), error));
    } catch (TimeoutException e) {
      // The client usually reports a timeout for each partition, but can also fail the whole call.
      calls.forEach(call -> results.put(call.id.partition(), Optional.of(e)));
    }
    for (Call call : calls) {
      KafkaException error =
          results
              .getOrDefault(call.id.partition(), Optional.of(new KafkaException("no result")))
              .orElse(null);
      String details = queue.name() + " " + call.lease;
      history.completed("share-" + Formats.of(call.action), details, invokedNanos, error);
      var status = error == null ? History.Status.OK : History.Status.UNKNOWN;
      checker.completed(call.lease, call.action, status, invoked, history.seconds());
      if (call.action != Action.EXTEND) {
        open.remove(call.lease);
      }
    }
  }

  /** From now on, accepts every record at once. */
  void drain() {
    draining = true;
  }

  /** Asks the worker to stop, and returns its thread's result. */
  Future<Void> stop() {
    stopped = true;
    return thread;
  }
}
