package io.millrace.auth;

import static io.millrace.broker.partition.state.ProducerTable.PRODUCER_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.Decision;
import io.millrace.broker.partition.state.ProducerMemory;
import io.millrace.broker.partition.state.ProducerTable;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

/** With logins, the state of a producer counts against the user that its id names. */
class ProducerSharesTest {

  private final Quota quota = new Quota(Limit.PRODUCER_MEMORY, 100 * PRODUCER_BYTES);
  private final List<String> users = new ArrayList<>(List.of("alice", "mallory"));

  @Test
  void floodOnManyTopicsLeavesRoomForOtherUsers() {
    for (int topic = 0; topic < 10; topic++) {
      var table = table("t" + topic);
      for (int number = 0; number < 100; number++) {
        store(table, ProducerIdOwner.assign("mallory", number));
      }
      for (int untagged = 0; untagged < 100; untagged++) {
        store(table, untagged);
      }
    }
    assertThat(quota.used("mallory")).isEqualTo(75 * PRODUCER_BYTES);
    assertThat(store(table("t0"), ProducerIdOwner.assign("alice", 1))).isTrue();
  }

  @Test
  void deletedUserIsRefundedWhenItsProducersExpire() {
    var table = table("t");
    store(table, ProducerIdOwner.assign("mallory", 1));
    users.remove("mallory");
    table.expire(1);
    assertThat(quota.used("mallory")).isZero();
  }

  @Test
  void chargeFollowsTheTableThroughEveryChange() {
    var table = table("t");
    Random random = new Random(1);
    for (int time = 0; time < 20_000; time++) {
      int sequence = random.nextInt(3);
      long producer = ProducerIdOwner.assign(users.get(random.nextInt(2)), random.nextInt(2));
      var id = new BatchId(producer, (short) 0, sequence, sequence);
      switch (random.nextInt(12)) {
        case 0, 1 -> table.accepted(id, "batch");
        case 2, 3 -> table.rejected(id);
        case 4, 5 -> table.applied(id, time, 1, time);
        case 6, 7 -> table.failed(id, "batch", random.nextBoolean());
        case 8 -> table.expire(time - 10);
        case 9 -> table.forgetRejections();
        case 10 -> table.restore(table.toImage(), 0);
        default -> table.clearPending();
      }
      assertThat(quota.total().used())
          .isEqualTo(PRODUCER_BYTES * (table.toImage().size() + table.pendingCount()));
    }
  }

  private ProducerTable<String> table(String topic) {
    return new ProducerTable<>(new ProducerMemory(quota, new ProducerIdOwner(() -> users), topic));
  }

  private static boolean store(ProducerTable<String> table, long producerId) {
    var id = new BatchId(producerId, (short) 0, 0, 0);
    Decision<String> decision = table.decide(id, ByteBuffer.allocate(0), false, Long.MAX_VALUE);
    boolean accepted = decision instanceof Decision.Accept<String>;
    if (accepted) {
      table.applied(id, 0, 1, 0);
    }
    return accepted;
  }
}
