package io.millrace.broker.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.FakeCluster;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests when the coordinator thread wakes, using a manual clock. */
class GroupServiceTest {

  private static final long HOUR_MILLIS = 3_600_000;

  /** A scheduler that counts the tasks that it runs. */
  private final class Wakes implements Scheduler {
    int count;
    int waiting;
    boolean ended;

    @Override
    public long nowMillis() {
      return cluster.scheduler.nowMillis();
    }

    @Override
    public Scheduled schedule(long delayMillis, Runnable task) {
      waiting++;
      Scheduled scheduled =
          cluster.scheduler.schedule(
              delayMillis,
              () -> {
                assertThat(ended).as("the thread has ended").isFalse();
                waiting--;
                count++;
                task.run();
              });
      return () -> {
        waiting--;
        scheduled.cancel();
      };
    }

    /** Advances the clock and returns the number of wake-ups. */
    int during(long millis) {
      int before = count;
      cluster.scheduler.advance(millis);
      return count - before;
    }
  }

  private final FakeCluster cluster = new FakeCluster(2);
  private final Wakes one = new Wakes();
  private final Wakes two = new Wakes();
  private final CoordinatorRuntime runtime = runtime(1, one);
  private final GroupService first = service(1, runtime);

  private CoordinatorRuntime runtime(int broker, Wakes thread) {
    return new CoordinatorRuntime(
        broker, cluster.node(broker).group, () -> true, thread, () -> thread.ended = true);
  }

  private GroupService service(int broker, CoordinatorRuntime on) {
    var service =
        new GroupService(
            on,
            cluster.node(broker).group,
            new Quota(Limit.GROUP_MEMORY, 1 << 30),
            ClusterClock.ofSystem(() -> 0));
    on.add(service);
    return service;
  }

  @BeforeEach
  void start() {
    service(2, runtime(2, two));
    cluster.elect(1);
    for (FakeCluster.Node node : cluster.nodes.values()) {
      int id = node.self.id();
      cluster.join(
          node.metadata.submit(
              Commands.register(
                  Commands.broker(
                      id,
                      node.self.incarnation(),
                      "host" + id,
                      9000,
                      "1",
                      MetadataState.MAX_FEATURE_LEVEL)),
              1000));
    }
    cluster.join(
        cluster
            .node(1)
            .metadata
            .submit(MetadataCommands.setFeatureLevel(MetadataState.MAX_FEATURE_LEVEL), 1000));
    cluster.scheduler.advance(1000);
  }

  private static GroupHeartbeatRequest.Builder beat(String member) {
    return GroupHeartbeatRequest.newBuilder()
        .setGroup("billing")
        .setMember(member)
        .addTopics("orders")
        .setSessionTimeoutMillis(6000)
        .setMaxWaitMillis(2000);
  }

  private static GroupHeartbeatRequest.Builder join(String member) {
    return beat(member).setKind(HeartbeatKind.HEARTBEAT_JOIN);
  }

  /** Accepts at most one response. */
  private static AtomicReference<Message> send(
      GroupService to, GroupHeartbeatRequest.Builder request) {
    AtomicReference<Message> reply = new AtomicReference<>();
    to.heartbeat(
        Heartbeat.of(request.build(), "1.2.3.4", "", false),
        given -> assertThat(reply.getAndSet(given)).as("first reply").isNull());
    return reply;
  }

  /** Joins a member and returns its parked heartbeat. */
  private AtomicReference<Message> joined(String member) {
    AtomicReference<Message> reply = send(first, join(member));
    cluster.scheduler.advance(5);
    long revision = ((GroupHeartbeatResponse) reply.get()).getRevision();
    AtomicReference<Message> poll = send(first, beat(member).setRevision(revision));
    cluster.scheduler.advance(1);
    assertThat(poll.get()).isNull();
    return poll;
  }

  private int members() {
    return cluster.node(2).group.state().groups().get("billing").members().size();
  }

  private static ErrorCode errorOf(AtomicReference<Message> reply) {
    return ErrorCode.of(((BareResponse) reply.get()).getContext().getError().getCode());
  }

  @Test
  void wakesOnlyForMetadataWithoutGroups() {
    assertThat(one.during(HOUR_MILLIS)).isZero();
    assertThat(two.during(HOUR_MILLIS)).isZero();
    assertThat(one.waiting + two.waiting).isZero();
    cluster.elect(2);
    assertThat(one.during(HOUR_MILLIS)).isEqualTo(1);
  }

