package io.millrace.simulation.cluster;

import io.millrace.client.admin.QueueSpec;
import io.millrace.common.DeadLetterNames;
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
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.tools.fault.torture.History;
import io.millrace.tools.fault.torture.QueueChecker;
import io.millrace.tools.fault.torture.QueueChecker.Action;
import io.millrace.tools.fault.torture.QueueChecker.RecordId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;

/**
 * A queue whose workers extend, ack, retry, reject and abandon jobs. The jobs have a TTL of an
 * hour, which only a broker that trusts its wall clock lets end.
 */
final class QueueWorkload implements Workload {

  private static final String QUEUE = "workers";
  private static final int LEASE_MILLIS = 2000;
  private static final int MAX_ATTEMPTS = 1000;

  private final Run run;
  private final Topic topic;
  private final QueueChecker checker;
  private long jobs;
  private long leases;

  QueueWorkload(Run run, Client operator) {
    this.run = run;
    topic = operator.createTopic("jobs", TopicSettings.newBuilder().setPartitions(1));
    boolean ordered = run.random.nextBoolean();
    checker =
        new QueueChecker(
            QueueSpec.builder(QUEUE, topic.name())
                .ordered(ordered)
                .lease(Duration.ofMillis(LEASE_MILLIS))
                .maxAttempts(MAX_ATTEMPTS)
                .build(),
            run.checker,
            (from, to) -> false);
    var create = QueueCreateRequest.newBuilder().setQueue(QUEUE).setTopic(topic.name());
    create
        .getSettingsBuilder()
        .setOrdered(ordered)
        .setLeaseMillis(LEASE_MILLIS)
        .setMaxAttempts(MAX_ATTEMPTS)
        .setMaxBackoffMillis(1000)
        .setTtlMillis(
            run.faults.mayMistakeClockStepForDowntime() ? 0 : Duration.ofHours(1).toMillis());
    operator.askCoordinator(ApiKind.QUEUE_CREATE, create);

    var producer = new Producer(topic, 50, operator);
    run.repeat(
        "job producer", 1200, client -> producer.send(client, 0, run.random.nextInt(10), jobs++));
    List<Action> actions =
        List.of(
            Action.ACK,
            Action.ACK,
            Action.ACK,
            Action.ACK,
            Action.RETRY,
            Action.RELEASE,
            Action.REJECT);
    for (String worker : List.of("worker 1", "worker 2")) {
      run.repeat(
          worker,
          300,
          client ->
              work(
                  client, run.anyOf(actions), run.random.nextInt(20) == 0 ? 2 * LEASE_MILLIS : 50));
    }
  }

  private void work(Client client, Action action, int maxWorkMillis) {
    var request =
        QueueReceiveRequest.newBuilder()
            .setQueue(QUEUE)
            .addPartitions(0)
            .setMaxRecords(1)
            .setMaxWaitMillis(1000);
    List<RecordView> received = new ArrayList<>();
    client.retry(
        "receive",
        topic.partition(0),
        broker ->
            received.addAll(
                Client.decode(
                    client
                        .exchange(broker, ApiKind.QUEUE_RECEIVE, request.setLease(++leases), null)
                        .payload())));
    for (RecordView job : received) {
      QueueChecker.Lease lease =
          checker.received(
              new RecordId(0, job.offset()),
              String.valueOf(Producer.keyOf(job)),
              0,
              run.history.seconds());
      for (Action next :
          run.random.nextInt(4) == 0 ? List.of(Action.EXTEND, action) : List.of(action)) {
        client.sleep(run.random.nextInt(next == Action.EXTEND ? 50 : maxWorkMillis));
        double invoked = run.history.seconds();
        checker.invoked(lease, next, invoked);
        History.Status status = settle(client, request.getLease(), job.offset(), next);
        checker.completed(lease, next, status, invoked, run.history.seconds());
      }
    }
  }

  private History.Status settle(Client client, long lease, long offset, Action action) {
    var request = QueueSettleRequest.newBuilder().setQueue(QUEUE);
    request
        .addSettlementsBuilder()
        .setLease(lease)
        .setAction(SettleAction.valueOf("SETTLE_" + action))
        .addOffsetsBuilder()
        .setFirst(offset)
        .setEnd(offset + 1);
    long invoked = run.events.now();
    try {
      QueueSettleResponse response =
          client.call(client.leaderOf(topic.partition(0)), ApiKind.QUEUE_SETTLE, request);
      Client.check(response.getResults(0));
      return client.record("settle", action + " " + offset, invoked, null);
    } catch (MillraceException e) {
      return client.record("settle", action + " " + offset, invoked, e);
    }
  }

  @Override
  public void verify(Client client) {
    var describe = QueueDescribeRequest.newBuilder().setQueue(QUEUE);
    IntFunction<QueueDescribeResponse> attempt =
        broker -> client.call(broker, ApiKind.QUEUE_DESCRIBE, describe);
    while (client
            .retry("describe", topic.partition(0), attempt)
            .getStats()
            .getFirstUnfinishedOffset()
        < jobs) {
      work(client, Action.ACK, 1);
    }
    TopicInfo deadLetters = client.describe(DeadLetterNames.topic(topic.name(), QUEUE));
    for (RecordView letter :
        client.readAll(new Topic(deadLetters.getName(), deadLetters.getId()), 0)) {
      checker.deadLettered(new RecordId(0, Producer.valueOf(letter)), 0);
    }
    checker.verify(List.of(jobs));
  }
}
