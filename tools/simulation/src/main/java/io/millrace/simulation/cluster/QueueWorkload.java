package io.millrace.simulation.cluster;

import io.millrace.client.admin.QueueSpec;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.QueueCreateRequest;
import io.millrace.protocol.message.QueueDescribeRequest;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueSettleRequest;
import io.millrace.protocol.message.QueueSettleResponse;
import io.millrace.protocol.message.SettleAction;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.checker.QueueChecker;
import io.millrace.tools.fault.torture.checker.QueueChecker.Action;
import io.millrace.tools.fault.torture.checker.QueueChecker.RecordId;
import io.millrace.tools.fault.torture.report.History;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * A queue whose workers extend, ack, retry and reject jobs, sometimes too late. The jobs may have a
 * TTL of an hour, which only a broker that trusts its wall clock lets end.
 */
final class QueueWorkload implements Workload {

  private static final int LEASE_MILLIS = 2000;

  private final Run run;
  private final Topic topic;
  private final QueueSpec queue;
  private final long ttlMillis;

  /** When a worker first asked to ack or reject each job, and when an ack was first confirmed. */
  private final Map<Write, Double> mayBeFinished = new HashMap<>();

  private final Map<Write, Double> acked = new HashMap<>();

  /** The confirmed retries of each job. Each has used up an attempt. */
  private final Map<Write, Integer> retries = new HashMap<>();

  /** The jobs that may have been finished before the restored backup. */
  private Set<Write> optional = Set.of();

  private QueueChecker checker;
  private long leases;

  QueueWorkload(Run run, Topic topic, Client operator) {
    this.run = run;
    this.topic = topic;
    boolean ordered = run.random.nextBoolean();
    // The check of key order needs to know when a job has ended, so ordered ones never run out.
    int maxAttempts = ordered ? 1000 : run.random.nextInt(2, 5);
    queue =
        QueueSpec.builder(topic.name + "-queue", topic.name)
            .ordered(ordered)
            .lease(Duration.ofMillis(LEASE_MILLIS))
            .maxAttempts(maxAttempts)
            .build();
    ttlMillis = run.random.nextBoolean() ? Duration.ofHours(1).toMillis() : 0;
    checker = newChecker();
    var create = QueueCreateRequest.newBuilder().setQueue(queue.name()).setTopic(topic.name);
    create
        .getSettingsBuilder()
        .setOrdered(queue.ordered())
        .setLeaseMillis(LEASE_MILLIS)
        .setMaxAttempts(maxAttempts)
        .setMaxBackoffMillis(1000)
        .setTtlMillis(ttlMillis);
    operator.askCoordinator(ApiKind.QUEUE_CREATE, create);
    run.repeat(topic.name + " worker 1", 400, this::work);
    run.repeat(
        topic.name + " worker 2",
        400,
        run.random.nextInt(3) == 0 ? this::workWithJavaClient : this::work);
  }

  private QueueChecker newChecker() {
    return new QueueChecker(queue, run.checker, (from, to) -> !run.faults.isTimeKnowable());
  }

  private boolean mayHaveExpired() {
    return ttlMillis > 0 && !run.faults.isTimeKnowable();
  }

  /** {@code settler} performs an action, or throws {@link MillraceException}. */
  private record Job(Write write, QueueChecker.Lease lease, Consumer<Action> settler) {}

  private void work(Client client) {
    receive(client, run.anyOf(topic.partitions()), run.random.nextInt(1, 4))
        .forEach(job -> process(client, job));
  }

  /** Runs a consumer of the shipped client for a few seconds, and until it reports no problem. */
  private void workWithJavaClient(Client client) {
    double opened = run.history.seconds();
    var consumer =
        client
            .shipped()
            .queueConsumer(QueueConsumerConfig.builder(queue.name()).waitForQueue(true).build());
    while (run.history.seconds() < opened + 5 || consumer.problem().isPresent()) {
      for (var job : consumer.poll(Duration.ofSeconds(1))) {
        Write write =
            topic.partition(job.record().partition()).received(Write.viewOf(job.record()));
        process(client, received(write, opened, action -> Futures.await(call(job, action))));
      }
    }
    consumer.close(Duration.ofSeconds(1));
  }

  private CompletableFuture<Void> call(QueueRecord<?, ?> job, Action action) {
    return switch (action) {
      case EXTEND -> job.extend(queue.lease());
      case ACK -> job.ack();
      case RETRY -> job.retry();
      case RELEASE -> job.release();
      case REJECT -> job.reject("rejected at random");
    };
  }

  private void process(Client client, Job job) {
    if (run.random.nextInt(4) == 0) {
      settle(client, job, Action.EXTEND);
    }
    client.sleep(run.random.nextInt(run.random.nextInt(30) == 0 ? 2 * LEASE_MILLIS : 50));
    // Some jobs fail most of the time, so that they run out of attempts.
    boolean fails = job.write.id % 16 == 0 && run.random.nextInt(4) > 0;
    Action usual =
        run.random.nextInt(4) > 0
            ? Action.ACK
            : run.anyOf(List.of(Action.RETRY, Action.RELEASE, Action.REJECT));
    settle(client, job, fails ? Action.RETRY : usual);
  }

