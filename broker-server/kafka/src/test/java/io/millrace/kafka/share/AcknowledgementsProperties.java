package io.millrace.kafka.share;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.kafka.share.Acknowledgements.Batch;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.errors.InvalidRequestException;

class AcknowledgementsProperties {

  private static final Map<AcknowledgeType, SettleAction> EXPECTED =
      Map.of(
          AcknowledgeType.ACCEPT, SettleAction.SETTLE_ACK,
          AcknowledgeType.RELEASE, SettleAction.SETTLE_RETRY,
          AcknowledgeType.REJECT, SettleAction.SETTLE_REJECT,
          AcknowledgeType.RENEW, SettleAction.SETTLE_EXTEND);

  /** Kafka's client encodes the acknowledgements, with its own choice of ranges and lists. */
  @Property(tries = 300)
  void everyOffsetGetsExactlyItsActionAndAGapIsNeverAnAck(@ForAll long seed) {
    Random random = new Random(seed);
    var client = org.apache.kafka.clients.consumer.internals.Acknowledgements.empty();
    Map<Long, SettleAction> expected = new TreeMap<>();
    for (long offset = 0; offset < 200; offset += random.nextInt(4) == 0 ? 3 : 0) {
      int choice = random.nextInt(5);
      for (int run = 1 + random.nextInt(15); run > 0; run--, offset++) {
        if (choice == 4) {
          client.addGap(offset);
          expected.put(offset, SettleAction.SETTLE_RELEASE);
        } else {
          client.add(offset, AcknowledgeType.values()[choice]);
          expected.put(offset, EXPECTED.get(AcknowledgeType.values()[choice]));
        }
      }
    }
    List<Batch> batches =
        client.getAcknowledgementBatches().stream()
            .map(each -> new Batch(each.firstOffset(), each.lastOffset(), each.acknowledgeTypes()))
            .toList();

    Map<Long, SettleAction> actual = new TreeMap<>();
    for (Settlement settlement : settlements(batches)) {
      for (var range : settlement.getOffsetsList()) {
        for (long offset = range.getFirst(); offset < range.getEnd(); offset++) {
          assertThat(actual.put(offset, settlement.getAction())).isNull();
        }
      }
    }
    assertThat(actual).isEqualTo(expected);
  }

  @Example
  void malformedBatchesAreRejected() {
    List<Byte> accept = List.of((byte) 1);
    for (List<Batch> batches :
        List.of(
            List.of(new Batch(-1, 3, accept)),
            List.of(new Batch(4, 3, accept)),
            List.of(new Batch(Long.MAX_VALUE, Long.MAX_VALUE, accept)),
            List.of(new Batch(0, 3, accept), new Batch(3, 4, accept)),
            List.of(new Batch(0, 3, List.<Byte>of())),
            List.of(new Batch(0, 3, List.of((byte) 1, (byte) 1))),
            List.of(new Batch(0, 0, List.of((byte) 5))))) {
      assertThatThrownBy(() -> settlements(batches))
          .as("%s", batches)
          .isInstanceOf(InvalidRequestException.class);
    }
  }

  private static List<Settlement> settlements(List<Batch> batches) {
    return new Acknowledgements(Uuid.ZERO_UUID, 0, batches).toSettlements(1, 1000);
  }
}
