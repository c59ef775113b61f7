package io.millrace.broker.partition.state;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.partition.message.BarrierEntry;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.message.GroupCommandsEntry;
import io.millrace.broker.partition.message.LogStartEntry;
import io.millrace.broker.partition.message.ProducerExpireEntry;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlRecord;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.nio.ByteBuffer;
import java.util.List;

/** A decoded control batch of a partition's log. */
public sealed interface ControlEntry {

  /** Advances the log time. A smaller value has no effect. */
  record Time(long logTimeMillis) implements ControlEntry {}

  /** Advances the log start offset. A smaller value has no effect. */
  record LogStart(long logStartOffset) implements ControlEntry {}

  /** Adds one of the {@link Barriers}, or a seal. */
  record Barrier(int partitionCount, long seal) implements ControlEntry {}

  /** Removes the producers whose last batch is older than the given log time. */
  record ProducerExpire(long idleSinceBeforeMillis) implements ControlEntry {}

  /** Replaces the clean point, which tells the replicas how far to compact. */
  record Clean(CleanPoint point) implements ControlEntry {}

  /** Consumer-group commands, to be applied in order. */
  record Groups(List<GroupCommand> commands) implements ControlEntry {}

  /** An entry of the module that owns the type. */
  record Extension(ControlType type, ByteString value) implements ControlEntry {}

  /** A Raft entry that does not affect the partition's state. */
  record Neutral(ControlType type) implements ControlEntry {}

  /**
   * Decodes a control batch.
   *
   * @throws UnknownControlEntryException if the entry is malformed or from a newer version
   */
  static ControlEntry decode(ByteBuffer batch) {
    try {
      ControlRecord record = ControlBatch.decode(batch);
      if (record.version() != ControlBatch.KEY_VERSION || record.type() == null) {
        throw unknown(record);
      }
      return switch (record.type()) {
        case TIME -> new Time(TimeEntry.parseFrom(record.value()).getLogTimeMillis());
        case LOG_START -> new LogStart(LogStartEntry.parseFrom(record.value()).getLogStartOffset());
        case BARRIER -> {
          BarrierEntry entry = BarrierEntry.parseFrom(record.value());
          yield new Barrier(entry.getPartitionCount(), entry.getSeal());
        }
        case PRODUCER_EXPIRE ->
            new ProducerExpire(
                ProducerExpireEntry.parseFrom(record.value()).getIdleSinceBeforeMillis());
        case CLAIM, COMMIT, GROUP_DELETE ->
            new Groups(GroupCommandsEntry.parseFrom(record.value()).getCommandsList());
        case QUEUE, TRANSACTION -> new Extension(record.type(), record.value());
        case CLEAN_POINT -> new Clean(CleanPoint.parseFrom(record.value()));
        case CONF, NO_OP -> new Neutral(record.type());
        // These types belong to segment files, the metadata log or a future version.
        case SEGMENT_HEADER, SEGMENT_FOOTER, METADATA -> throw unknown(record);
      };
    } catch (InvalidBatchException | InvalidProtocolBufferException e) {
      throw new UnknownControlEntryException("unreadable control entry: " + e.getMessage(), e);
    }
  }

  private static UnknownControlEntryException unknown(ControlRecord record) {
    return UnknownControlEntryException.fromNewerVersion(
        "control entry of type %s and version %s is not supported",
        record.type() == null ? record.code() : record.type(), record.version());
  }
}
