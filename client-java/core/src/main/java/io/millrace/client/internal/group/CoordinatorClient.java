package io.millrace.client.internal.group;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.internal.group.Membership.Assigned;
import io.millrace.client.internal.group.Membership.Heartbeat;
import io.millrace.client.internal.group.Membership.PartitionId;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.BrokerErrorException;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Exchanges heartbeats with the group coordinator. As in KIP-848, a request lists the partitions
 * that the member holds and the response carries its target assignment.
 *
 * <p>A heartbeat is a long poll, and one is always in flight. To report a change immediately, the
 * member sends a second one, which makes the coordinator complete the first. If the coordinator is
 * unreachable, the member keeps consuming its partitions while it looks for the next one.
 *
 * <p>Runs on the event loop, independently of handlers. Guarded by the session lock.
 */
final class CoordinatorClient {

  private static final Logger LOG = LoggerFactory.getLogger(CoordinatorClient.class);

  private static final Backoff BACKOFF = new Backoff(20, 500);
  private static final int HEARTBEATS_PER_SESSION = 3;
  private static final long RESPONSE_GRACE_MILLIS = 1_000;
  private static final long LEAVE_TIMEOUT_MILLIS = 2_000;

  private enum State {
    /** The session has not started. */
    NEW,
    /** A heartbeat is in flight, or about to be sent. */
    ACTIVE,
    /**
     * A heartbeat has failed, or no coordinator is known. A timer makes the client active again.
     */
    BACKING_OFF,
    /** The session has ended. Late responses are ignored. */
    STOPPED
  }

  private final GroupSession session;
  private final ConsumerConfig config;
  private final Membership membership;
  private final MetadataCache metadata;

  private State state = State.NEW;
  private boolean hasJoined;
  private boolean hasChangeToReport;
  private int inFlight;
  private int failures;
  private int idleResponses;
  private @Nullable BrokerAddress coordinator;
  private String lastError = "";
  private long lastResponseNanos = Ticks.now();

  CoordinatorClient(GroupSession session) {
    this.session = session;
    this.config = session.config;
    this.membership = session.membership;
    this.metadata = session.context.metadata();
  }

  void start() {
    state = State.ACTIVE;
    heartbeatNow();
  }

  void stop() {
    state = State.STOPPED;
  }

  void heartbeatNow() {
    hasChangeToReport = true;
    session.schedule(this::maybeSend, 0);
  }

  private void maybeSend() {
    // A closing member that was removed must not rejoin and be assigned partitions again.
    boolean finished = session.isClosing() && !membership.isJoined();
    if (state != State.ACTIVE || finished || inFlight > (hasChangeToReport ? 1 : 0)) {
      return;
    }
    ClusterView view = metadata.view();
    BrokerAddress address = view.broker(view.coordinator());
    if (address == null) {
      MillraceException rejection = metadata.rejectionSince(lastResponseNanos);
      if (rejection != null && GroupErrors.isFatal(rejection)) {
        session.fail(rejection);
        return;
      }
      backOff("no coordinator is known; brokers: " + metadata.failures(), BACKOFF.nanos(failures));
      return;
    }
    inFlight++;
    hasChangeToReport = false;
    coordinator = address;
    Heartbeat heartbeat = membership.next();
    ResponseHandler<GroupHeartbeatResponse> handler =
        ResponseHandler.of(
            (response, payload) -> complete(address, () -> apply(heartbeat.number(), response)),
            error -> complete(address, () -> handleError(error)));
    GroupHeartbeatRequest.Builder request = toRequest(heartbeat);
    long timeout = request.getMaxWaitMillis() + RESPONSE_GRACE_MILLIS;
    if (failures > 0) {
      // Only a response clears the last error, so the coordinator must not hold this one back.
      request.setMaxWaitMillis(0);
    }
    request.setContext(metadata.context(timeout));
    session
        .context
        .connections()
        .send(
            address,
            view.coordinator(),
            Api.GROUP_HEARTBEAT,
            request.build(),
            null,
            timeout,
            handler);
  }

  private void complete(BrokerAddress sender, Runnable action) {
    session.lock.run(
        () -> {
          inFlight--;
          // A late response from a former coordinator could contradict the current one.
          if (state != State.STOPPED && sender.equals(coordinator)) {
            action.run();
          }
          maybeSend();
        });
  }

  private void apply(long requestNumber, GroupHeartbeatResponse response) {
    hasJoined = true;
    failures = 0;
    lastError = "";
    lastResponseNanos = Ticks.now();
    List<Assigned> assigned = new ArrayList<>();
    // A closing member takes no partitions. It still applies the revision, or the coordinator would
    // resend it in a tight loop.
    if (!session.isClosing()) {
      for (var entry : response.getAssignedList()) {
        PartitionId id = new PartitionId(entry.getTopicId(), entry.getPartition());
        assigned.add(
            new Assigned(id, entry.getTopic(), entry.getClaimEpoch(), entry.getFromStart()));
      }
    }
    session.apply(
        membership.onResponse(
            requestNumber,
            response.getEpoch(),
            response.getRevision(),
            assigned,
            response.getPendingCount()));
    boolean idle = membership.holdsNothing() && membership.pending() == 0 && !session.isClosing();
    idleResponses = idle ? idleResponses + 1 : 0;
    if (idleResponses == HEARTBEATS_PER_SESSION) {
      LOG.warn(
          "Group {}: member {} is idle because no partition is assigned to it. Either the group has more members than partitions, or no topic matches the subscription.",
          config.group(),
          session.memberId);
    }
  }

