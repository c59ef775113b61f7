package io.millrace.simulation.cluster;

import io.millrace.protocol.message.TopicSettings;
import io.millrace.tools.fault.Violation;

/**
 * Writes large records while a link is slow, much faster than the link carries them. The other
 * workloads write too little to fill a socket buffer. Disks are in memory, so it stops at 24 MiB.
 */
final class BulkWorkload implements Workload {

  private static final int PARTITIONS = 3;
  private static final int VALUE_BYTES = 256 << 10;
  private static final int MAX_RECORDS = 96;

  private final Run run;
  private final Topic topic;
  private int acked;

  BulkWorkload(Run run, Client operator) {
    this.run = run;
    topic = operator.createTopic("bulk", TopicSettings.newBuilder().setPartitions(PARTITIONS));
    var producer = new Producer(topic, VALUE_BYTES, operator);
    run.repeat(
        "bulk producer",
        100,
        client -> {
          if (run.network.hasSlowLink() && acked < MAX_RECORDS) {
            producer.send(client, acked % PARTITIONS, 0, acked);
            acked++;
          }
        });
  }

  @Override
  public void verify(Client client) {
    long stored = 0;
    for (int partition = 0; partition < PARTITIONS; partition++) {
      stored += client.latest(topic, partition);
    }
    Violation violation = stored < acked ? Violation.LOST : Violation.DUPLICATED;
    run.checker.check(stored == acked, violation, "bulk has %d of %d records", stored, acked);
  }
}
