package io.millrace.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.fake.Fault;
import io.millrace.common.ErrorCode;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.HeartbeatKind;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

/** Tests members that join, leave, crash or are slow. */
class ConsumerMembershipTest extends ConsumerFixture {

  @Test
  void slowHandlerKeepsItsMembership() {
    produce("one", 0, 0, 2);
    ConsumerConfig config = config("one").sessionTimeout(Duration.ofMillis(500)).build();
    CountDownLatch goOn = new CountDownLatch(1);
    Subscription consumer =
        client.subscribe(
            config,
            record -> {
              goOn.await();
              see(record);
            });
    await().until(() -> consumer.health().contains("handling offset 0 of one-0 for"));
    String member = cluster.members("g").get(0);
    // A session lasts for three heartbeats.
    int before = cluster.seen(ApiKind.GROUP_HEARTBEAT).size();
    await().until(() -> cluster.seen(ApiKind.GROUP_HEARTBEAT).size() > before + 4);
    goOn.countDown();
    await().until(() -> seen.size() == 2);
    assertThat(cluster.members("g")).containsExactly(member);
    assertThat(seen).containsExactly("v0", "v1");
    assertThat(joins()).isEqualTo(1);
  }

  private long joins() {
    return cluster.seen(ApiKind.GROUP_HEARTBEAT).stream()
        .filter(
            s -> ((GroupHeartbeatRequest) s.request()).getKind() == HeartbeatKind.HEARTBEAT_JOIN)
        .count();
  }

  /** Otherwise the member's partitions would stall until its session expires. */
  @Test
  void retriesTheLeaveRequest() {
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> cluster.members("g").size() == 1);
    AtomicInteger rejected = new AtomicInteger();
    cluster.script(
        (broker, kind, request) ->
            request instanceof GroupHeartbeatRequest heartbeat
                    && heartbeat.getKind() == HeartbeatKind.HEARTBEAT_LEAVE
                    && rejected.incrementAndGet() <= 2
                ? Fault.reject(ErrorCode.NOT_LEADER)
                : Fault.NONE);

    consumer.close();

