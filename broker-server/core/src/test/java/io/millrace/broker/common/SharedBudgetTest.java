package io.millrace.broker.common;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class SharedBudgetTest {

  private final SharedBudget budget = new SharedBudget(1000, 32);

  private static Account user(int number) {
    return new Account("user " + number, false);
  }

  private int takeAll(Account account) {
    int taken = 0;
    while (budget.tryAcquire(account, 1)) {
      taken++;
    }
    return taken;
  }

  @Test
  void eachUserLeavesHalfAndOnlyAnAdministratorGetsTheReserve() {
    assertThat(IntStream.range(0, 11).map(number -> takeAll(user(number))).toArray())
        .containsExactly(500, 250, 125, 63, 31, 16, 8, 4, 2, 1, 0);
    assertThat(takeAll(new Account("user admin", true))).isEqualTo(32);
  }

  @Test
  void releaseRestoresTheShare() {
    assertThat(takeAll(user(1))).isEqualTo(500);
    assertThat(budget.describeUse(user(1)))
        .startsWith("500 of 1000 are in use, 500 of them by user 1");
    budget.release(user(1), 200);
    assertThat(takeAll(user(1))).isEqualTo(200);
    budget.release(user(1), 500);
    assertThat(budget.used()).isZero();
    assertThat(budget.tryAcquire(user(1), 501)).isFalse();
    assertThat(budget.tryAcquire(user(1), 500)).isTrue();
  }
}
