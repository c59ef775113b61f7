package io.millrace.simulation.cluster;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.errors.TransactionUnknownException;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.simulation.Feature;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.report.History;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * A group of the shipped Java client's consumers, which join and leave. They acknowledge records
 * out of order, and in transactions if the topic has those.
 */
final class JavaConsumerWorkload implements Workload, RebalanceListener {

  private static final int PREFETCH = 12;
  private static final Duration TIMEOUT = Duration.ofSeconds(4);

  private final class Member {
    final double joined = run.history.seconds();
    final Consumer<byte[], byte[]> consumer = client.shipped().consumer(config);
    final List<ConsumerRecord<byte[], byte[]>> held = new ArrayList<>();

    @SuppressWarnings("ReferenceEquality") // A redelivered record is equal, but needs its own ack.
    void drop(List<ConsumerRecord<byte[], byte[]>> records) {
      held.removeIf(one -> records.stream().anyMatch(other -> other == one));
    }
  }

  private record Loss(int partition, long records, double reported) {}

  private final Run run;
  private final Topic topic;
  private final Client client;
  private final ConsumerConfig config;
  private final List<Member> members = new ArrayList<>();

  // When each record was first acknowledged, and when that was certainly committed.
  private final Map<Write, Double> processed = new HashMap<>();
  private final Map<Write, Double> committed = new HashMap<>();

  /** The transactions that have acknowledged each record. Only one of them may commit. */
  private final Map<Write, List<Transaction>> attempts = new HashMap<>();

  /** The offset at which the group began in each partition. */
  private final Map<Integer, Long> firstOffsets = new HashMap<>();

  private final List<Loss> reportedLosses = new ArrayList<>();

  private TransactionalProducer<byte[], byte[]> output;

  /** The time of the restore, or 0. A member may still have records from the lost cluster. */
  private double restored;

  JavaConsumerWorkload(Run run, Topic topic) {
    this.run = run;
    this.topic = topic;
    config =
        ConsumerConfig.builder(topic.name + "-group", topic.name)
            .start(OffsetSpec.earliest())
            .ackMode(AckMode.MANUAL)
            .dataLossPolicy(DataLossPolicy.SKIP)
            .prefetch(PREFETCH)
            .sessionTimeout(TIMEOUT)
            .commitInterval(Duration.ofMillis(run.anyOf(List.of(0, 20, 1000))))
            .rebalanceListener(this)
            .build();
    client = run.repeat(topic.name + " Java consumer", 800, self -> step());
  }

  @Override
  public void onAssigned(TopicPartition partition, long offset) {
    firstOffsets.putIfAbsent(partition.partition(), topic.has(Feature.RETENTION) ? offset : 0);
  }

  @Override
  public void onRecordsLost(TopicPartition partition, long records) {
    run.checker.check(
        topic.has(Feature.RETENTION),
        Violation.LOST,
        "the group has lost %d records of %s",
        records,
        partition);
    run.tellDetail(config.group(), "has lost " + records + " records of " + partition);
    reportedLosses.add(new Loss(partition.partition(), records, run.history.seconds()));
  }

  private void step() {
    if (members.isEmpty() || (members.size() == 1 && run.random.nextInt(8) == 0)) {
      members.add(new Member());
    } else if (members.size() == 2 && run.random.nextInt(8) == 0) {
      members.remove(0).consumer.close(Duration.ofSeconds(run.random.nextInt(2)));
    }
    Member member = run.anyOf(members);
    poll(member);
    var finished = member.held.stream().filter(each -> run.random.nextInt(4) > 0).toList();
    if (topic.has(Feature.TRANSACTIONS) && !finished.isEmpty() && run.random.nextBoolean()) {
      transact(member, finished);
    } else {
      List<Write> acked = acknowledge(member, finished);
      if (run.random.nextInt(3) == 0 && client.tryQuietly(() -> member.consumer.commit(TIMEOUT))) {
        acked.forEach(write -> committed.putIfAbsent(write, run.history.seconds()));
        acked.stream()
            .filter(write -> isOfThisCluster(write, member))
            .collect(
                Collectors.groupingBy(
                    write -> write.partition, LinkedHashMap::new, Collectors.toList()))
            .values()
            .forEach(this::checkStored);
      }
    }
  }

  private boolean isOfThisCluster(Write write, Member member) {
    return Math.max(write.sent, member.joined) >= restored;
  }

  /**
   * Fetches the group's offsets in one partition, and checks that they include these records. It
   * does so right after their commit, because a later commit would hide its loss.
   */
  private void checkStored(List<Write> writes) {
    var partition = writes.get(0).partition;
    OffsetFetchResult stored =
        client.retry(
            "offset-fetch",
            partition,
            broker -> client.committed(broker, config.group(), partition));
    writes.forEach(write -> checkIncludes(stored, write));
  }

  private void checkIncludes(OffsetFetchResult stored, Write write) {
    run.checker.check(
        write.offset < Math.max(stored.getOffset(), stored.getLogStartOffset())
            || stored.getProcessedList().stream()
                .anyMatch(
                    range -> range.getFirst() <= write.offset && write.offset < range.getEnd()),
        Violation.REWOUND,
        "the commit of %s was confirmed, but is not stored",
        write);
  }

