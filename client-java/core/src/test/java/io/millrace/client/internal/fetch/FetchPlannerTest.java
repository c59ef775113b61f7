package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.Prefetch;
import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import java.util.List;
import org.junit.jupiter.api.Test;

class FetchPlannerTest {

  private static InFlightFetch planOne(
      FetchFixture fixture, int waitMillis, Integer... partitions) {
    List<InFlightFetch> fetches = fixture.plan();
    assertThat(fetches).hasSize(1);
    FetchRequest request = fetches.get(0).request();
    assertThat(request.getMaxWaitMillis()).isEqualTo(waitMillis);
    assertThat(request.getPartitionsList())
        .extracting(FetchPartition::getPartition)
        .containsExactly(partitions);
    return fetches.get(0);
  }

  @Test
  void longPollsOnIdleBrokersHoldNoCredit() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000), 3, 3);
    fixture.cursor(0).retryAtNanos = Ticks.NEVER;
    assertThat(fixture.plan()).hasSize(2);
    fixture.cursor(0).seek(0);
    FetchRequest request = planOne(fixture, 0, 0).request();
    assertThat(request.getPartitions(0).getPrefetchRecords()).isEqualTo(1000);
    assertThat(request.getMaxBytes()).isGreaterThan(4 << 20);
  }

  @Test
  void partitionWithNewCreditBypassesLongPollAndRejoinsLater() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(10), 2, 1);
    fixture.cursor(0).unacknowledged = 10;
    InFlightFetch longPoll = planOne(fixture, 500, 1);

    fixture.cursor(0).unacknowledged = 0;
    fixture.respondEmpty(planOne(fixture, 0, 0));
    InFlightFetch shorter = planOne(fixture, 50, 0);
    fixture.respondEmpty(longPoll);
    InFlightFetch shortest = planOne(fixture, 5, 1);
    fixture.respondEmpty(shorter);
    assertThat(fixture.plan()).isEmpty();
    fixture.respondEmpty(shortest);
    planOne(fixture, 500, 0, 1);
  }

  @Test
  void bufferIsRefilledOnlyWhenAtMostHalfFull() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000), 1, 1);
    Cursor.Batch batch = FetchFixture.batch(0, 501, 5000);
    fixture.cursor(0).add(batch);
    assertThat(fixture.plan()).isEmpty();
    fixture.cursor(0).setRemaining(batch, 500);
    planOne(fixture, 0, 0);
  }

  @Test
  void onePartitionCannotFillTheBuffer() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000).withBytes(1000), 2, 1);
    fixture.cursor(0).add(FetchFixture.batch(0, 1, 500));
    planOne(fixture, 500, 1);
  }

  @Test
  void fullBufferStopsFetching() {
    FetchFixture fixture = new FetchFixture(Prefetch.of(1000).withBytes(1000), 2, 1);
    fixture.cursor(0).add(FetchFixture.batch(0, 1, 1000));
    assertThat(fixture.plan()).isEmpty();
  }
}
