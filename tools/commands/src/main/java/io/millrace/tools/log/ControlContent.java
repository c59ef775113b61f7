package io.millrace.tools.log;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import io.millrace.auth.message.AlterUser;
import io.millrace.auth.message.UserCommand;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.partition.message.BarrierEntry;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.broker.partition.message.GroupCommandsEntry;
import io.millrace.broker.partition.message.LogStartEntry;
import io.millrace.broker.partition.message.ProducerExpireEntry;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlRecord;
import io.millrace.protocol.message.UserCredentials;
import io.millrace.queue.message.QueueCommand;
import io.millrace.queue.message.QueueEntry;
import io.millrace.tools.cli.PrintableBytes;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TransactionState;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** The decoded value of a control batch, as nested maps, lists and scalars. */
record ControlContent(String type, Map<String, Object> fields) {
  private static final int MAX_SHOWN_BYTES = 40;

  /** Decodes the control record that a reader has just returned. */
  static ControlContent of(ControlRecord record, SegmentReader reader)
      throws InvalidProtocolBufferException {
    ByteString value = record.value();
    if (record.type() == null || record.version() != ControlBatch.KEY_VERSION) {
      return new ControlContent("type " + record.code(), Map.of("value", plain(value)));
    }
    return new ControlContent(
        record.type().name(),
        switch (record.type()) {
          case SEGMENT_HEADER -> fields(requireNonNull(reader.header()));
          case SEGMENT_FOOTER -> fields(requireNonNull(reader.footer()));
          case CONF -> fields(GroupConfiguration.parseFrom(value));
          case BARRIER -> fields(BarrierEntry.parseFrom(value));
          case TIME -> fields(TimeEntry.parseFrom(value));
          case QUEUE -> fields(QueueEntry.parseFrom(value));
          case LOG_START -> fields(LogStartEntry.parseFrom(value));
          case PRODUCER_EXPIRE -> fields(ProducerExpireEntry.parseFrom(value));
          case METADATA -> metadataFields(value);
          case CLAIM, COMMIT, GROUP_DELETE -> fields(GroupCommandsEntry.parseFrom(value));
          case CLEAN_POINT -> fields(CleanPoint.parseFrom(value));
          case TRANSACTION -> transactionFields(value, reader.header());
          case NO_OP -> Map.of();
        });
  }

  /**
   * The entry's format depends on the kind of log, which a corrupt segment header does not tell.
   */
  private static Map<String, Object> transactionFields(
      ByteString value, @Nullable SegmentHeader header) throws InvalidProtocolBufferException {
    if (header == null) {
      return Map.of("value", plain(value));
    }
    boolean inMetadata = header.identity().topicId().equals(RaftGroupId.METADATA.topicId());
    return fields(inMetadata ? TransactionState.parseFrom(value) : TableEntry.parseFrom(value));
  }

  /** The core and its modules use different field numbers, so at most one of them finds a field. */
  private static Map<String, Object> metadataFields(ByteString command)
      throws InvalidProtocolBufferException {
    Map<String, Object> fields = fields(MetadataCommand.parseFrom(command));
    fields.putAll(fields(QueueCommand.parseFrom(command)));
    fields.putAll(fields(UserCommand.parseFrom(command)));
    return fields;
  }

  private static Map<String, Object> fields(SegmentHeader header) {
    var fields = new LinkedHashMap<String, Object>();
    fields.put("cluster", header.identity().clusterId());
    fields.put("topic", header.identity().topicId().toString());
    fields.put("partition", header.identity().partition());
    fields.put("firstIndex", header.name().firstIndex());
    fields.put("baseOffset", header.name().baseOffset());
    fields.put("logTime", header.logTime());
    return fields;
  }

  private static Map<String, Object> fields(SegmentFooter footer) {
    var fields = new LinkedHashMap<String, Object>();
    fields.put("lastIndex", footer.lastIndex());
    fields.put("nextOffset", footer.nextOffset());
    fields.put("maxTimestamp", footer.maxTimestamp());
    fields.put("firstLogTime", footer.firstLogTime());
    fields.put("lastLogTime", footer.lastLogTime());
    fields.put("recordBytes", footer.recordBytes());
    fields.put("chain", String.format("%08x", footer.chain()));
    fields.put("terms", footer.epochs().toString());
    return fields;
  }

  private static Map<String, Object> fields(Message message) {
    var fields = new LinkedHashMap<String, Object>();
    message.getAllFields().forEach((field, value) -> fields.put(field.getJsonName(), plain(value)));
    return fields;
  }

  private static Object plain(Object value) {
    if (value instanceof List<?> list) {
      return list.stream().map(ControlContent::plain).toList();
    }
    if (value instanceof UserCredentials) {
      return "(hidden)";
    }
    if (value instanceof AlterUser command) {
      return fields(command.toBuilder().clearNonce().build());
    }
    if (value instanceof Message message) {
      return fields(message);
    }
    if (value instanceof ByteString bytes) {
      return Uuids.isUuid(bytes)
          ? Uuids.of(bytes).toString()
          : PrintableBytes.format(bytes.toByteArray(), MAX_SHOWN_BYTES);
    }
    return value instanceof Number || value instanceof Boolean ? value : value.toString();
  }

  @Override
  public String toString() {
    var line = new StringBuilder(type);
    fields.forEach((name, value) -> line.append(' ').append(name).append('=').append(value));
    return line.toString();
  }
}