  private void poll(Member member) {
    for (var record : member.consumer.poll(Duration.ofMillis(100))) {
      member.held.add(record);
      Write write = writeOf(record);
      run.tellDetail(config.group(), "polls " + write);
      if (isOfThisCluster(write, member)) {
        topic.partition(record.partition()).received(Write.viewOf(record));
      }
      run.checker.check(
          committed.getOrDefault(write, Write.NEVER) > member.joined,
          Violation.REDELIVERED,
          "%s was delivered to a member that joined after its commit",
          write);
    }
  }

  private Write writeOf(ConsumerRecord<byte[], byte[]> record) {
    return Write.of(run, Write.viewOf(record));
  }

  /** Acknowledges records, and returns those whose partition the member still owned. */
  private List<Write> acknowledge(Member member, List<ConsumerRecord<byte[], byte[]>> records) {
    List<Write> acked = new ArrayList<>();
    for (var record : records) {
      client.sleep(run.random.nextInt(5)); // Background commits fall between the acks.
      if (member.consumer.ack(record)) {
        acked.add(writeOf(record));
        processed.putIfAbsent(writeOf(record), run.history.seconds());
      }
    }
    member.drop(records);
    run.checker.check(
        acked.size() <= PREFETCH,
        Violation.CREDIT_EXCEEDED,
        "a member held at least %d records with a prefetch limit of %d",
        acked.size(),
        PREFETCH);
    return acked;
  }

  /**
   * Acknowledges the records and sends one result, in a transaction. If that aborts, the member
   * keeps the records for another attempt.
   */
  private void transact(Member member, List<ConsumerRecord<byte[], byte[]>> records) {
    if (output == null) {
      var settings =
          ProducerConfig.builder()
              .transactionTimeout(TIMEOUT)
              .requestTimeout(TIMEOUT.dividedBy(2))
              .deliveryTimeout(TIMEOUT)
              .build();
      output =
          client
              .shipped()
              .transactionalProducer(config.group(), settings, Serdes.bytes(), Serdes.bytes());
    }
    var transaction = new Transaction(run);
    Write result = Write.random(run, topic.partition(0), 0, transaction);
    var record =
        result.complete(
            ProducerRecord.of(topic.name, 0, Write.keyBytes(result.key), result.value()));
    long invoked = run.events.now();
    MillraceException error = null;
    try {
      output.transact(
          tx -> {
            tx.ack(member.consumer, records);
            tx.send(record).thenAccept(ack -> result.partition.acknowledged(result, ack.offset()));
            transaction.requestCommit();
          });
    } catch (TransactionAbortedException | TransactionUnknownException e) {
      error = e;
    } catch (ProducerFencedException e) {
      error = e;
      output.close();
      output = null;
    }
    History.Status status = client.record("transact", result.toString(), invoked, error);
    if (status != History.Status.UNKNOWN) {
      transaction.resolve(error == null, "was reported as " + status, result);
    }
    if (status != History.Status.FAIL) {
      member.drop(records);
      records.forEach(input -> attempted(writeOf(input), result));
    }
  }

  private void attempted(Write input, Write result) {
    processed.putIfAbsent(input, result.sent);
    List<Transaction> earlier = attempts.computeIfAbsent(input, absent -> new ArrayList<>());
    if (earlier.stream().anyMatch(Transaction::isCommitted)) {
      result.transaction.resolve(false, "was processed by an earlier transaction", input);
    } else if (result.transaction.isCommitted()) {
      committed.putIfAbsent(input, run.history.seconds());
      earlier.forEach(each -> each.resolve(false, "was processed by a later transaction", input));
    }
    earlier.add(result.transaction);
  }

  /**
   * Consumes until each record is processed or reported as lost. If the group has skipped one, this
   * never ends, and the progress check reports a stall.
   */
  @Override
  public void verify(Client operator) {
    var drained = CompletableFuture.runAsync(this::drain, client::start);
    operator.waitUntil(drained::isDone, Integer.MAX_VALUE);
    drained.join();
  }

  private void drain() {
    while (topic.partitions().stream().anyMatch(each -> unprocessed(each) > reportedLost(each))) {
      for (Member member : members) {
        poll(member);
        acknowledge(member, List.copyOf(member.held));
      }
    }
  }

  private long reportedLost(PartitionModel partition) {
    return reportedLosses.stream()
        .filter(loss -> loss.partition == partition.number)
        .mapToLong(Loss::records)
        .sum();
  }

  private long unprocessed(PartitionModel partition) {
    return partition.writes.stream()
        .filter(write -> write.offset >= firstOffsets.getOrDefault(partition.number, 0L))
        .filter(write -> write.transaction.isCommitted() && !processed.containsKey(write))
        .filter(write -> !partition.mayBeCompacted(write, run.history.seconds()))
        .count();
  }

  @Override
  public void rollBack(Backup backup) {
    processed.values().removeIf(time -> time > backup.ended());
    committed.values().removeIf(time -> time >= backup.began());
    // The members have rejoined in the background, and may have reported new losses already.
    reportedLosses.removeIf(loss -> loss.reported > backup.ended() && loss.reported < run.rebuilt);
    restored = run.history.seconds();
  }
}
