package io.millrace.broker.raft.refill;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.raft.message.StoredHealth;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Tests the limit that an operator sets on data loss. */
@Timeout(60)
class PermittedLossTest {

  @Test
  void neverDiscardsRecordsBelowPermittedOffset() throws Exception {
    RefillLife life = new RefillLife(RefillLife.Kind.GIVEN_UP, 1);
    long lost = life.lostFrom();
    assertThat(lost).isPositive();
    life.permitLossFrom(lost + 1);
    assertThatThrownBy(life::start)
        .isInstanceOf(AssertionError.class)
        .hasMessageContaining("only records before offset " + lost + " can be kept")
        .hasMessageContaining("(loss is permitted from offset " + (lost + 1) + ")");
    life.died();
    assertThat(life.health()).as("health is unchanged").isEqualTo(StoredHealth.STORED_DAMAGED);

    life.permitLossFrom(lost);
    life.start();
    life.check();
    life.died();
  }
}
