package io.millrace.kafka.share;

import static io.millrace.protocol.message.SettleAction.SETTLE_ACK;
import static io.millrace.protocol.message.SettleAction.SETTLE_EXTEND;
import static io.millrace.protocol.message.SettleAction.SETTLE_REJECT;
import static io.millrace.protocol.message.SettleAction.SETTLE_RELEASE;
import static io.millrace.protocol.message.SettleAction.SETTLE_RETRY;

import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ShareAcknowledgeRequestData;
import org.apache.kafka.common.message.ShareFetchRequestData;
import org.apache.kafka.common.protocol.Errors;

/**
 * A member's acknowledgements for one partition.
 *
 * @param batches ascending ranges of offsets
 */
record Acknowledgements(Uuid topicId, int partition, List<Batch> batches) {

  private static final byte GAP = 0;
  private static final byte ACCEPT = 1;
  private static final byte RELEASE = 2;
  private static final byte REJECT = 3;
  private static final byte RENEW = 4;

  /**
   * A range of offsets, with both ends included.
   *
   * @param types one type for the whole range, or one for each offset
   */
  record Batch(long first, long last, List<Byte> types) {}

  /** Leaves out the partitions that are listed only to be fetched. */
  static List<Acknowledgements> in(ShareFetchRequestData request) {
    List<Acknowledgements> all = new ArrayList<>();
    for (var topic : request.topics()) {
      for (var partition : topic.partitions()) {
        List<Batch> batches = new ArrayList<>();
        for (var each : partition.acknowledgementBatches()) {
          batches.add(new Batch(each.firstOffset(), each.lastOffset(), each.acknowledgeTypes()));
        }
        if (!batches.isEmpty()) {
          all.add(new Acknowledgements(topic.topicId(), partition.partitionIndex(), batches));
        }
      }
    }
    return all;
  }

  /** Returns one element for each partition of the request, in its order. */
  static List<Acknowledgements> in(ShareAcknowledgeRequestData request) {
    List<Acknowledgements> all = new ArrayList<>();
    for (var topic : request.topics()) {
      for (var partition : topic.partitions()) {
        List<Batch> batches = new ArrayList<>();
        for (var each : partition.acknowledgementBatches()) {
          batches.add(new Batch(each.firstOffset(), each.lastOffset(), each.acknowledgeTypes()));
        }
        all.add(new Acknowledgements(topic.topicId(), partition.partitionIndex(), batches));
      }
    }
    return all;
  }

  /** Returns the number of offsets, which is a double because a hostile range could overflow. */
  double count() {
    return batches.stream().mapToDouble(each -> Math.max(0, 1.0 + each.last - each.first)).sum();
  }

  /**
   * Returns one settlement for each type that occurs, or throws INVALID_REQUEST.
   *
   * @param leaseMillis the duration of a renewed lease
   */
  List<Settlement> toSettlements(long lease, long leaseMillis) {
    Map<SettleAction, Settlement.Builder> settlements = new EnumMap<>(SettleAction.class);
    long end = 0;
    for (Batch batch : batches) {
      long length = batch.last - batch.first + 1;
      if (batch.first < end
          || batch.last < batch.first
          || batch.last == Long.MAX_VALUE
          || (batch.types.size() != 1 && batch.types.size() != length)) {
        throw Errors.INVALID_REQUEST.exception(
            "Acknowledgements must ascend, and have one type for each offset or for a whole range");
      }
      end = batch.last + 1;
      long step = length / batch.types.size();
      long first = batch.first;
      for (byte type : batch.types) {
        add(settlements.computeIfAbsent(actionFor(type), this::newSettlement), first, first + step);
        first += step;
      }
    }
    settlements.computeIfPresent(
        SETTLE_EXTEND, (action, renewal) -> renewal.setMillis(leaseMillis));
    return settlements.values().stream().map(each -> each.setLease(lease).build()).toList();
  }

  /**
   * Translates one of Kafka's acknowledgement types.
   *
   * <p>A client reports a gap if it finds no record at an acquired offset, and Kafka then drops the
   * offset. We acquire only offsets that have a record, so a gap means that the client has missed
   * one, and it must be delivered again. Kafka's release counts as an attempt, like our retry.
   */
  private static SettleAction actionFor(byte type) {
    return switch (type) {
      case GAP -> SETTLE_RELEASE;
      case ACCEPT -> SETTLE_ACK;
      case RELEASE -> SETTLE_RETRY;
      case REJECT -> SETTLE_REJECT;
      case RENEW -> SETTLE_EXTEND;
      default -> throw Errors.INVALID_REQUEST.exception("Unknown acknowledgement type " + type);
    };
  }

  private Settlement.Builder newSettlement(SettleAction action) {
    return Settlement.newBuilder().setPartition(partition).setAction(action);
  }

  private static void add(Settlement.Builder settlement, long first, long end) {
    int last = settlement.getOffsetsCount() - 1;
    if (last >= 0 && settlement.getOffsetsBuilder(last).getEnd() == first) {
      settlement.getOffsetsBuilder(last).setEnd(end);
    } else {
      settlement.addOffsetsBuilder().setFirst(first).setEnd(end);
    }
  }
}
