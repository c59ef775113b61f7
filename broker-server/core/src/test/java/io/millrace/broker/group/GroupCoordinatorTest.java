package io.millrace.broker.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Int64Value;
import com.google.protobuf.Message;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.UpdateGroup;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.MemberEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Failure;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.GroupPhase;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import io.millrace.protocol.message.MemberNote;
import io.millrace.protocol.message.RejectedClaim;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GroupCoordinatorTest {

  private static final String GROUP = "billing";
  private static final UUID ORDERS = new UUID(1, 1);

  /** A request and its response. */
  private static final class Call implements RequestHandle {
    Message reply;

    ErrorCode error() {
      return reply instanceof BareResponse bare
          ? ErrorCode.of(bare.getContext().getError().getCode())
          : ErrorCode.NONE;
    }

    String text() {
      return ((BareResponse) reply).getContext().getError().getText();
    }

    GroupHeartbeatResponse assignment() {
      return (GroupHeartbeatResponse) reply;
    }

    List<Integer> assigned() {
      return assignment().getAssignedList().stream().map(AssignedPartition::getPartition).toList();
    }

    List<Integer> pending() {
      return assignment().getPendingList().stream().map(AssignedPartition::getPartition).toList();
    }
  }

  private final List<ClusterTopics.Topic> topics = new ArrayList<>();
  private final Map<String, ConsumerGroupEntry> entries = new TreeMap<>();
  private final Deque<Effect> proposals = new ArrayDeque<>();
  private final Quota memory = new Quota(Limit.GROUP_MEMORY, 1 << 30);
  private String user = Quota.ANONYMOUS;
  private GroupCoordinator coordinator = new GroupCoordinator(memory);
  private GroupCoordinator.View view;
  private long index = 100;
  private long term;
  private long now = 50_000;

  @BeforeEach
  void start() {
    topics.add(new ClusterTopics.Topic(ORDERS, "orders", 4));
    changed();
    perform(coordinator.started(view, ++term, now));
  }

  private void changed() {
    view = new GroupCoordinator.View(new TreeMap<>(entries), ClusterTopics.of(topics));
  }

  private void perform(List<Effect> effects) {
    for (Effect effect : effects) {
      if (effect instanceof Effect.Respond reply) {
        Call call = (Call) reply.handle();
        assertThat(call.reply).as("first reply").isNull();
        call.reply = reply.response();
      } else {
        proposals.add(effect);
      }
    }
  }

  /** Commits proposals until none is left. */
  private void commit() {
    while (!proposals.isEmpty()) {
      MetadataCommand next = ((Effect.Propose) proposals.remove()).command();
      index++;
      if (next.hasUpdateGroup()) {
        UpdateGroup command = next.getUpdateGroup();
        ConsumerGroupEntry entry = ConsumerGroupEntry.apply(entries.get(GROUP), index, command);
        entries.put(GROUP, entry);
      }
      changed();
      perform(coordinator.onProposalResult(view, GROUP, ProposalResult.applied(index), now));
    }
  }

  private void pass(long millis) {
    for (long left = millis; left > 0; left -= 50) {
      now += Math.min(50, left);
      perform(coordinator.tick(view, now));
      commit();
    }
  }

  private static GroupHeartbeatRequest.Builder beat(String member) {
    return GroupHeartbeatRequest.newBuilder()
        .setGroup(GROUP)
        .setMember(member)
        .addTopics("orders")
        .setSessionTimeoutMillis(6000)
        .setMaxWaitMillis(2000);
  }

  private static GroupHeartbeatRequest.Builder join(String member) {
    return beat(member).setKind(HeartbeatKind.HEARTBEAT_JOIN);
  }

  /** Builds the heartbeat that acknowledges a response. */
  private static GroupHeartbeatRequest.Builder after(String member, Call call) {
    GroupHeartbeatRequest.Builder request =
        beat(member).setRevision(call.assignment().getRevision());
    call.assignment().getAssignedList().forEach(each -> request.addHeld(held(each)));
    return request;
  }

  private static HeldPartition held(AssignedPartition each) {
    return HeldPartition.newBuilder()
        .setTopicId(each.getTopicId())
        .setPartition(each.getPartition())
        .setClaimEpoch(each.getClaimEpoch())
        .build();
  }

  private Call send(GroupHeartbeatRequest.Builder request) {
    Heartbeat.validate(request.build());
    Call call = new Call();
    perform(
        coordinator.heartbeat(
            view, Heartbeat.of(request.build(), "1.2.3.4", user, false), call, now));
    return call;
  }

  private Call joined(String member) {
    Call call = send(join(member));
    commit();
    return call;
  }

  @ParameterizedTest
  @CsvSource({"false, 1", "true, 2"})
  void defaultKeepsTopicsTogetherExceptForKafkaMembers(boolean kafka, long owners) {
    topics.add(new ClusterTopics.Topic(new UUID(1, 2), "small-a", 1));
    topics.add(new ClusterTopics.Topic(new UUID(1, 3), "small-b", 1));
    // Native members may take over an empty group that Kafka's members have used.
    var usedByKafka = ClassicGroupImage.newBuilder().setConsumerProtocol(true);
    var update = UpdateGroup.newBuilder().setGroup(GROUP).setClassic(usedByKafka);
    entries.put(GROUP, ConsumerGroupEntry.apply(null, index, update.build()));
    changed();
    var joins =
        Stream.of("a", "b")
            .map(id -> join(id).clearTopics().addPatterns("small-*").build())
            .map(request -> Heartbeat.of(request, "1.2.3.4", user, kafka))
            .map(heartbeat -> new PendingJoins.Waiting(heartbeat, new Call()))
            .toList();

    ConsumerGroupEntry next =
        Rebalance.of(GROUP, entries.get(GROUP), Set.of(), id -> null, joins, view.topics()).next();

    assertThat(next.assignor()).isEqualTo("sticky");
    assertThat(next.members().values().stream().filter(m -> !m.target().isEmpty()).count())
        .isEqualTo(owners);
  }

  @Test
  void firstJoinNeedsOneEntry() {
    Call first = send(join("a"));
    assertThat(first.reply).isNull();
    commit();
    assertThat(first.assigned()).containsExactly(0, 1, 2, 3);
    assertThat(first.assignment().getAssignedList())
        .allMatch(each -> each.getClaimEpoch() == 101 && !each.getFromStart());
    assertThat(first.assignment().getHeartbeatMillis()).isEqualTo(2000);
    assertThat(first.assignment().getEpoch()).isEqualTo(101);
  }

  @Test
  void movesPartitionOnlyAfterRelease() {
    Call a = joined("a");
    Call waiting = send(after("a", a));
    assertThat(waiting.reply).isNull();
    Call b = joined("b");
    assertThat(b.assigned()).isEmpty();
    assertThat(b.pending()).containsExactly(2, 3);
    // Retained partitions keep their claim epoch.
    assertThat(waiting.assigned()).containsExactly(0, 1);
    assertThat(waiting.assignment().getAssignedList())
        .allMatch(each -> each.getClaimEpoch() == 101);
    Call poll = send(after("b", b));
    GroupHeartbeatRequest.Builder still = after("a", waiting);
    a.assignment().getAssignedList().subList(2, 4).forEach(each -> still.addHeld(held(each)));
    Call aPoll = send(still);
    assertThat(poll.reply).isNull();
    send(after("a", waiting).addHeld(held(a.assignment().getAssigned(3))));
    assertThat(aPoll.reply).isNotNull();
    assertThat(poll.assigned()).containsExactly(2);
    assertThat(poll.pending()).containsExactly(3);
    assertThat(poll.assignment().getAssigned(0).getClaimEpoch()).isEqualTo(102);
  }

  @Test
  void unacknowledgedAssignmentCountsAsOwned() {
    Call a = joined("a");
    assertThat(a.assigned()).hasSize(4);
    // Member a reports no partitions but has not acknowledged the response.
    Call again = send(beat("a"));
    assertThat(again.assigned()).hasSize(4);
    Call b = joined("b");
    assertThat(b.assigned()).isEmpty();
    assertThat(b.pending()).hasSize(2);
  }

  @Test
  void longPollEndsAfterAThirdOfTheSession() {
    Call a = joined("a");
    Call poll = send(after("a", a).setMaxWaitMillis(60_000));
    pass(1950);
    assertThat(poll.reply).isNull();
    pass(100);
    assertThat(poll.assignment().getRevision()).isEqualTo(a.assignment().getRevision());
    assertThat(poll.assigned()).hasSize(4);
  }

  @Test
  void sessionExpiryFreesPartitions() {
    joined("a");
    Call b = joined("b");
    now += 100;
    Call poll = send(after("b", b).setMaxWaitMillis(2000));
    pass(2000);
    poll = send(after("b", poll));
    pass(2000);
    poll = send(after("b", poll));
    pass(1900);
    assertThat(poll.assigned()).containsExactly(0, 1, 2, 3);
    Call late = send(beat("a"));
    assertThat(late.error()).isEqualTo(ErrorCode.UNKNOWN_MEMBER);
    assertThat(late.text()).contains("billing", "Member a", "Rejoin");
  }

  @Test
  void leaveReassignsImmediately() {
    joined("a");
    Call b = joined("b");
    Call poll = send(after("b", b));
    Call left = send(beat("a").setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    assertThat(left.reply).isNull();
    commit();
    assertThat(left.error()).isEqualTo(ErrorCode.NONE);
    assertThat(poll.assigned()).containsExactly(0, 1, 2, 3);
    Call again = send(beat("a").setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    assertThat(again.error()).isEqualTo(ErrorCode.NONE);
  }

  @Test
  void releaseTimeoutFreesPartitions() {
    Call a = send(join("a").setReleaseTimeoutMillis(1000));
    commit();
    Call b = joined("b");
    Call poll = send(after("b", b));
    send(after("a", a).setReleaseTimeoutMillis(1000));
    pass(900);
    assertThat(poll.reply).isNull();
    pass(200);
    assertThat(poll.assigned()).containsExactly(2, 3);
  }

  @Test
  void everyJoinGetsNewEpochs() {
    Call a = joined("a");
    send(beat("a").setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    commit();
    Call again = joined("a");
    assertThat(again.assignment().getAssigned(0).getClaimEpoch())
        .isGreaterThan(a.assignment().getAssigned(0).getClaimEpoch());
  }

  @Test
  void joinsDuringAProposalShareTheNextEntry() {
    Call a = send(join("a"));
    Call b = send(join("b"));
    Call c = send(join("c"));
    assertThat(proposals).hasSize(1);
    commit();
    assertThat(index).isEqualTo(102);
    assertThat(a.assigned()).hasSize(4);
    assertThat(b.pending().size() + c.pending().size()).isEqualTo(2);
  }

  @Test
  void retriesFailedAndStaleProposals() {
    Call a = send(join("a"));
    proposals.clear();
    ProposalResult failed =
        ProposalResult.failed(new Failure(ErrorCode.REQUEST_TIMEOUT, "no quorum"));
    perform(coordinator.onProposalResult(view, GROUP, failed, now));
    assertThat(proposals).isEmpty();
    now += 150;
    perform(coordinator.tick(view, now));
    assertThat(proposals).hasSize(1);
    proposals.clear();
    perform(coordinator.onProposalResult(view, GROUP, ProposalResult.outdated(), now));
    commit();
    assertThat(a.assigned()).hasSize(4);
  }

  @Test
  void restartedStaticMemberKeepsPartitionsWithNewEpochs() {
    Call old = send(join("a1").setInstance("pod-1"));
    commit();
    Call other = joined("b");
    Call poll = send(after("a1", old).setInstance("pod-1"));
    Call idle = send(after("b", other));
    Call next = send(join("a2").setInstance("pod-1"));
    commit();
    assertThat(next.assigned()).containsExactly(0, 1);
    assertThat(next.assignment().getAssigned(0).getClaimEpoch())
        .isGreaterThan(old.assignment().getAssigned(0).getClaimEpoch());
    assertThat(poll.reply).isNotNull();
    Call oldAgain = send(beat("a1").setInstance("pod-1"));
    assertThat(oldAgain.error()).isEqualTo(ErrorCode.MEMBER_FENCED);
    // Member b's target is unchanged, and is free now that the old instance is fenced.
    assertThat(idle.assigned()).containsExactly(2, 3);
  }

  /** The session has expired, but the removal is not committed yet. */
  @Test
  void staticMemberDoesNotFenceItself() {
    send(join("a1").setInstance("pod-1"));
    commit();
    now += 10_000;
    perform(coordinator.tick(view, now));
    assertThat(proposals).hasSize(1);
    Call late = send(beat("a1").setInstance("pod-1"));
    assertThat(late.error()).isEqualTo(ErrorCode.UNKNOWN_MEMBER);
  }

  @Test
  void newTopicMatchingPatternStartsFromBeginning() {
    Call a = send(join("a").clearTopics().addPatterns("or*s").addExcluded("*.dead"));
    commit();
    assertThat(a.assigned()).hasSize(4);
    Call poll = send(after("a", a).clearTopics().addPatterns("or*s").addExcluded("*.dead"));
    topics.add(new ClusterTopics.Topic(new UUID(1, 2), "orders.dead", 1));
    topics.add(new ClusterTopics.Topic(new UUID(1, 3), "organs", 2));
    changed();
    perform(coordinator.changed(view, now));
    commit();
    assertThat(poll.assignment().getAssignedList())
        .filteredOn(each -> each.getTopic().equals("organs"))
        .hasSize(2)
        .allMatch(AssignedPartition::getFromStart);
    assertThat(poll.assignment().getAssignedList())
        .filteredOn(each -> each.getTopic().equals("orders"))
        .hasSize(4)
        .noneMatch(AssignedPartition::getFromStart);
    assertThat(poll.assignment().getAssignedList())
        .noneMatch(each -> each.getTopic().equals("orders.dead"));
  }

  @Test
  void exclusionsDoNotApplyToTopicList() {
    topics.add(new ClusterTopics.Topic(new UUID(1, 2), "orders.billing.retry-1", 1));
    topics.add(new ClusterTopics.Topic(new UUID(1, 3), "orders.shipping.retry-1", 1));
    changed();
    Call a =
        send(
            join("a")
                .clearTopics()
                .addTopics("or*.billing.retry-?")
                .addPatterns("or*")
                .addExcluded("*.retry-?"));
    commit();
    assertThat(a.assignment().getAssignedList())
        .extracting(AssignedPartition::getTopic)
        .containsOnly("orders", "orders.billing.retry-1");
  }

  @Test
  void partitionsCreatedWhileGroupIsEmptyStartFromBeginning() {
    send(join("a").addTopics("later"));
    commit();
    send(beat("a").setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    commit();
    topics.set(0, new ClusterTopics.Topic(ORDERS, "orders", 6));
    topics.add(new ClusterTopics.Topic(new UUID(1, 5), "later", 1));
    topics.add(new ClusterTopics.Topic(new UUID(1, 6), "other", 1));
    changed();
    perform(coordinator.changed(view, now));
    commit();
    Call b = send(join("b").addTopics("later").addTopics("other"));
    commit();
    Map<String, Boolean> fromStart = new TreeMap<>();
    b.assignment()
        .getAssignedList()
        .forEach(e -> fromStart.put(e.getTopic() + "-" + e.getPartition(), e.getFromStart()));
    assertThat(fromStart)
        .containsEntry("orders-3", false)
        .containsEntry("orders-4", true)
        .containsEntry("orders-5", true)
        .containsEntry("later-0", true)
        .containsEntry("other-0", false);
  }

  @Test
  void deletedTopicIsUnassigned() {
    Call a = joined("a");
    Call poll = send(after("a", a));
    topics.clear();
    changed();
    perform(coordinator.changed(view, now));
    commit();
    assertThat(poll.assigned()).isEmpty();
    assertThat(entries.get(GROUP).topics()).isEmpty();
  }

  @Test
  void subscriptionChangeRebalances() {
    topics.add(new ClusterTopics.Topic(new UUID(1, 2), "returns", 1));
    changed();
    Call a = joined("a");
    Call next = send(after("a", a).clearTopics().addTopics("returns"));
    commit();
    assertThat(next.assignment().getAssignedList())
        .extracting(AssignedPartition::getTopic)
        .containsExactly("returns");
    assertThat(next.assignment().getAssigned(0).getFromStart()).isFalse();
  }

  @Test
  void failoverRestartsSessionsAndMovesNothing() {
    Call a = joined("a");
    Call b = joined("b");
    send(after("b", b));
    now += 5900;
    coordinator = new GroupCoordinator(memory);
    perform(coordinator.started(view, ++term, now));
    pass(5900);
    assertThat(entries.get(GROUP).epoch()).isEqualTo(102);
    Call poll = send(after("a", a));
    // Partitions 2 and 3 were moving to b, so a must confirm their release.
    assertThat(poll.assigned()).containsExactly(0, 1);
    pass(200);
    assertThat(entries.get(GROUP).members()).containsOnlyKeys("a");
  }

  @Test
  void failoverWaitsForUnfinishedRelease() {
    Call a = joined("a");
    Call b = joined("b");
    coordinator = new GroupCoordinator(memory);
    perform(coordinator.started(view, ++term, now));
    Call first = send(after("b", b));
    assertThat(first.assigned()).isEmpty();
    Call poll = send(after("b", first));
    assertThat(poll.reply).isNull();
    // a still holds all four.
    Call reported = send(after("a", a));
    assertThat(reported.assigned()).containsExactly(0, 1);
    assertThat(poll.reply).isNull();
    send(after("a", reported));
    assertThat(poll.assigned()).containsExactly(2, 3);
  }

  @Test
  void failoverKeepsFinishedHandover() {
    Call a = joined("a");
    Call b = joined("b");
    Call poll = send(after("b", b));
    Call reported = send(after("a", a));
    send(after("a", reported));
    assertThat(poll.assigned()).containsExactly(2, 3);
    // The entry still lists them as releasing.
    coordinator = new GroupCoordinator(memory);
    perform(coordinator.started(view, ++term, now));
    assertThat(send(after("b", poll)).assigned()).containsExactly(2, 3);
  }

  @Test
  void rejectedClaimGetsEpochAboveFence() {
    Call a = joined("a");
    AssignedPartition first = a.assignment().getAssigned(0);
    send(
        after("a", a)
            .addRejected(
                RejectedClaim.newBuilder()
                    .setTopicId(first.getTopicId())
                    .setPartition(0)
                    .setFenceEpoch(5000)));
    commit();
    MemberEntry member = entries.get(GROUP).members().get("a");
    assertThat(member.target().get(new PartitionKey(ORDERS, 0))).isGreaterThan(5000);
    assertThat(member.target().get(new PartitionKey(ORDERS, 1))).isEqualTo(101);
    // The epoch never decreases, even though the log index is lower.
    joined("b");
    assertThat(entries.get(GROUP).epoch()).isGreaterThan(5001);
  }

  /** Advances to the due time and ticks. */
  private void tickWhenDue() {
    now = coordinator.dueMillis();
    perform(coordinator.tick(view, now));
    commit();
  }

  @Test
  void noTimeoutWithoutMembers() {
    assertThat(coordinator.dueMillis()).isEqualTo(GroupCoordinator.NEVER);
    joined("a");
    send(beat("a").setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    commit();
    tickWhenDue();
    assertThat(entries.get(GROUP).members()).isEmpty();
    assertThat(coordinator.dueMillis()).isEqualTo(GroupCoordinator.NEVER);
  }

  @Test
  void schedulesPollAndSessionTimeouts() {
    Call a = joined("a");
    long joinedAt = now;
    assertThat(coordinator.dueMillis()).isEqualTo(joinedAt + 6000);
    now += 300;
    Call poll = send(after("a", a));
    tickWhenDue();
    assertThat(now).isEqualTo(joinedAt + 2300);
    assertThat(poll.reply).isNotNull();
    assertThat(coordinator.dueMillis()).isEqualTo(joinedAt + 6300);
    now = joinedAt + 6299;
    perform(coordinator.tick(view, now));
    assertThat(proposals).isEmpty();
    assertThat(coordinator.dueMillis()).isEqualTo(joinedAt + 6300);
    tickWhenDue();
    assertThat(entries.get(GROUP).members()).isEmpty();
  }

  @Test
  void schedulesReleaseTimeout() {
    Call a = send(join("a").setReleaseTimeoutMillis(1500));
    commit();
    send(after("a", a).setReleaseTimeoutMillis(1500));
    long begin = now;
    Call b = joined("b");
    Call poll = send(after("b", b));
    GroupHeartbeatRequest.Builder still = after("a", a).setReleaseTimeoutMillis(1500);
    send(still);
    while (poll.reply == null && now < begin + 1500) {
      tickWhenDue();
    }
    assertThat(now).isEqualTo(begin + 1500);
    assertThat(poll.assigned()).containsExactly(2, 3);
    perform(coordinator.tick(view, now));
    assertThat(coordinator.dueMillis()).isGreaterThan(now);
  }

  @Test
  void schedulesProposalRetry() {
    Call a = send(join("a"));
    assertThat(coordinator.dueMillis()).isEqualTo(GroupCoordinator.NEVER);
    proposals.remove();
    perform(
        coordinator.onProposalResult(
            view,
            GROUP,
            ProposalResult.failed(new Failure(ErrorCode.NOT_READY, "no majority")),
            now));
    assertThat(proposals).isEmpty();
    assertThat(coordinator.dueMillis()).isEqualTo(now + 100);
    tickWhenDue();
    assertThat(a.assigned()).hasSize(4);
  }

  @Test
  void dropsDeletedGroupWhenHoldEnds() {
    finished(delete());
    assertThat(coordinator.dueMillis()).isLessThanOrEqualTo(now);
    perform(coordinator.tick(view, now));
    assertThat(coordinator.dueMillis()).isEqualTo(GroupCoordinator.NEVER);
    // A heartbeat from a non-member leaves no state either.
    assertThat(send(beat("a")).error()).isEqualTo(ErrorCode.UNKNOWN_MEMBER);
    assertThat(coordinator.dueMillis()).isLessThanOrEqualTo(now);
    perform(coordinator.tick(view, now));
    assertThat(coordinator.dueMillis()).isEqualTo(GroupCoordinator.NEVER);
  }

  private Call fence(boolean deletion, boolean force) {
    Call call = new Call();
    var request = new AdminRequest(GROUP, deletion, force, OptionalLong.empty());
    perform(coordinator.fence(view, request, user, call, now));
    commit();
    return call;
  }

  private Call reset(boolean force) {
    return fence(false, force);
  }

  /** Fences the group, removes its entry and returns the fence epoch. The group is still held. */
  private long delete() {
    long epoch = fenceEpoch(fence(true, true));
    entries.remove(GROUP);
    changed();
    perform(coordinator.changed(view, now));
    return epoch;
  }

  private static long fenceEpoch(Call call) {
    return ((Int64Value) call.reply).getValue();
  }

  @Test
  void resetRequiresForceAndBlocksJoins() {
    Call a = joined("a");
    Call rejected = reset(false);
    assertThat(rejected.error()).isEqualTo(ErrorCode.GROUP_ACTIVE);
    assertThat(rejected.text()).contains("billing has members (1): a");
    Call poll = send(after("a", a));
    Call forced = reset(true);
    assertThat(fenceEpoch(forced)).isEqualTo(102);
    assertThat(poll.error()).isEqualTo(ErrorCode.UNKNOWN_MEMBER);
    assertThat(send(join("a")).error()).isEqualTo(ErrorCode.NOT_READY);
    finished(102);
    Call back = joined("a");
    assertThat(back.assignment().getAssigned(0).getClaimEpoch()).isEqualTo(103);
  }

  @Test
  void finishedRequestEndsFreeze() {
    assertThat(fenceEpoch(reset(false))).isEqualTo(101);
    assertThat(send(join("a")).error()).isEqualTo(ErrorCode.NOT_READY);
    finished(101);
    assertThat(joined("a").assigned()).hasSize(4);
  }

  @Test
  void finishedRequestKeepsLaterFreeze() {
    assertThat(fenceEpoch(reset(false))).isEqualTo(101);
    assertThat(reset(false).error()).isEqualTo(ErrorCode.NOT_READY);
    finished(101);
    assertThat(fenceEpoch(reset(false))).isEqualTo(102);
    finished(101);
    assertThat(send(join("a")).error()).isEqualTo(ErrorCode.NOT_READY);
    finished(102);
    assertThat(joined("a").assigned()).hasSize(4);
  }

  private void finished(long fenceEpoch) {
    coordinator.release(GROUP, fenceEpoch);
  }

  @Test
  void deleteRemovesGroupAndFencesAllEpochs() {
    joined("a");
    send(beat("a").setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    commit();
    assertThat(delete()).isEqualTo(103);
    finished(103);
    Call unknown = new Call();
    perform(coordinator.describe(view, GROUP, unknown, now));
    assertThat(unknown.error()).isEqualTo(ErrorCode.UNKNOWN_GROUP);
    assertThat(joined("b").assignment().getAssigned(0).getClaimEpoch()).isEqualTo(104);
  }

  @Test
  void describeReportsAssignmentsAndNotes() {
    Call a = joined("a");
    MemberNote note =
        MemberNote.newBuilder().setOffset(17).setSinceMillis(5000).setText("key is paused").build();
    send(after("a", a).addNotes(note));
    joined("b");
    now += 700;
    Call call = new Call();
    perform(coordinator.describe(view, GROUP, call, now));
    GroupDescribeResponse reported = (GroupDescribeResponse) call.reply;
    assertThat(reported.getPhase()).isEqualTo(GroupPhase.PHASE_REBALANCING);
    assertThat(reported.getTopicsList()).hasSize(1);
    GroupMemberInfo first = reported.getMembers(0);
    assertThat(first.getMember()).isEqualTo("a");
    assertThat(first.getHost()).isEqualTo("1.2.3.4");
    assertThat(first.getHeartbeatAgeMillis()).isEqualTo(700);
    assertThat(first.getNotesList()).containsExactly(note);
    assertThat(first.getHeldCount()).isEqualTo(4);
    assertThat(reported.getMembers(1).getPendingCount()).isEqualTo(2);
    coordinator.changed(view, now);
    assertThat(coordinator.list(now).get(0).getMembers()).isEqualTo(2);
  }

  @Test
  void stoppingFailsWaitingRequests() {
    Call a = joined("a");
    Call poll = send(after("a", a));
    Call joining = send(join("b"));
    perform(coordinator.stopped());
    assertThat(poll.error()).isEqualTo(ErrorCode.NOT_LEADER);
    assertThat(joining.error()).isEqualTo(ErrorCode.NOT_LEADER);
  }

  /** All subscriptions share one log entry, which must fit in a frame. */
  @Test
  void limitsTotalSubscriptionSize() {
    List<String> names = IntStream.range(0, 900).mapToObj(i -> "%0249d".formatted(i)).toList();
    int members = 0;
    Call last;
    do {
      last = send(join("m" + members++).addAllTopics(names));
      commit();
    } while (last.error() == ErrorCode.NONE && members < 100);
    assertThat(last.error()).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    assertThat(last.text()).contains("bytes of one consumer group, but the limit is 12582912");
    assertThat(members).isEqualTo(6);
    assertThat(joined("small").error()).isEqualTo(ErrorCode.NONE);
    // The limit also applies to existing members.
    assertThat(send(beat("small").addAllTopics(names)).error()).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
  }

  private void leaveMemory(long bytes) {
    memory.charge("other groups", memory.total().available() - bytes);
  }

  @Test
  void joinsInFlightCountAndOneUserCannotTakeEverything() {
    leaveMemory(1 << 20);
    user = "billing";
    List<Call> calls =
        IntStream.range(0, 500).mapToObj(i -> send(join("m").setGroup("billing-" + i))).toList();

    assertThat(calls.get(499).text()).contains("for billing alone is 786432");
    proposals.clear();
    assertThat(memory.used("billing")).isBetween(700_000L, 786_432L);

    user = "shipping";
    assertThat(joined("a").assigned()).hasSize(4);
  }

  @Test
  void membersHeartbeatAndLeaveAtTheLimit() {
    Call a = joined("a");
    Call b = joined("b");
    leaveMemory(0);

    assertThat(joined("c").error()).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    send(after("a", a).setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    commit();

    assertThat(send(after("b", b)).assigned()).hasSize(4);
    assertThat(joined("c").error()).as("in the place of a").isEqualTo(ErrorCode.NONE);
  }

  @Test
  void staticMemberRestartsAtTheLimit() {
    send(join("a").setInstance("host-1"));
    commit();
    leaveMemory(0);

    Call restarted = send(join("b").setInstance("host-1"));
    commit();

    assertThat(restarted.error()).isEqualTo(ErrorCode.NONE);
    assertThat(entries.get(GROUP).members()).containsOnlyKeys("b");
  }

  @Test
  void subscriptionThatDoesNotFitRemovesOnlyItsMember() {
    topics.add(new ClusterTopics.Topic(new UUID(2, 2), "wide", 1000));
    changed();
    joined("a");
    Call b = joined("b");
    leaveMemory(100_000);

    send(after("b", b).addTopics("wide"));
    pass(100);

    assertThat(entries.get(GROUP).members()).containsOnlyKeys("a");
  }

  @Test
  void joinWhosePartitionsDoNotFitStoresNothing() {
    topics.add(new ClusterTopics.Topic(new UUID(2, 2), "wide", 1000));
    changed();
    leaveMemory(100_000);

    Call call = send(join("a").addTopics("wide"));
    pass(100);

    assertThat(call.error()).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    assertThat(entries).isEmpty();
    assertThat(memory.total().available()).isEqualTo(100_000);
  }

  @Test
  void groupThatOutgrowsTheLimitLosesItsMembersInsteadOfSkippingPartitions() {
    Call a = send(join("a").addPatterns("*"));
    commit();
    leaveMemory(100_000);

    topics.add(new ClusterTopics.Topic(new UUID(2, 2), "wide", 1000));
    changed();
    pass(100);

    assertThat(send(after("a", a).addPatterns("*")).error()).isEqualTo(ErrorCode.UNKNOWN_MEMBER);
    assertThat(send(join("a").addPatterns("*")).error()).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
  }

  @Test
  void nextCoordinatorChargesTheOwnerEvenAboveTheLimitAndDeletionWorks() {
    user = "billing";
    joined("a");
    long charged = memory.used("billing");
    perform(coordinator.stopped());
    assertThat(memory.total().used()).isZero();

    leaveMemory(0);
    perform(coordinator.started(view, ++term, now));
    pass(100);
    assertThat(entries.get(GROUP).members()).containsKey("a");
    assertThat(memory.used("billing")).isEqualTo(charged);

    finished(delete());
    pass(100);
    assertThat(entries).isEmpty();
    assertThat(memory.used("billing")).isZero();
  }

  @Test
  void atTheLimitAnUnknownGroupCanBeDeletedButNotReset() {
    leaveMemory(0);
    assertThat(reset(false).error()).isEqualTo(ErrorCode.LIMIT_EXCEEDED);
    finished(delete());
    pass(100);
    assertThat(memory.total().available()).isZero();
  }

  @Test
  void inventedPartitionsAreNeitherKeptNorStored() {
    Call a = joined("a");
    GroupHeartbeatRequest.Builder lie = after("a", a);
    HeldPartition real = lie.getHeld(0);
    IntStream.range(4, 10_000).forEach(p -> lie.addHeld(real.toBuilder().setPartition(p)));
    send(lie);
    send(join("b").addAllHeld(lie.getHeldList()));
    commit();

    assertThat(entries.get(GROUP).members().get("a").releasing()).hasSize(2);
    assertThat(entries.get(GROUP).members().get("b").releasing()).isEmpty();
  }

  private Call expire(long epoch) {
    var request = new AdminRequest(GROUP, true, false, OptionalLong.of(epoch));
    Call call = new Call();
    perform(coordinator.fence(view, request, user, call, now));
    return call;
  }

  @Test
  void expiryGivesUpIfTheGroupWasUsedAfterItWasFoundIdle() {
    joined("a");
    send(beat("a").setKind(HeartbeatKind.HEARTBEAT_LEAVE));
    commit();

    Call expiry = expire(7);
    UpdateGroup fence = ((Effect.Propose) proposals.remove()).command().getUpdateGroup();
    assertThat(fence.getExpectedEpoch()).isEqualTo(7);
    perform(coordinator.onProposalResult(view, GROUP, ProposalResult.outdated(), now));

    assertThat(proposals).isEmpty();
    assertThat(expiry.error()).isEqualTo(ErrorCode.GROUP_ACTIVE);
    assertThat(joined("b").assigned()).hasSize(4);
  }

  @Test
  void expiryDoesNotInterruptAReset() {
    reset(false);
    assertThat(expire(entries.get(GROUP).epoch()).error()).isEqualTo(ErrorCode.GROUP_ACTIVE);
  }

  @Test
  void checkpointKeepsTheTimeOfTheLastUpdate() {
    var update = UpdateGroup.newBuilder().setGroup(GROUP).setTimeMillis(1234).build();
    var image = ConsumerGroupEntry.apply(null, 1, update).toImage();
    assertThat(ConsumerGroupEntry.of(image).timeMillis()).isEqualTo(1234);
  }
}
