package io.millrace.simulation.cluster;

import io.millrace.client.internal.produce.Murmur2;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.simulation.Feature;
import io.millrace.tools.fault.torture.report.History;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * The producer of the shipped Java client, with its default settings and several sends in flight.
 */
final class JavaProducerWorkload implements Workload {

  private static final String NAME = "Java producer";

  private final Run run;
  private final Topic topic;
  private final Map<Integer, Write> lastOfKey = new HashMap<>();
  private Producer<byte[], byte[]> producer;

  JavaProducerWorkload(Run run, Topic topic) {
    this.run = run;
    this.topic = topic;
    run.repeat(NAME, 2500, this::produce);
  }

  private void produce(Client client) {
    if (producer == null) {
      producer = client.shipped().producer();
    }
    Map<Write, CompletableFuture<Boolean>> sends = new LinkedHashMap<>();
    for (int count = run.random.nextInt(1, 7); count > 0; count--) {
      int key = run.random.nextInt(topic.keys);
      int partition = Murmur2.partition(Write.keyBytes(key), topic.partitions().size());
      Write write = Write.random(run, topic.partition(partition), key, Transaction.implicit(run));
      write.mayBeRerouted = topic.has(Feature.GROWTH);
      write.predecessor = lastOfKey.get(key);
      sends.put(write, send(client, write));
      client.sleep(run.random.nextInt(12));
    }
    sends.forEach(
        (write, stored) -> {
          while (!client.waitUntil(stored::isDone, 1000)) {
            if (run.faults.hasFullDisk()) {
              run.progress.made(NAME); // A leader may then reject records.
            }
          }
          if (stored.join()) {
            write.checkFollows(lastOfKey.put(write.key, write));
          }
        });
  }

  /** The future says whether the record was acknowledged. */
  private CompletableFuture<Boolean> send(Client client, Write write) {
    long invoked = run.events.now();
    var record =
        write.complete(ProducerRecord.of(topic.name, Write.keyBytes(write.key), write.value()));
    return producer
        .send(record)
        .handle(
            (ack, failure) -> {
              var error = (MillraceException) failure;
              if (error == null) {
                topic.partition(ack.partition()).acknowledged(write, ack.offset());
                write.transaction.resolve(true, "was acknowledged", write);
              } else if (!(run.rebuilt != Write.NEVER && error.code() == ErrorCode.UNKNOWN_TOPIC)) {
                Client.expect(error, ErrorCode.NOT_SENT_IN_TIME, ErrorCode.DELIVERY_TIMEOUT);
              }
              if (client.record("send", write.toString(), invoked, error) == History.Status.FAIL) {
                write.transaction.resolve(false, "was reported as not stored", write);
              }
              return error == null;
            });
  }

  @Override
  public void rollBack(Backup backup) {
    lastOfKey.clear();
  }
}
