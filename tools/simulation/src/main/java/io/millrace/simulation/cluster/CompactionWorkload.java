package io.millrace.simulation.cluster;

import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.tools.fault.Violation;
import java.util.stream.IntStream;

/** A compacted topic: a reader always finds the latest acknowledged value of each key. */
final class CompactionWorkload implements Workload {

  private static final int KEYS = 30;

  private final Run run;
  private final Topic topic;
  private final int[] acknowledged = new int[KEYS];

  CompactionWorkload(Run run, Client operator) {
    this.run = run;
    topic =
        operator.createTopic(
            "compacted",
            TopicSettings.newBuilder()
                .setPartitions(1)
                .setCleanupPolicy(CleanupPolicy.CLEANUP_COMPACT)
                .setSegmentMillis(2000)
                .setMinDirtyRatio(0));
    var producer = new Producer(topic, 100, operator);
    run.repeat(
        "compacted producer",
        500,
        client -> {
          int key = run.random.nextInt(KEYS);
          producer.send(client, 0, key, acknowledged[key] + 1);
          acknowledged[key]++;
        });
    run.repeat("compacted reader", 5000, this::scan);
  }

  /** Stalls if compaction removes nothing. */
  @Override
  public void verify(Client client) {
    while (scan(client) > KEYS + IntStream.of(acknowledged).sum() / 2) {
      client.sleep(1000);
    }
  }

  /** Checks the latest value of each key, and returns the number of records. */
  private int scan(Client client) {
    int count = 0;
    int[] expected = acknowledged.clone();
    int[] found = new int[KEYS];
    Client.Fetched fetched = null;
    // A value may be replaced during the scan, so it reads on until it has caught up.
    long end = client.latest(topic, 0);
    while (fetched == null || fetched.next() < Math.max(end, fetched.result().getHighWatermark())) {
      fetched = client.fetch(topic, 0, fetched == null ? 0 : fetched.next());
      count += fetched.records().size();
      fetched.records().forEach(record -> found[Producer.keyOf(record)] = Producer.valueOf(record));
    }
    for (int key = 0; key < KEYS; key++) {
      run.checker.check(
          found[key] >= expected[key],
          Violation.LOST,
          "compaction left value %d of key %d instead of %d",
          found[key],
          key,
          expected[key]);
    }
    return count;
  }
}