  private void handleError(MillraceException error) {
    boolean overLimit = error.code() == ErrorCode.LIMIT_EXCEEDED;
    if (overLimit && hasJoined) {
      // A consumer that was running waits for room. Otherwise a flood would stop it for good.
      if (!lastError.startsWith(error.code().name())) {
        LOG.warn("Group {}: cannot rejoin, will retry: {}", config.group(), error.getMessage());
      }
    } else if (overLimit || GroupErrors.isFatal(error) || error.code() == ErrorCode.REJECTED) {
      session.fail(error instanceof BrokerErrorException e ? e.toPublic() : error);
      return;
    }
    if (error.code() == ErrorCode.UNKNOWN_MEMBER) {
      LOG.warn("Group {}: rejoining after {}", config.group(), error.getMessage());
      session.apply(membership.removed());
    }
    boolean redirected = error.code() == ErrorCode.NOT_LEADER && failures == 0;
    long delayNanos = redirected ? 0 : BACKOFF.nanos(failures);
    if (error instanceof BrokerErrorException e) {
      delayNanos = Math.max(delayNanos, TimeUnit.MILLISECONDS.toNanos(e.throttleMillis()));
      if (e.leaderOrNull() != null) {
        session.lock.defer(() -> metadata.coordinatorHint(requireNonNull(e.leaderOrNull())));
      }
    }
    backOff(error.getMessage(), delayNanos);
  }

  private void backOff(String error, long delayNanos) {
    LOG.debug("Group {}: retrying the heartbeat after {}", config.group(), error);
    lastError = error;
    failures++;
    if (state == State.ACTIVE) { // Applying the error may have stopped the session.
      state = State.BACKING_OFF;
    }
    session.lock.defer(metadata::refreshSoon);
    session.schedule(
        () -> {
          if (state == State.BACKING_OFF) {
            state = State.ACTIVE;
            maybeSend();
          }
        },
        delayNanos);
  }

  /**
   * Stops heartbeats and leaves the group, so that other members need not wait for the session
   * timeout. This is best effort: the future also completes normally if the request fails.
   */
  CompletableFuture<Void> leave() {
    stop();
    CompletableFuture<Void> done = new CompletableFuture<>();
    session.lock.defer(() -> sendLeave(done));
    return done;
  }

  private void sendLeave(CompletableFuture<Void> done) {
    RequestDriver.Request request =
        context -> newRequest(HeartbeatKind.HEARTBEAT_LEAVE).setContext(context).build();
    session
        .context
        .requests()
        .toCoordinator(Api.GROUP_HEARTBEAT, Deadline.after(LEAVE_TIMEOUT_MILLIS), request)
        // The deadline needs the event loop, which a fatal error may have stopped.
        .orTimeout(LEAVE_TIMEOUT_MILLIS + RESPONSE_GRACE_MILLIS, TimeUnit.MILLISECONDS)
        .whenComplete(
            (response, error) -> {
              done.complete(null);
              if (error != null) {
                LOG.info("Group {}: failed to leave: {}", config.group(), error.toString());
              }
            });
  }

  private GroupHeartbeatRequest.Builder toRequest(Heartbeat heartbeat) {
    GroupHeartbeatRequest.Builder request =
        newRequest(heartbeat.join() ? HeartbeatKind.HEARTBEAT_JOIN : HeartbeatKind.HEARTBEAT_STAY)
            .setRevision(heartbeat.revision())
            .setEpoch(heartbeat.epoch())
            .addAllNotes(session.notes());
    for (var held : heartbeat.held().entrySet()) {
      request
          .addHeldBuilder()
          .setTopicId(held.getKey().topicId())
          .setPartition(held.getKey().partition())
          .setClaimEpoch(held.getValue());
    }
    for (Membership.Rejected claim : heartbeat.rejected()) {
      request
          .addRejectedBuilder()
          .setTopicId(claim.id().topicId())
          .setPartition(claim.id().partition())
          .setFenceEpoch(claim.fenceEpoch());
    }
    return request;
  }

  private GroupHeartbeatRequest.Builder newRequest(HeartbeatKind kind) {
    int sessionMillis = (int) config.sessionTimeout().toMillis();
    return GroupHeartbeatRequest.newBuilder()
        .setKind(kind)
        .setGroup(config.group())
        .setMember(session.memberId)
        .setInstance(config.instanceId())
        .addAllTopics(config.topics())
        .addAllPatterns(config.patterns())
        .addAllExcluded(config.patterns().isEmpty() ? List.of() : List.of("*.dlq"))
        .setAssignor(config.assignor().name().toLowerCase(Locale.ROOT))
        .setSessionTimeoutMillis(sessionMillis)
        .setMaxWaitMillis(sessionMillis / HEARTBEATS_PER_SESSION)
        .setReleaseTimeoutMillis((int) config.releaseTimeout().toMillis());
  }

  boolean hasProblem() {
    return state != State.STOPPED && !lastError.isEmpty();
  }

  String health() {
    if (!membership.isJoined()) {
      return lastError.isEmpty() ? "joining" : "joining (" + lastError + ")";
    }
    String text =
        membership.holdsNothing()
            ? "idle member, no partition is assigned"
            : "member with " + membership.held() + " partitions";
    if (membership.pending() > 0) {
      text += "; waiting for other members to release " + membership.pending();
    }
    return lastError.isEmpty()
        ? text
        : text + "; continuing without a coordinator (" + lastError + ")";
  }
}
