package io.millrace.client.internal.fetch;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.TopicInfo;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Who is asked when there is not credit for all. */
class FetchPlannerTest {

  private static final GroupIdentity MEMBER = new GroupIdentity("g", "m");

  private final List<Cursor> cursors = new ArrayList<>();
  private final List<InFlightFetch> underWay = new ArrayList<>();
  private FetchPlanner plan = plan(1);

  private static FetchPlanner plan(int prefetch) {
    ReaderConfig config = new ReaderConfig().withPrefetchRecords(prefetch);
    return new FetchPlanner(config, new FetchSizeLimit(config), null, MEMBER);
  }

  /** A partition for each broker, the first one's led by broker 1. */
  private ClusterView view(int brokers) {
    return view(brokers, brokers);
  }

  private ClusterView view(int partitions, int brokers) {
    TopicInfo.Builder topic =
        TopicInfo.newBuilder().setName("t").setId(ByteString.copyFromUtf8("id"));
    Map<Integer, BrokerAddress> addresses = new HashMap<>();
    for (int p = 0; p < partitions; p++) {
      int leader = 1 + p % brokers;
      topic.addPartitions(PartitionInfo.newBuilder().setPartition(p).setLeader(leader).setTerm(1));
      addresses.put(leader, new BrokerAddress("localhost", leader));
      Cursor cursor = new Cursor(new TopicPartition("t", p));
      cursor.seek(0);
      cursor.mayHaveBacklog = false;
      cursors.add(cursor);
    }
    return new ClusterView(1, addresses, Map.of("t", TopicView.of(topic.build(), null)), 1);
  }

  private List<InFlightFetch> look(ClusterView view) {
    List<InFlightFetch> calls = plan.plan(cursors, underWay, 0, view, Ticks.now());
    for (InFlightFetch call : calls) {
      underWay.add(call);
      call.parts().forEach(part -> part.cursor().fetch = call);
    }
    return calls;
  }

  private void answerAll() {
    underWay.clear();
    cursors.forEach(cursor -> cursor.fetch = null);
  }

  /** However many looks come while the only credit is on its way: their number decides nothing. */
  @Test
  void withCreditForOneAllBrokersAreAskedInTurn() {
    for (int looks = 0; looks < 4; looks++) {
      cursors.clear();
      ClusterView view = view(3);
      List<Integer> asked = new ArrayList<>();
      for (int round = 0; round < 9; round++) {
        List<InFlightFetch> calls = look(view);
        assertThat(calls).hasSize(1);
        asked.add(calls.get(0).broker());
        for (int i = 0; i < looks; i++) {
          assertThat(look(view)).isEmpty();
        }
        answerAll();
      }
      for (int round = 0; round + 3 <= asked.size(); round++) {
        assertThat(asked.subList(round, round + 3)).containsExactlyInAnyOrder(1, 2, 3);
      }
    }
  }

  /** A long poll to another broker has all credit by then, and may find nothing for long. */
  @Test
  void whoCouldNotBeAskedIsAskedAtOnceWhenItCan() {
    ClusterView view = view(2);
    cursors.get(0).notBeforeNanos = Ticks.now() + 60_000_000_000L;
    assertThat(look(view)).singleElement().satisfies(c -> assertThat(c.broker()).isEqualTo(2));
    cursors.get(0).notBeforeNanos = 0;
    assertThat(look(view))
        .singleElement()
        .satisfies(
            call -> {
              assertThat(call.broker()).isEqualTo(1);
              assertThat(call.request().getMaxWaitMillis()).isZero();
            });
  }

  /** A broker can release nothing in a request where all could be with the application. */
  @Test
  void ofManyThatAreKeptBackEachIsAskedForAloneInTurn() {
    ClusterView view = view(3, 1);
    cursors.forEach(cursor -> cursor.fetchOffset = 20);
    List<Integer> asked = new ArrayList<>();
    for (int round = 0; round < 9; round++) {
      InFlightFetch call = look(view).get(0);
      assertThat(call.parts()).hasSize(1);
      assertThat(call.request().getPrefetchRecords()).isEqualTo(1);
      assertThat(call.request().getInFlightRecords()).isEqualTo(20);
      asked.add(call.request().getPartitions(0).getPartition());
      answerAll();
    }
    assertThat(asked).startsWith(asked.subList(3, 9).toArray(Integer[]::new));
    assertThat(asked.subList(0, 3)).containsExactlyInAnyOrder(0, 1, 2);
  }

  /** A fetch that waits for new records would keep it from going on when it has room again. */
  @Test
  void whatIsAtItsCapIsLeftOutAndAskedBesideTheOthersWhenItHasRoom() {
    plan = plan(2);
    ClusterView view = view(2, 1);
    Cursor capped = cursors.get(0);
    capped.cap = 1;
    capped.fetchOffset = 1;
    capped.deliverUpTo = 1;
    assertThat(look(view))
        .singleElement()
        .satisfies(
            call -> {
              assertThat(call.parts())
                  .extracting(InFlightFetch.Part::cursor)
                  .doesNotContain(capped);
              assertThat(call.request().getMaxWaitMillis()).isPositive();
            });
    capped.position = 1;
    assertThat(look(view))
        .singleElement()
        .satisfies(
            call -> {
              assertThat(call.parts()).extracting(InFlightFetch.Part::cursor).containsOnly(capped);
              assertThat(call.request().getMaxWaitMillis()).isZero();
            });
  }
}
