package io.millrace.tools.bench;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.network.Api;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.Offsets;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.tools.cli.Quantities;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * {@code millrace bench replay}. Every batch has one record, as in a quiet topic. Half of the
 * partitions also have a commit after each record. The two halves are read in turn.
 *
 * <p>A partition stores at most 200 entries with commits per second, so the records are spread over
 * many partitions to load them quickly.
 */
@Command(
    name = "replay",
    description = {
      "Compare reading records that were each followed by a commit with reading them without.",
      "Uses a temporary topic whose name starts with TOPIC. Reports the median of several replays."
    })
final class ReplayBench extends ThroughputBench {
  private static final int VALUE_BYTES = 100;
  private static final int REPLAYS = 21;

  private static final PartitionCall.Format<CommitPartition, ?, CommitResult> COMMIT =
      new PartitionCall.Format<>(
          Api.COMMIT,
          (ctx, entries) ->
              CommitRequest.newBuilder()
                  .setContext(ctx)
                  .setGroup("bench-replay")
                  .addAllPartitions(entries)
                  .build(),
          CommitResponse::getResultsList,
          CommitResult::getError);

  @Option(
      names = "--count",
      paramLabel = "N",
      description = "Number of records of each kind. Default: ${DEFAULT-VALUE}")
  private long records = 200_000;

  @Option(
      names = "--partitions",
      paramLabel = "N",
      description = "Number of partitions of each kind. Default: ${DEFAULT-VALUE}")
  private int partitions = 50;

  @Override
  void measure() throws InterruptedException {
    Quantities.requireInRange("--partitions", partitions, 1, 500);
    Quantities.requireAtLeast("--count", records, (long) partitions);
    records -= records % partitions;
    topic += "-" + System.currentTimeMillis();
    var spec =
        TopicSpec.builder(topic).partitions(2 * partitions).replicas(1).fsync(FsyncPolicy.OS);
    TopicDescription target = await(admin().createTopic(spec.build()));
    List<TopicPartition> committed = Offsets.partitions(target).subList(0, partitions);
    List<TopicPartition> plain = Offsets.partitions(target).subList(partitions, 2 * partitions);
    var config = ProducerConfig.builder().linger(Duration.ofMillis(1)).build();
    try (Trial trial = newTrial(config)) {
      trial.startSending(sender(config), new Trial.Load(VALUE_BYTES, 0));
      for (long offset = 1; offset <= records / partitions; offset++) {
        trial.sendToEach(2 * partitions);
        await(commit(committed, offset));
      }
      List<Trial.Phase> withCommits = new ArrayList<>();
      List<Trial.Phase> without = new ArrayList<>();
      for (int i = 0; i < REPLAYS; i++) {
        without.add(replay(trial, plain));
        withCommits.add(replay(trial, committed));
      }
      Trial.Phase measured = medianAfterWarmUp(withCommits);
      double plainNanos = (double) medianAfterWarmUp(without).nanos();
      var fields = fields("replay", target, measured, measured.latencyMicros());
      fields.put("recordsPerSecondWithoutCommits", records * 1e9 / plainNanos);
      fields.put("ratio", plainNanos / measured.nanos());
      output().fields(fields);
    } finally {
      await(admin().deleteTopic(topic));
    }
  }

  private CompletableFuture<Void> commit(List<TopicPartition> targets, long offset) {
    var operations = ClusterOperations.of(admin());
    List<CompletableFuture<?>> results = new ArrayList<>();
    for (TopicPartition each : targets) {
      var entry = CommitPartition.newBuilder().setPartition(each.partition()).setOffset(offset);
      results.add(operations.toLeader(each, COMMIT, id -> entry.setTopicId(id).build()));
    }
    return CompletableFuture.allOf(results.toArray(CompletableFuture<?>[]::new));
  }

  private Trial.Phase replay(Trial trial, List<TopicPartition> sources) {
    try (var reader = client().reader(ConsumeBench.config(ConsumeBench.DEFAULT_PREFETCH))) {
      reader.assign(sources);
      return trial.read(ConsumeBench.receiver(reader), records, requestTimeout());
    }
  }

  private Trial.Phase medianAfterWarmUp(List<Trial.Phase> replays) {
    List<Trial.Phase> sorted =
        replays.stream()
            .skip(warmUpRecords(REPLAYS))
            .sorted(Comparator.comparingLong(Trial.Phase::nanos))
            .toList();
    return sorted.get(sorted.size() / 2);
  }
}
