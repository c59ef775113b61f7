package io.millrace.kafka.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.common.Account;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.errors.CoordinatorLoadInProgressException;
import org.junit.jupiter.api.Test;

class OffsetReadBudgetTest {
  private static final Account MALLORY = new Account("user mallory", false);
  private static final Account ALICE = new Account("user alice", false);
  private static final int ALL_PARTITIONS = 50_000;

  private final OffsetReadBudget budget = new OffsetReadBudget();

  @Test
  void floodOfLargeReadsWaitsAndLeavesRoomForOtherUsers() {
    var first = new CompletableFuture<String>();
    budget.run(MALLORY, ALL_PARTITIONS, () -> first);
    budget.run(MALLORY, ALL_PARTITIONS, CompletableFuture::new);

    assertThatThrownBy(() -> read(MALLORY)).isInstanceOf(CoordinatorLoadInProgressException.class);
    assertThat(read(ALICE)).isCompletedWithValue("offsets");

    first.completeExceptionally(new IllegalStateException("no leader"));
    assertThat(read(MALLORY)).isCompletedWithValue("offsets");
  }

  @Test
  void readThatThrowsReleasesItsCharge() {
    for (int i = 0; i < 10; i++) {
      CompletableFuture<String> failed =
          budget.run(
              ALICE,
              ALL_PARTITIONS,
              () -> {
                throw new IllegalStateException("closed");
              });
      assertThat(failed).isCompletedExceptionally();
    }
  }

  private CompletableFuture<String> read(Account account) {
    return budget.run(account, ALL_PARTITIONS, () -> CompletableFuture.completedFuture("offsets"));
  }
}
