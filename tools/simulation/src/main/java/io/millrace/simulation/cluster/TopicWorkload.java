package io.millrace.simulation.cluster;

import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.simulation.Feature;
import java.util.Arrays;

/**
 * Reads a topic at its end and in its past, asks every broker for its end, deletes and grows it.
 */
final class TopicWorkload implements Workload {

  private final Run run;
  private final Topic topic;
  private final long[] positions = new long[Topic.MAX_PARTITIONS];

  TopicWorkload(Run run, Topic topic) {
    this.run = run;
    this.topic = topic;
    run.repeat(topic.name + " reader", 800, client -> catchUp(client, anyPartition()));
    run.repeat(topic.name + " rereader", 2500, this::reread);
    run.askEachBroker(topic.name + " lookup", this::lookUp);
    // A deletion would take unfinished jobs too.
    if (topic.has(Feature.RETENTION) && !topic.has(Feature.QUEUES) && run.random.nextBoolean()) {
      run.repeat(topic.name + " deleter", 100, this::deleteAll);
    }
    if (topic.has(Feature.GROWTH)) {
      run.repeat(topic.name + " growth", 3000, this::grow);
    }
  }

  private PartitionModel anyPartition() {
    return run.anyOf(topic.partitions());
  }

  /**
   * Reads past all records that are acknowledged by now, so a missing marker stalls this client.
   * Returns the number of records.
   */
  private int catchUp(Client client, PartitionModel partition) {
    long end = partition.end();
    int count = 0;
    do {
      Client.Fetched fetched = client.fetch(partition, positions[partition.number]);
      count += partition.fetched(positions[partition.number], fetched).size();
      positions[partition.number] = fetched.next();
    } while (positions[partition.number] < end);
    return count;
  }

  /** A deposed leader must neither report an old end, nor reject the new one as too high. */
  private void lookUp(Client client, int broker) {
    PartitionModel partition = anyPartition();
    if (run.random.nextInt(3) > 0) {
      partition.checkLatest(() -> client.latestAt(broker, partition));
    } else {
      long position = partition.stableEnd();
      client.beginAt(broker, partition);
      partition.fetched(position, client.fetch(partition, position));
    }
  }

  private void reread(Client client) {
    PartitionModel partition = anyPartition();
    long position =
        Math.max(
            0,
            positions[partition.number] - run.random.nextInt(run.random.nextBoolean() ? 10 : 200));
    partition.fetched(position, client.fetch(partition, position));
  }

  /** Truncates the log so close to its end that even a delayed follower misses entries. */
  private void deleteAll(Client client) {
    PartitionModel partition = anyPartition();
    long end = partition.checkLatest(() -> client.latest(partition));
    partition.deleting(end);
    var request = DeleteRecordsRequest.newBuilder();
    request
        .addPartitionsBuilder()
        .setTopicId(topic.id())
        .setPartition(partition.number)
        .setBefore(end);
    client.retry(
        "delete",
        partition,
        broker -> {
          DeleteRecordsResponse response = client.call(broker, ApiKind.DELETE_RECORDS, request);
          Client.check(response.getResults(0).getError());
          return response.getResults(0).getLogStartOffset();
        });
  }

  private void grow(Client client) {
    int wanted = topic.partitions().size() + 1;
    if (wanted <= Topic.MAX_PARTITIONS && run.random.nextInt(12) == 0) {
      client.alterTopic(topic.name, TopicChanges.newBuilder().setPartitions(wanted));
      while (topic.refresh(client).partitions().size() < wanted) {
        client.sleep(200);
      }
    }
  }

  /** Reads everything again. Stalls if retention or compaction removes nothing. */
  @Override
  public void verify(Client client) {
    for (PartitionModel partition : topic.partitions()) {
      while (!isCleaned(partition, readAll(client, partition))) {
        client.sleep(1000);
      }
      partition.checkLatest(() -> client.latest(partition));
      partition.verifySkipped();
    }
  }

  private int readAll(Client client, PartitionModel partition) {
    positions[partition.number] = 0;
    return catchUp(client, partition);
  }

  private boolean isCleaned(PartitionModel partition, int records) {
    long half = partition.end() / 2;
    return (!topic.has(Feature.RETENTION) || partition.logStart() >= half)
        && (!topic.has(Feature.COMPACTION) || records <= topic.keys + half);
  }

  @Override
  public void rollBack(Backup backup) {
    Arrays.fill(positions, 0);
  }
}
