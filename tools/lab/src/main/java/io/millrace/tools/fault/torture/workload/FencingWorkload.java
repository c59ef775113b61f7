package io.millrace.tools.fault.torture.workload;

import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.network.Api;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.time.Duration;
import java.util.concurrent.Future;

/**
 * Passes a partition from one group member to the next, and then commits as the previous member. It
 * sends the requests itself, because a real consumer stops as soon as it notices the takeover.
 */
public final class FencingWorkload extends TortureWorkload {

  private static final String GROUP = "torture-fencing";
  private static final TopicPartition PARTITION = RecordWorkload.PARTITIONS.get(0);

  private final ClusterOperations operations;
  private long epoch = 1;
  private long committed;

  public FencingWorkload(Context context) {
    super(context);
    this.operations = ClusterOperations.of(admin);
  }

  @Override
  public Duration step() throws InterruptedException {
    epoch++;
    var claim = history.call("claim", epoch, this::claim);
    if (claim.isOk()) {
      long start = claim.value().getOffset();
      long end = claim.value().getHighWatermark();
      checker.check(
          start >= committed,
          Violation.REWOUND,
          "a new member started at offset %d after %d was committed",
          start,
          committed);
      boolean accepted = history.call("fenced-commit", end, () -> commit(epoch - 1, end)).isOk();
      checker.check(
          !accepted,
          Violation.UNFENCED,
          "epoch %d committed after the claim of epoch %d",
          epoch - 1,
          epoch);
      if (history.call("commit", end, () -> commit(epoch, end)).isOk()) {
        committed = end;
      }
    }
    return Duration.ofMillis(500);
  }

  private Future<ClaimResult> claim() {
    var request = ClaimRequest.newBuilder().setGroup(GROUP).setMember("member-" + epoch);
    var entry = ClaimPartition.newBuilder().setPartition(PARTITION.partition()).setEpoch(epoch);
    PartitionCall.Format<ClaimPartition, ?, ClaimResult> format =
        new PartitionCall.Format<>(
            Api.CLAIM,
            (ctx, entries) -> request.clone().setContext(ctx).addAllPartitions(entries).build(),
            ClaimResponse::getResultsList,
            ClaimResult::getError);
    return operations.toLeader(PARTITION, format, id -> entry.setTopicId(id).build());
  }

  private Future<CommitResult> commit(long claimEpoch, long offset) {
    var request = CommitRequest.newBuilder().setGroup(GROUP).setMember("member-" + claimEpoch);
    var entry = CommitPartition.newBuilder().setPartition(PARTITION.partition());
    entry.setClaimEpoch(claimEpoch).setOffset(offset);
    PartitionCall.Format<CommitPartition, ?, CommitResult> format =
        new PartitionCall.Format<>(
            Api.COMMIT,
            (ctx, entries) -> request.clone().setContext(ctx).addAllPartitions(entries).build(),
            CommitResponse::getResultsList,
            CommitResult::getError);
    return operations.toLeader(PARTITION, format, id -> entry.setTopicId(id).build());
  }

  @Override
  public void finish() throws InterruptedException {
    boolean exercised =
        Waits.until(
            TestCluster.RECOVERY_TIMEOUT,
            () -> {
              step();
              return committed >= checker.highWatermark(PARTITION);
            });
    checker.check(exercised, Violation.UNAVAILABLE, "%s accepts no commits", PARTITION);
  }
}
