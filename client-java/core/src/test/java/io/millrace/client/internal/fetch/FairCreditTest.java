package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.Prefetch;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FairCreditTest {

  @Test
  void matchesDocumentedExample() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000), 4, 1);
    Cursor a = fixture.cursor(0);
    Cursor b = fixture.cursor(1);
    a.mayHaveBacklog = true;
    assertThat(fixture.credit().availableTo(a)).isEqualTo(907);

    a.unacknowledged = 907;
    b.mayHaveBacklog = true;
    fixture.cursor(2).add(FetchFixture.batch(0, 100, 100));
    assertThat(fixture.credit().share()).isEqualTo(450);
    assertThat(fixture.credit().availableTo(b)).isEqualTo(31);

    a.unacknowledged -= 100;
    assertThat(fixture.credit().availableTo(a)).isZero();
    assertThat(fixture.credit().availableTo(b)).isEqualTo(131);
  }

  @ParameterizedTest
  @ValueSource(ints = {2, 12, 64, 1000})
  void loneBusyPartitionGetsMostButNotAllCredit(int partitions) {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000), partitions, 3);
    fixture.cursor(0).mayHaveBacklog = true;
    assertThat(fixture.credit().availableTo(fixture.cursor(0))).isBetween(875, 950);
  }

  @Test
  void lastPartitionGetsCreditAfterAllOthersAreStuck() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000), 12, 3);
    for (Cursor cursor : fixture.state.cursors.values()) {
      cursor.mayHaveBacklog = true;
      cursor.unacknowledged = fixture.credit().availableTo(cursor);
      assertThat(cursor.unacknowledged).isGreaterThanOrEqualTo(10);
    }
    assertThat(fixture.state.unacknowledged()).isEqualTo(1000);
  }

  @Test
  void reservesCreditForPartitionsNotYetClaimed() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000), 1, 1);
    assertThat(fixture.credit().availableTo(fixture.cursor(0))).isEqualTo(1000);
    fixture.state.expectedPartitions = 4;
    assertThat(fixture.credit().availableTo(fixture.cursor(0))).isEqualTo(907);
  }

  @Test
  void pausedAndUnreachablePartitionsGiveUpTheirShare() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(900), 3, 3);
    fixture.state.cursors.values().forEach(cursor -> cursor.mayHaveBacklog = true);
    assertThat(fixture.credit().share()).isEqualTo(300);
    fixture.cursor(1).paused = true;
    fixture.cursor(2).retryLater("connection lost", 0);
    assertThat(fixture.credit().share()).isEqualTo(900);
  }
}