  @Test
  void wakesOnlyForPollAndSessionTimeouts() {
    AtomicReference<Message> poll = joined("a");
    assertThat(one.during(1998)).isZero();
    assertThat(one.during(1)).isEqualTo(1);
    assertThat(poll.get()).isInstanceOf(GroupHeartbeatResponse.class);
    // The session expires 6 s after the last heartbeat, which is 4 s from now.
    assertThat(one.during(3999)).isZero();
    assertThat(members()).isEqualTo(1);
    assertThat(one.during(10)).as("expiry, proposal result and metadata change").isBetween(2, 4);
    assertThat(members()).isZero();
    assertThat(one.during(HOUR_MILLIS)).isLessThanOrEqualTo(1);
    assertThat(one.during(HOUR_MILLIS)).isZero();
    assertThat(one.waiting).isZero();
    assertThat(two.waiting).isZero();
  }

  @Test
  void nearbyTimeoutsShareWakeUps() {
    List<AtomicReference<Message>> polls = new ArrayList<>();
    for (int i = 0; i < 100; i++) {
      GroupHeartbeatRequest.Builder request = join("m").setGroup("group-" + i);
      AtomicReference<Message> reply = send(first, request);
      cluster.scheduler.advance(5);
      long revision = ((GroupHeartbeatResponse) reply.get()).getRevision();
      polls.add(
          send(
              first,
              request
                  .setKind(HeartbeatKind.HEARTBEAT_STAY)
                  .setRevision(revision)
                  .setMaxWaitMillis(2000)));
    }
    // The polls end between 1,500 and 2,000 ms from now.
    assertThat(polls).allMatch(poll -> poll.get() == null);
    assertThat(one.during(2050)).isBetween(10, 13);
    assertThat(polls).allMatch(poll -> poll.get() instanceof GroupHeartbeatResponse);
  }

  @Test
  void retriesFailedProposalOnTimer() {
    cluster.holdCommits = true;
    AtomicReference<Message> reply = send(first, join("a"));
    cluster.scheduler.advance(5000);
    assertThat(reply.get()).isNull();
    assertThat(one.waiting).isZero();
    cluster.failProposals(true);
    cluster.holdCommits = false;
    cluster.scheduler.advance(99);
    assertThat(reply.get()).isNull();
    cluster.scheduler.advance(5);
    assertThat(reply.get()).isInstanceOf(GroupHeartbeatResponse.class);
  }

  @Test
  void failoverFailsWaitingRequestsAndRestartsSessions() {
    AtomicReference<Message> poll = joined("a");
    cluster.elect(2);
    cluster.scheduler.advance(0);
    assertThat(errorOf(poll)).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(one.waiting).isZero();
    cluster.scheduler.advance(5999);
    assertThat(members()).isEqualTo(1);
    cluster.scheduler.advance(10);
    assertThat(members()).isZero();
  }

  @Test
  void replicaRestartFailsWaitingRequests() {
    AtomicReference<Message> poll = joined("a");
    cluster.node(1).group.replicaRestarts();
    cluster.scheduler.advance(0);
    assertThat(errorOf(poll)).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(one.waiting).isZero();
  }

  @Test
  void closeRespondsToAcceptedRequestsBeforeStopping() {
    AtomicReference<Message> poll = joined("a");
    AtomicReference<Message> joining = send(first, join("b"));
    runtime.close();
    runtime.close();
    AtomicReference<Message> late = send(first, join("c"));
    assertThat(errorOf(late)).isEqualTo(ErrorCode.SHUTTING_DOWN);
    assertThat(joining.get()).isNull();
    cluster.scheduler.advance(HOUR_MILLIS);
    assertThat(errorOf(poll)).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(errorOf(joining)).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(one.ended).isTrue();
    assertThat(one.waiting).isZero();
  }

  @Test
  void ticksContinueAfterFailedStep() {
    AtomicReference<Message> poll = joined("a");
    first.list(
        groups -> {
          throw new IllegalStateException("callback failure");
        });
    cluster.scheduler.advance(2100);
    assertThat(poll.get()).isInstanceOf(GroupHeartbeatResponse.class);
    cluster.scheduler.advance(4000);
    assertThat(members()).isZero();
  }
}