    assertThat(rejected).hasValue(3);
    assertThat(cluster.members("g")).isEmpty();
  }

  @Test
  void closingMemberDoesNotFloodTheCoordinator() throws Exception {
    produce("t", 0, 0, 1);
    CountDownLatch goOn = new CountDownLatch(1);
    Subscription closing =
        client.subscribe(
            config("t").build(),
            record -> {
              see(record);
              goOn.await();
            });
    await().until(() -> seen.size() == 1);
    Thread close = new Thread(() -> closing.close(Duration.ofHours(1)));
    close.start();
    await().until(() -> closing.assignment().size() <= 1);
    Subscription next = other().subscribe(config("t").build(), record -> {});
    await().until(() -> next.assignment().size() >= 2);
    int before = cluster.seen(ApiKind.GROUP_HEARTBEAT).size();
    await()
        .during(Duration.ofMillis(300))
        .until(() -> cluster.seen(ApiKind.GROUP_HEARTBEAT).size() - before < 15);
    goOn.countDown();
    close.join();
    await().until(() -> next.assignment().size() == 6);
  }

  /** This happens in a rolling restart. */
  @Test
  void closeCompletesAReleaseThatWasWaitingForAPoll() throws Exception {
    cluster.createTopic("early", 1);
    cluster.createTopic("late", 1);
    produce("late", 0, 0, 1);
    Consumer<byte[], byte[]> one = client.consumer(config("early", "late").build());
    Consumer<byte[], byte[]> two = other().consumer(config("early", "late").build());
    await().until(() -> one.assignment().size() == 1 && two.assignment().size() == 1);
    TopicPartition late = new TopicPartition("late", 0);
    Consumer<byte[], byte[]> owner = one.assignment().contains(late) ? one : two;
    Consumer<byte[], byte[]> next = owner == one ? two : one;
    assertThat(poll(owner)).hasSize(1);
    // The remaining partition is reassigned to the member that does not own it.
    cluster.deleteTopic("early");
    await().until(() -> next.health().contains("waiting for other members to release"));
    owner.close(Duration.ofHours(1));
    assertThat(poll(next)).hasSize(1);
  }

  @Test
  void rebalanceCausesNoDuplicates() {
    for (int p = 0; p < 6; p++) {
      produce("t", p, p * 1_000, 100);
    }
    Subscription first = client.subscribe(config("t").workers(2).build(), this::see);
    await().until(() -> seen.size() > 20);
    Subscription second = other().subscribe(config("t").workers(2).build(), this::see);
    await().until(() -> second.assignment().size() == 3 && first.assignment().size() == 3);
    await().until(() -> seen.size() == 600);
    assertThat(seen).doesNotHaveDuplicates();
    Set<TopicPartition> both = new HashSet<>(first.assignment());
    both.addAll(second.assignment());
    assertThat(both).hasSize(6);

    second.close();
    await().until(() -> first.assignment().size() == 6);
    for (int p = 0; p < 6; p++) {
      produce("t", p, 10_000 + p * 1_000, 10);
    }
    await().until(() -> seen.size() == 660);
    assertThat(seen).doesNotHaveDuplicates();
  }

  @Test
  void partitionsOfADeadMemberAreReassigned() {
    Subscription first = client.subscribe(config("t").build(), this::see);
    MillraceClient dying = other();
    Subscription second = dying.subscribe(config("t").build(), this::see);
    await().until(() -> second.assignment().size() == 3 && first.assignment().size() == 3);
    Set<TopicPartition> kept = first.assignment();
    Records.crash(dying);
    await().until(() -> first.assignment().size() == 6);
    assertThat(first.assignment()).containsAll(kept);
    for (int p = 0; p < 6; p++) {
      produce("t", p, p, 1);
    }
    await().until(() -> seen.size() == 6);
  }

  @Test
  void fencedOwnerStopsAndDoesNotCommit() {
    produce("one", 0, 0, 3);
    CountDownLatch inHandler = new CountDownLatch(1);
    CountDownLatch goOn = new CountDownLatch(1);
    List<TopicPartition> lost = Collections.synchronizedList(new ArrayList<>());
    Subscription consumer =
        client.subscribe(
            config("one")
                .rebalanceListener(
                    new RebalanceListener() {
                      @Override
                      public void onLost(TopicPartition partition) {
                        lost.add(partition);
                      }
                    })
                .build(),
            record -> {
              see(record);
              inHandler.countDown();
              goOn.await();
            });
    await().until(() -> inHandler.getCount() == 0);
    long epoch = cluster.claimEpoch("g", "one", 0);
    cluster.fence("g", "one", 0, epoch + 500);
    produce("one", 0, 3, 1);
    await().until(() -> lost.size() == 1);
    // The member reports the fence and receives a higher epoch.
    await().until(() -> cluster.claimEpoch("g", "one", 0) > epoch + 500);
    assertThat(committed("one", 0)).isZero();
    goOn.countDown();
    await().until(() -> committed("one", 0) == 4);
    assertThat(consumer.stats().staleResults()).isEqualTo(1);
    assertThat(seen).containsExactlyInAnyOrder("v0", "v0", "v1", "v2", "v3");
  }

  /** Records rebalance events. */
  private final class RecordingListener implements RebalanceListener {
    @Override
    public void onAssigned(TopicPartition partition, long offset) {
      seen.add("assigned");
    }

    @Override
    public void onReleased(TopicPartition partition) {
      seen.add("released");
    }

    @Override
    public void onLost(TopicPartition partition) {
      seen.add("lost");
    }
  }

  @Test
  void reportsAPartitionLostWhileItIsReclaimed() {
    client.subscribe(
        config("one").rebalanceListener(new RecordingListener()).build(), record -> {});
    await().until(() -> seen.size() == 1);
    cluster.script(
        (broker, kind, request) ->
            switch (kind) {
              case FETCH -> Fault.rejectEach(ErrorCode.NOT_CLAIMED);
              case CLAIM -> Fault.rejectEach(ErrorCode.NOT_READY);
              default -> Fault.NONE;
            });
    int claims = cluster.seen(ApiKind.CLAIM).size();
    await().until(() -> cluster.seen(ApiKind.CLAIM).size() > claims);
    cluster.removeMember("g", cluster.members("g").get(0));
    await().until(() -> seen.size() == 2);
    cluster.script((broker, kind, request) -> Fault.NONE);
    await().until(() -> seen.size() == 3);
    assertThat(seen).containsExactly("assigned", "lost", "assigned");
  }

  @Test
  void reportsNoReleaseWithoutAnAssignment() {
    cluster.script(
        (broker, kind, request) -> kind == ApiKind.CLAIM ? new Fault.Delay(300, true) : Fault.NONE);
    ConsumerConfig config = config("one").rebalanceListener(new RecordingListener()).build();
    Subscription early = client.subscribe(config, record -> {});
    await().until(() -> cluster.seen(ApiKind.CLAIM).size() == 1);
    early.close();
    Subscription next = client.subscribe(config, record -> {});
    await().until(() -> next.assignment().size() == 1);
    next.close();
    await().until(() -> seen.contains("assigned") && seen.size() >= 2);
    assertThat(seen).containsExactly("assigned", "released");
  }

  @Test
  void removedMemberRejoins() {
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> consumer.assignment().size() == 1);
    cluster.removeMember("g", cluster.members("g").get(0));
    await().until(() -> joins() >= 2 && consumer.assignment().size() == 1);
    produce("one", 0, 0, 5);
    await().until(() -> seen.size() == 5);
  }

  @Test
  void problemEndsWhenTheCoordinatorIsBackInsteadOfWithTheNextLongPoll() {
    var config = config("one").sessionTimeout(Duration.ofHours(1)).build();
    Subscription consumer = client.subscribe(config, this::see);
    produce("one", 0, 0, 1);
    await().until(() -> committed("one", 0) == 1);
    cluster.broker(1).stop();
    await().until(() -> consumer.health().contains("without a coordinator"));
    cluster.broker(1).start();
    await().until(() -> !consumer.health().contains("without a coordinator"));
  }

  @Test
  void keepsConsumingDuringCoordinatorFailover() {
    Subscription consumer = client.subscribe(config("one").build(), this::see);
    await().until(() -> consumer.assignment().size() == 1);
    cluster.broker(1).stop();
    cluster.moveLeader("one", 0, 2);
    produce("one", 0, 0, 5);
    await().until(() -> seen.size() == 5);
    await().until(() -> consumer.health().contains("without a coordinator"));
    cluster.coordinator(2);
    await().until(() -> !consumer.health().contains("without a coordinator"));
    assertThat(consumer.assignment()).hasSize(1);
    assertThat(seen).containsExactlyElementsOf(numbers(0, 5));
    cluster.broker(1).start();
  }

  @Test
  void staticMemberReplacesItsPredecessor() {
    ConsumerConfig config = config("t").instanceId("one").build();
    Subscription old = client.subscribe(config, this::see);
    await().until(() -> old.assignment().size() == 6);
    Subscription next = other().subscribe(config, this::see);
    await().until(() -> next.assignment().size() == 6);
    assertThat(cluster.members("g")).hasSize(1);
  }
}
