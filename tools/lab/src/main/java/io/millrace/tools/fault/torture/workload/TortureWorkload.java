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
public abstract class TortureWorkload {
  /** The session timeout of the groups whose members come and go. */
  static final Duration SESSION_TIMEOUT = Duration.ofSeconds(6);

  /**
   * The environment of a workload.
   *
   * @param client used only by this workload, and closed after the run
   * @param rate records per second for the main topic
   */
  public record Context(
      MillraceClient client,
      History history,
      Checker checker,
      Random random,
      int brokers,
      double rate,
      FsyncPolicy fsync) {}

  /** Creates a workload and its topics. */
  public interface Factory {
    TortureWorkload create(Context context) throws InterruptedException;
  }

  final Context context;
  final Admin admin;
  final History history;
  final Checker checker;
  final Random random;

  TortureWorkload(Context context) {
    this.context = context;
    this.admin = context.client().admin();
    this.history = context.history();
    this.checker = context.checker();
    this.random = context.random();
  }

  /** Returns the number of threads that call {@link #step}. No other calls are concurrent. */
  public int threads() {
    return 1;
  }

  /** Performs a few operations, and returns the time to wait before the next call. */
  public abstract Duration step() throws InterruptedException;

  /** Runs the final checks, after the cluster has recovered. */
  public void finish() throws InterruptedException {}

  /** Stops background work, even if the run has failed. */
  public void close() {}

  /** Creates a topic with the run's fsync policy. */
  final TopicDescription createTopic(TopicSpec.Builder builder) throws InterruptedException {
    TopicSpec spec = builder.fsync(context.fsync()).build();
    return Topics.ensure(admin, spec.name(), count -> spec, TestCluster.RECOVERY_TIMEOUT);
  }

  /** Looks up the latest offsets, with retries. The subject names them in the history. */
  final Map<TopicPartition, Admin.OffsetAndTime> latest(
      Object subject, List<TopicPartition> partitions) throws InterruptedException {
    return history.retry(
        "latest", subject, () -> admin.listOffsets(partitions, OffsetSpec.latest()));
  }

  /** Passes each record between the offsets to an action, and returns their number. */
  final long scan(
      Map<TopicPartition, Long> starts,
      Map<TopicPartition, Long> ends,
      Consumer<ConsumerRecord<byte[], byte[]>> action) {
    long count = 0;
    try (var scanner = new RecordScanner(context.client(), starts, ends, DataLossPolicy.FAIL)) {
      ConsumerRecord<byte[], byte[]> record;
      while ((record = scanner.next(TestCluster.RECOVERY_TIMEOUT)) != null) {
        action.accept(record);
        count++;
      }
    }
    return count;
  }
}
