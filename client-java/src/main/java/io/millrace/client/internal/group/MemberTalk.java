package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.internal.group.Membership.Assigned;
import io.millrace.client.internal.group.Membership.Heartbeat;
import io.millrace.client.internal.group.Membership.PartitionId;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import io.millrace.protocol.message.RejectedClaim;
import io.netty.buffer.ByteBuf;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Between a member and the coordinator: what the heartbeats say, and what their answers change.
 *
 * <p>Threads: event loops; state is guarded by the consumer's lock.
 */
final class MemberTalk implements Heartbeats.Member {

  private static final Logger LOG = LoggerFactory.getLogger(MemberTalk.class);

  private static final long LEAVE_MILLIS = 2_000;
  private static final long AGAIN_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  /** Shares of the session that a heartbeat waits for news: several fit into one session. */
  private static final int WAIT_SHARE = 3;

  private final GroupSession core;
  private final Heartbeats heartbeats;

  MemberTalk(GroupSession core) {
    this.core = core;
    this.heartbeats = new Heartbeats(core.context, this);
  }

  Heartbeats heartbeats() {
    return heartbeats;
  }

  @Override
  public Heartbeats.Said say() {
    core.lock.lock();
    try {
      Heartbeat what = core.membership.next();
      if (what.join() && core.isClosing()) {
        return null; // A member that has left must not come back, and keep what it is given.
      }
      GroupHeartbeatRequest.Builder request =
          common()
              .setKind(what.join() ? HeartbeatKind.HEARTBEAT_JOIN : HeartbeatKind.HEARTBEAT_STAY)
              .setRevision(what.revision())
              .setEpoch(what.epoch())
              .addAllNotes(core.work().notes());
      what.held()
          .forEach(
              (id, epoch) ->
                  request.addHeld(
                      HeldPartition.newBuilder()
                          .setTopicId(id.topicId())
                          .setPartition(id.partition())
                          .setClaimEpoch(epoch)));
      what.rejected()
          .forEach(
              r ->
                  request.addRejected(
                      RejectedClaim.newBuilder()
                          .setTopicId(r.id().topicId())
                          .setPartition(r.id().partition())
                          .setFenceEpoch(r.fenceEpoch())));
      return new Heartbeats.Said(what.number(), request.build());
    } finally {
      core.lock.unlock();
    }
  }

  private GroupHeartbeatRequest.Builder common() {
    ConsumerConfig config = core.config;
    int session = config.times().sessionTimeoutMillis();
    return GroupHeartbeatRequest.newBuilder()
        .setGroup(config.group())
        .setMember(core.member)
        .setInstance(config.instance())
        .addAllTopics(core.subscription.topics())
        .addAllPatterns(core.subscription.patterns())
        .addAllExcluded(core.subscription.excluded())
        .setAssignor(config.assignor().wireName())
        .setSessionTimeoutMillis(session)
        .setMaxWaitMillis(session / WAIT_SHARE)
        .setReleaseTimeoutMillis(config.times().releaseTimeoutMillis());
  }

  @Override
  public void answered(long number, GroupHeartbeatResponse response) {
    List<Assigned> assigned = new ArrayList<>();
    for (AssignedPartition a : response.getAssignedList()) {
      assigned.add(
          new Assigned(
              new PartitionId(a.getTopicId(), a.getPartition()),
              a.getTopic(),
              a.getClaimEpoch(),
              a.getFromStart()));
    }
    core.locked(
        () -> {
          // While it closes it takes nothing new; but unless it takes the answer over, the
          // coordinator says the same again at once.
          core.apply(
              core.membership.onResponse(
                  number,
                  response.getEpoch(),
                  response.getRevision(),
                  core.isClosing() ? List.of() : assigned,
                  response.getPendingCount()));
        });
  }

  @Override
  public void removed(String why) {
    LOG.warn("group {}: {}; joining again", core.config.group(), why);
    core.locked(() -> core.apply(core.membership.removed()));
  }

  @Override
  public void refused(MillraceException failure) {
    LOG.error("the consumer of group {} stops: {}", core.config.group(), failure.getMessage());
    core.locked(
        () -> {
          core.fatal = failure;
          core.apply(core.membership.removed());
          core.feed.wakeup();
        });
  }

  /**
   * Tells the coordinator that this member is gone, whoever coordinates by then; completes when it
   * knows, or when there is no time left. Without it the others would wait for the session's end.
   */
  CompletableFuture<Void> leave() {
    heartbeats.close();
    CompletableFuture<Void> done = new CompletableFuture<>();
    leave(done, Ticks.now() + TimeUnit.MILLISECONDS.toNanos(LEAVE_MILLIS), "nobody coordinates");
    return done;
  }

  private void leave(CompletableFuture<Void> done, long deadlineNanos, String trouble) {
    long left = TimeUnit.NANOSECONDS.toMillis(deadlineNanos - Ticks.now());
    if (left <= 0) {
      LOG.info("leaving group {}: {}", core.config.group(), trouble);
      done.complete(null);
      return;
    }
    ClusterView view = core.context.metadata().view();
    BrokerAddress coordinator = view.broker(view.coordinator());
    if (coordinator == null) {
      leaveLater(done, deadlineNanos, trouble);
      return;
    }
    GroupHeartbeatRequest request =
        common()
            .setContext(core.context.metadata().context(left))
            .setKind(HeartbeatKind.HEARTBEAT_LEAVE)
            .build();
    core.context
        .connections()
        .send(
            coordinator,
            view.coordinator(),
            Api.GROUP_HEARTBEAT,
            request,
            null,
            left,
            new ResponseHandler<>() {
              @Override
              public void onResponse(GroupHeartbeatResponse response, ByteBuf payload) {
                done.complete(null);
              }

              @Override
              public void onFailure(MillraceException failure) {
                if (failure.retriable()) {
                  leaveLater(done, deadlineNanos, failure.getMessage());
                } else {
                  LOG.info("leaving group {}: {}", core.config.group(), failure.getMessage());
                  done.complete(null);
                }
              }
            });
  }

  private void leaveLater(CompletableFuture<Void> done, long deadlineNanos, String trouble) {
    core.context.metadata().refreshSoon();
    core.context.connections().schedule(() -> leave(done, deadlineNanos, trouble), AGAIN_NANOS);
  }
}
