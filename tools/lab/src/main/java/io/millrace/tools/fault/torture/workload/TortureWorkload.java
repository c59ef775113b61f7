package io.millrace.tools.fault.torture.workload;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.RecordScanner;
import io.millrace.tools.fault.torture.checker.Checker;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import io.millrace.tools.fault.torture.report.History;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.Consumer;

/**
 * Client activity that runs throughout a torture test. The constructor runs on a healthy cluster.
 * An exception from a method fails the run.
 */
public interface TortureWorkload {

  /**
   * The environment of a workload.
   *
   * @param client used only by this workload, and closed after the run
   * @param rate records per second for the main topic
   */
  record Context(
      MillraceClient client,
      History history,
      Checker checker,
      Random random,
      int brokers,
      double rate,
      FsyncPolicy fsync) {

    /** Creates a topic with the run's fsync policy. */
    TopicDescription createTopic(TopicSpec.Builder builder) throws InterruptedException {
      TopicSpec spec = builder.fsync(fsync).build();
      return Topics.ensure(
          client.admin(), spec.name(), count -> spec, TestCluster.RECOVERY_TIMEOUT);
    }

    /** Looks up the latest offsets, with retries. The subject names them in the history. */
    Map<TopicPartition, Admin.OffsetAndTime> latest(Object subject, List<TopicPartition> partitions)
        throws InterruptedException {
      return history.retry(
          "latest", subject, () -> client.admin().listOffsets(partitions, OffsetSpec.latest()));
    }

    /** Passes each record between the offsets to an action, and returns their number. */
    long scan(
        Map<TopicPartition, Long> starts,
        Map<TopicPartition, Long> ends,
        Consumer<ConsumerRecord<byte[], byte[]>> action) {
      long count = 0;
      try (var scanner = new RecordScanner(client, starts, ends, DataLossPolicy.FAIL)) {
        ConsumerRecord<byte[], byte[]> record;
        while ((record = scanner.next(TestCluster.RECOVERY_TIMEOUT)) != null) {
          action.accept(record);
          count++;
        }
      }
      return count;
    }
  }

  /** Creates a workload and its topics. */
  interface Factory {
    TortureWorkload create(Context context) throws InterruptedException;
  }

  /** Returns the number of threads that call {@link #step}. No other calls are concurrent. */
  default int threads() {
    return 1;
  }

  /** Performs a few operations, and returns the time to wait before the next call. */
  Duration step() throws InterruptedException;

  /** Runs the final checks, after the cluster has recovered. */
  default void finish() throws InterruptedException {}

  /** Stops background work, even if the run has failed. */
  default void close() {}
}
