package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.List;

/**
 * Looks up {@code latest} and the consumer group's offsets. Its client sends no writes, so it keeps
 * asking a deposed leader for as long as that leader responds.
 */
public final class OffsetWorkload extends TortureWorkload {
  public OffsetWorkload(Context context) {
    super(context);
  }

  @Override
  public Duration step() throws InterruptedException {
    TopicPartition partition = RecordWorkload.randomPartition(random);

    long known = checker.highWatermark(partition);
    var latest =
        history.call(
            "latest", partition, () -> admin.listOffsets(List.of(partition), OffsetSpec.latest()));
    if (latest.isOk()) {
      checker.latest(partition, known, latest.value().get(partition).offset());
    }

    var committed =
        history.call(
            "committed",
            partition,
            () -> admin.committedOffsets(GroupWorkload.GROUP, List.of(partition)));
    if (committed.isOk()) {
      CommittedOffset offset = committed.value().get(partition);
      checker.committed(partition, offset == null ? 0 : offset.offset());
    }
    return Duration.ofMillis(100);
  }
}
