package io.millrace.simulation.cluster;

import io.millrace.client.internal.produce.Murmur2;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** A producer that routes by key, has up to two batches in flight, and loses some of its acks. */
final class ProducerWorkload implements Workload {

  private final Run run;
  private final Topic topic;
  private final Map<Integer, Write> lastOfKey = new HashMap<>();
  private Producer producer;

  /** The count with which it routes. It learns of new partitions only when a leader tells it. */
  private int partitionCount;

  ProducerWorkload(Run run, Topic topic) {
    this.run = run;
    this.topic = topic;
    partitionCount = topic.partitions().size();
    run.repeat(topic.name + " producer", 600, this::produce);
  }

  private void produce(Client client) {
    if (producer == null || run.random.nextInt(30) == 0) {
      producer = Producer.start(run, client, run.anyOf(List.of(150, Connection.TIMEOUT_MILLIS)));
    }
    int key = run.random.nextInt(topic.keys);
    PartitionModel partition = partitionOf(key);
    List<Producer.Batch> batches =
        Stream.generate(() -> nextBatch(key)).limit(run.random.nextInt(5) == 0 ? 2 : 1).toList();
    try {
      if (batches.size() == 2) {
        int leader = client.leaderOf(partition);
        client.race(
            rival -> batches.get(1).sendAhead(rival, leader), () -> batches.get(0).send(client));
      }
      for (Producer.Batch batch : batches) {
        batch.send(client);
        batch.writes.forEach(write -> write.checkFollows(lastOfKey.put(write.key, write)));
      }
    } catch (MillraceException e) {
      Client.expect(e, ErrorCode.STALE_PARTITION_COUNT);
      partitionCount = topic.refresh(client).partitions().size();
      return;
    }
    // A fault seldom falls between a commit and its ack, so the producer also ignores some acks.
    if (run.random.nextInt(4) == 0) {
      client.pause(1000);
      batches.get(0).send(client);
    }
  }

  private PartitionModel partitionOf(int key) {
    return topic.partition(Murmur2.partition(Write.keyBytes(key), partitionCount));
  }

  /** Returns a batch with a record of the key, and perhaps one of another key. */
  private Producer.Batch nextBatch(int key) {
    var transaction = Transaction.implicit(run);
    List<Write> writes = new ArrayList<>();
    for (int each : List.of(key, run.random.nextInt(3 * topic.keys))) {
      if (each < topic.keys && partitionOf(each) == partitionOf(key)) {
        Write write = Write.random(run, partitionOf(key), each, transaction);
        write.routedWith = partitionCount;
        write.predecessor = lastOfKey.get(each);
        writes.add(write);
      }
    }
    return producer.batchOf(writes, partitionCount);
  }

  @Override
  public void rollBack(Backup backup) {
    lastOfKey.clear();
    partitionCount = topic.partitions().size();
  }
}
