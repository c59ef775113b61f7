package io.millrace.simulation.cluster;

import io.millrace.tools.fault.Violation;
import java.util.List;
import java.util.Set;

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
    topic = new Topic(run, "bulk", 3, Set.of()).create(operator, PARTITIONS);
    var producer = Producer.start(run, operator, Connection.TIMEOUT_MILLIS);
    run.repeat(
        "bulk producer",
        100,
        client -> {
          if (run.network.hasSlowLink() && acked < MAX_RECORDS) {
            var write =
                new Write(
                    run,
                    topic.partition(acked % PARTITIONS),
                    0,
                    VALUE_BYTES,
                    Transaction.implicit(run));
            producer.batchOf(List.of(write), 0).send(client);
            acked++;
          }
        });
  }

  @Override
  public void verify(Client client) {
    for (PartitionModel partition : topic.partitions()) {
      long stored = client.latest(partition);
      int sent = partition.writes.size();
      run.checker.check(
          stored == sent,
          stored < sent ? Violation.LOST : Violation.DUPLICATED,
          "%s has %d of %d records",
          partition,
          stored,
          sent);
    }
  }
}
