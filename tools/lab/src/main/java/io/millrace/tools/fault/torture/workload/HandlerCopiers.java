package io.millrace.tools.fault.torture.workload;

import static io.millrace.tools.fault.torture.workload.TransactionWorkload.INPUT;

import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.Ordering;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.checker.Checker;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;

/**
 * Two members with a transactional handler, which copies each partition of the input topic to the
 * same partition of another. Some calls fail after their send, and members are replaced without
 * waiting for their transaction. In the end, each pair of partitions must have the same values in
 * the same order.
 */
final class HandlerCopiers {

  /** The name of the group and of its output topic. */
  private static final String NAME = TransactionWorkload.PREFIX + "handler";

  private static final int FAIL_ONE_IN = 50;
  private static final int REPLACE_ONE_IN = 100;

  private final TortureWorkload workload;
  private final Subscription[] members = new Subscription[2];

  HandlerCopiers(TortureWorkload workload) throws InterruptedException {
    this.workload = workload;
    workload.createTopic(
        TopicSpec.builder(NAME).partitions(TransactionWorkload.PARTITIONS_PER_TOPIC).replicas(3));
    members[0] = join();
    members[1] = join();
  }

  private Subscription join() {
    var config =
        ConsumerConfig.builder(NAME, INPUT)
            .ordering(Ordering.PARTITION)
            .workers(2)
            .dataLossPolicy(DataLossPolicy.FAIL)
            .sessionTimeout(TortureWorkload.SESSION_TIMEOUT)
            .failurePolicy(FailurePolicy.builder().maxAttempts(Integer.MAX_VALUE).build());
    var text = Serdes.string();
    return workload
        .context
        .client()
        .subscribeTransactional(
            config.build(),
            text,
            text,
            text,
            text,
            (record, transaction) -> {
              transaction.send(ProducerRecord.of(NAME, record.partition(), null, record.value()));
              if (ThreadLocalRandom.current().nextInt(FAIL_ONE_IN) == 0) {
                throw new IllegalStateException("failed on purpose");
              }
            });
  }

  /** Throws the error of a member that has stopped, and sometimes replaces one. */
  synchronized void step() throws InterruptedException {
    int member = workload.random.nextInt(members.length);
    members[member].awaitTermination(Duration.ZERO);
    if (workload.random.nextInt(REPLACE_ONE_IN) == 0) {
      members[member].close(Duration.ZERO);
      members[member] = join();
    }
  }

  /** Compares the copies with the input, which must have ended. */
  void verify(Checker result) throws InterruptedException {
    List<List<String>> originals = read(INPUT);
    List<List<String>> copies = read(NAME);
    for (int partition = 0; partition < originals.size(); partition++) {
      int expected = originals.get(partition).size();
      int actual = copies.get(partition).size();
      result.check(
          copies.get(partition).equals(originals.get(partition)),
          actual < expected ? Violation.LOST : Violation.DUPLICATED,
          "the handler's %d copies differ from the %d records of %s-%d",
          actual,
          expected,
          INPUT,
          partition);
    }
  }

  /** Returns the committed values of each partition. */
  private List<List<String>> read(String topic) throws InterruptedException {
    List<TopicPartition> partitions =
        IntStream.range(0, TransactionWorkload.PARTITIONS_PER_TOPIC)
            .mapToObj(partition -> new TopicPartition(topic, partition))
            .toList();
    Map<TopicPartition, Long> starts = new HashMap<>();
    Map<TopicPartition, Long> ends = new HashMap<>();
    List<List<String>> values = new ArrayList<>();
    for (var latest : workload.latest(topic, partitions).entrySet()) {
      starts.put(latest.getKey(), 0L);
      ends.put(latest.getKey(), latest.getValue().offset());
      values.add(new ArrayList<>());
    }
    workload.scan(
        starts,
        ends,
        record ->
            values.get(record.partition()).add(new String(record.value(), StandardCharsets.UTF_8)));
    return values;
  }
}
