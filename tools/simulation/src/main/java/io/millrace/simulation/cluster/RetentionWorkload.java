package io.millrace.simulation.cluster;

import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.tools.fault.Violation;
import java.util.ArrayList;
import java.util.List;

/** A topic whose records expire within seconds, so that a lagging replica must resync. */
final class RetentionWorkload implements Workload {

  private static final int RETENTION_SECONDS = 3;

  private final Run run;
  private final Topic topic;

  /** When the record at each offset was first sent. */
  private final List<Double> sent = new ArrayList<>();

  private long position;
  private int start;
  private long deletedBefore;

  RetentionWorkload(Run run, Client operator) {
    this.run = run;
    topic =
        operator.createTopic(
            "expiring",
            TopicSettings.newBuilder()
                .setPartitions(1)
                .setRetentionMillis(1000 * RETENTION_SECONDS));
    var producer = new Producer(topic, 100, operator);
    run.repeat(
        "expiring producer",
        600,
        client -> {
          sent.add(run.history.seconds());
          producer.send(client, 0, 0, sent.size() - 1);
        });
    run.repeat("expiring reader", 2000, this::read);
    if (run.random.nextBoolean()) {
      run.repeat("deleter", 1000, this::deleteAll);
    }
  }

  /** Truncates the log so close to its end that even a delayed follower misses entries. */
  private void deleteAll(Client client) {
    deletedBefore = client.latest(topic, 0);
    var request = DeleteRecordsRequest.newBuilder();
    request.addPartitionsBuilder().setTopicId(topic.id()).setBefore(deletedBefore);
    client.retry(
        "delete",
        topic.partition(0),
        broker -> {
          DeleteRecordsResponse response = client.call(broker, ApiKind.DELETE_RECORDS, request);
          Client.check(response.getResults(0).getError());
          return response.getResults(0).getLogStartOffset();
        });
  }

  /** Stalls if the records do not expire. */
  @Override
  public void verify(Client client) {
    while (start < sent.size() / 2) {
      read(client);
    }
  }

  private void read(Client client) {
    Client.Fetched fetched = client.fetch(topic, 0, position);
    position = fetched.next();
    for (RecordView record : fetched.records()) {
      run.checker.check(
          Producer.valueOf(record) == record.offset(),
          Violation.MISPLACED,
          "expiring-0 has record %d at offset %d",
          Producer.valueOf(record),
          record.offset());
    }
    start = (int) fetched.result().getLogStartOffset();
    if (start > deletedBefore && !run.faults.mayMistakeClockStepForDowntime()) {
      double age = run.history.seconds() - sent.get(start - 1);
      run.checker.check(
          age >= RETENTION_SECONDS,
          Violation.LOST,
          "retention deleted offset %d after %.3f s",
          start - 1,
          age);
    }
  }
}