  private List<Job> receive(Client client, PartitionModel partition, int maxRecords) {
    var request =
        QueueReceiveRequest.newBuilder()
            .setQueue(queue.name())
            .addPartitions(partition.number)
            .setMaxRecords(maxRecords)
            .setMaxWaitMillis(300);
    double invoked = run.history.seconds();
    List<RecordView> records = new ArrayList<>();
    client.retry(
        "receive",
        partition,
        broker -> {
          records.addAll(
              Client.decode(
                  client
                      .exchange(broker, ApiKind.QUEUE_RECEIVE, request.setLease(++leases), null)
                      .payload()));
          return records.stream().map(RecordView::offset).toList();
        });
    run.checker.check(
        records.size() <= maxRecords,
        Violation.CREDIT_EXCEEDED,
        "a worker got %d jobs instead of %d",
        records.size(),
        maxRecords);
    return records.stream()
        .map(partition::received)
        .map(
            write ->
                received(write, invoked, action -> send(client, write, request.getLease(), action)))
        .toList();
  }

  /** Checks a job that a worker has asked for at the time {@code invoked} or later. */
  private Job received(Write write, double invoked, Consumer<Action> settler) {
    run.checker.check(
        acked.getOrDefault(write, Write.NEVER) > invoked,
        Violation.REDELIVERED,
        "%s was delivered after its ack",
        write);
    // The checker compares the jobs of one partition. This also follows a key that has moved.
    run.checker.check(
        !queue.ordered()
            || write.predecessor == null
            || mayBeFinished.containsKey(write.predecessor)
            || mayHaveExpired(),
        Violation.REORDERED,
        "a worker got %s before %s",
        write,
        write.predecessor);
    double due = write.sent + write.delayMillis / 1000.0;
    return new Job(
        write,
        checker.received(
            idOf(write), write.key + " in " + write.partition, due, run.history.seconds()),
        settler);
  }

  private static RecordId idOf(Write write) {
    return new RecordId(write.partition.number, write.offset);
  }

  private void send(Client client, Write write, long lease, Action action) {
    var request = QueueSettleRequest.newBuilder().setQueue(queue.name());
    request
        .addSettlementsBuilder()
        .setPartition(write.partition.number)
        .setLease(lease)
        .setAction(SettleAction.valueOf("SETTLE_" + action))
        .addOffsetsBuilder()
        .setFirst(write.offset)
        .setEnd(write.offset + 1);
    QueueSettleResponse response =
        client.call(client.leaderOf(write.partition), ApiKind.QUEUE_SETTLE, request);
    Client.check(response.getResults(0));
  }

  private void settle(Client client, Job job, Action action) {
    Write write = job.write;
    double invoked = run.history.seconds();
    long invokedNanos = run.events.now();
    checker.invoked(job.lease, action, invoked);
    if (action == Action.ACK || action == Action.REJECT) {
      mayBeFinished.putIfAbsent(write, invoked);
    }
    MillraceException error = null;
    try {
      job.settler.accept(action);
      if (action == Action.ACK) {
        acked.putIfAbsent(write, run.history.seconds());
      } else if (action == Action.RETRY) {
        run.checker.check(
            retries.merge(write, 1, Integer::sum) <= queue.maxAttempts(),
            Violation.REDELIVERED,
            "%s has had more than %d attempts",
            write,
            queue.maxAttempts());
      }
    } catch (MillraceException e) {
      error = e;
    }
    History.Status status = client.record("settle", action + " " + write, invokedNanos, error);
    checker.completed(job.lease, action, status, invoked, run.history.seconds());
  }

  @Override
  public void verify(Client client) {
    drain(client);
    PartitionModel deadLetters =
        new Topic(run, DeadLetterNames.topic(topic.name, queue.name()), topic.replicas, Set.of())
            .refresh(client)
            .partition(0);
    long end = client.latest(deadLetters);
    for (long position = 0; position < end; ) {
      Client.Fetched fetched = client.fetch(deadLetters, position);
      for (RecordView letter : fetched.records()) {
        checker.deadLettered(
            idOf(Write.of(run, letter)), Write.numberIn(letter, FailureHeaderNames.ATTEMPTS));
      }
      position = fetched.next();
    }
    if (!mayHaveExpired()) {
      checker.verifyJobs(
          topic.partitions().stream()
              .flatMap(partition -> partition.writes.stream())
              .filter(write -> write.transaction.isCommitted() && !optional.contains(write))
              .map(QueueWorkload::idOf)
              .toList());
    }
  }

  private void drain(Client client) {
    List<PartitionModel> unfinished = new ArrayList<>(topic.partitions());
    while (!unfinished.isEmpty()) {
      for (PartitionModel partition : unfinished) {
        for (Job job : receive(client, partition, 20)) {
          settle(client, job, Action.ACK);
          run.progress.restart();
        }
      }
      unfinished.removeIf(partition -> firstUnfinished(client, partition) >= partition.end());
    }
  }

  private long firstUnfinished(Client client, PartitionModel partition) {
    var request =
        QueueDescribeRequest.newBuilder().setQueue(queue.name()).setPartition(partition.number);
    return client.retry(
        "describe",
        partition,
        broker -> {
          QueueDescribeResponse response = client.call(broker, ApiKind.QUEUE_DESCRIBE, request);
          return response.getStats().getFirstUnfinishedOffset();
        });
  }

  @Override
  public void rollBack(Backup backup) {
    acked.values().removeIf(time -> time >= backup.began());
    mayBeFinished.values().removeIf(time -> time > backup.ended());
    retries.clear();
    optional = Set.copyOf(mayBeFinished.keySet());
    checker = newChecker();
  }
}
