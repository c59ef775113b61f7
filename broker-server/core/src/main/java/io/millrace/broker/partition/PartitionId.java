package io.millrace.broker.partition;

import com.google.protobuf.ByteString;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/** Identifies a partition by topic id and number. It is printed by name, as {@code orders-2}. */
public record PartitionId(UUID topicId, int partition, String topicName) {

  public ByteString topicIdBytes() {
    return Uuids.toBytes(topicId);
  }

  /** Creates an error whose message starts with the name of this partition. */
  public PartitionError error(ErrorCode code, String format, @Nullable Object... args) {
    return new PartitionError(code, this + ": " + format.formatted(args));
  }

  @Override
  public String toString() {
    return topicName + "-" + partition;
  }
}
