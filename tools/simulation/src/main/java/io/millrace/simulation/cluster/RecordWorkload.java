package io.millrace.simulation.cluster;

import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.tools.fault.LoadVerifier;
import io.millrace.tools.fault.Violation;
import java.util.List;

/** Two producers and a reader on one partition: every record is there once, in order, for good. */
final class RecordWorkload implements Workload {

  private final Run run;
  private final Topic topic;
  private final TopicPartition partition;
  private final LoadVerifier verifier = new LoadVerifier();
  private long term;

  /** The broker that sent the last ack, or 0. */
  private int leader;

  /** The broker that the stale lookup keeps asking, even after it is replaced as leader, or 0. */
  private int previousLeader;

  RecordWorkload(Run run, Client operator) {
    this.run = run;
    topic = operator.createTopic("records", TopicSettings.newBuilder().setPartitions(1));
    partition = topic.partition(0);
    verifier.startsAt(0, 0);
    for (int key : List.of(1, 2)) {
      var producer = new Producer(topic, 500, operator);
      run.repeat("producer " + key, 300, client -> produce(client, producer, key));
    }
    run.repeat("reader", 600, this::read);
    run.repeat("lookup", 2000, this::lookUpLatest);
    run.repeat("stale lookup", 200, this::askPreviousLeader);
  }

  private void produce(Client client, Producer producer, int key) {
    long number = verifier.send(key);
    long offset = producer.send(client, 0, key, number);
    verifier.acked(key, number, 0, offset);
    run.checker.acked(partition, offset);
    leader = client.leaderOf(partition);
    if (run.random.nextInt(20) == 0) {
      run.checker.check(
          !producer.isGapAccepted(client),
          Violation.REORDERED,
          "the leader stored a batch of producer %d before its predecessor",
          key);
    }
    // A fault seldom falls between a commit and its ack, so the producer also ignores some acks.
    if (run.random.nextInt(4) == 0) {
      client.sleep(run.random.nextInt(1000));
      long again = producer.sendAgain(client);
      run.checker.check(
          again == offset,
          Violation.DUPLICATED,
          "a retry of offset %d was acknowledged at offset %d",
          offset,
          again);
    }
  }

  private void read(Client client) {
    Client.Fetched fetched = client.fetch(topic, 0, verifier.nextOffset(0));
    if (fetched.result().getTerm() > term) {
      term = fetched.result().getTerm();
      run.tell(
          "reader",
          "reads from broker %d, the leader of term %d, up to offset %d",
          client.leaderOf(partition),
          term,
          fetched.next());
    }
    fetched
        .records()
        .forEach(
            record ->
                verifier.read(
                    Producer.keyOf(record), Producer.valueOf(record), 0, record.offset()));
    run.checker.include(verifier);
  }

  /** Once another broker has acknowledged a record, asks the one that may still think it leads. */
  private void askPreviousLeader(Client client) {
    if (leader != previousLeader) {
      if (previousLeader != 0) {
        tryLookup(client, previousLeader);
      }
      previousLeader = leader;
      tryLookup(client, leader); // Connects now, because a paused broker would not say hello.
    }
  }

  private void tryLookup(Client client, int broker) {
    long known = run.checker.highWatermark(partition);
    try {
      run.checker.latest(partition, known, client.latestAt(broker, topic, 0));
    } catch (MillraceException e) {
      run.tellDetail("stale lookup", e.getMessage());
    }
  }

  private void lookUpLatest(Client client) {
    long known = run.checker.highWatermark(partition);
    run.checker.latest(partition, known, client.latest(topic, 0));
  }

  @Override
  public void verify(Client client) {
    lookUpLatest(client);
    long end = run.checker.highWatermark(partition);
    while (verifier.nextOffset(0) < end) {
      read(client);
    }
    int stored = client.readAll(topic, 0).size();
    run.checker.check(
        stored == end, Violation.LOST, "%s has %d of %d records", partition, stored, end);
  }
}
