package io.millrace.client.internal.group;

import io.millrace.client.internal.group.Membership.Assigned;
import io.millrace.client.internal.group.Membership.Heartbeat;
import io.millrace.client.internal.group.Membership.PartitionId;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.HeartbeatKind;
import io.millrace.protocol.message.HeldPartition;
import io.millrace.protocol.message.RejectedClaim;
import java.util.List;

/** Exposes the client's membership state machine to the broker's group model tests. */
public final class RealMembership {

  /**
   * @param release the claim epochs are not set
   */
  public record Changes(List<HeldPartition> claim, List<HeldPartition> release) {}

  private final Membership membership = new Membership();

  /** Fills in the next heartbeat and returns its number. */
  public long next(GroupHeartbeatRequest.Builder request) {
    Heartbeat heartbeat = membership.next();
    request
        .setKind(heartbeat.join() ? HeartbeatKind.HEARTBEAT_JOIN : HeartbeatKind.HEARTBEAT_STAY)
        .setRevision(heartbeat.revision());
    heartbeat.held().forEach((id, epoch) -> request.addHeld(held(id, epoch)));
    heartbeat
        .rejected()
        .forEach(
            each ->
                request.addRejected(
                    RejectedClaim.newBuilder()
                        .setTopicId(each.id().topicId())
                        .setPartition(each.id().partition())
                        .setFenceEpoch(each.fenceEpoch())));
    return heartbeat.number();
  }

  public Changes onResponse(long number, GroupHeartbeatResponse response) {
    List<Assigned> assigned =
        response.getAssignedList().stream()
            .map(
                each ->
                    new Assigned(
                        new PartitionId(each.getTopicId(), each.getPartition()),
                        each.getTopic(),
                        each.getClaimEpoch(),
                        each.getFromStart()))
            .toList();
    Membership.Changes changes =
        membership.onResponse(
            number,
            response.getEpoch(),
            response.getRevision(),
            assigned,
            response.getPendingCount());
    return new Changes(
        claims(changes.claim()), changes.release().stream().map(id -> held(id, 0)).toList());
  }

  /** Returns the partitions to claim now. */
  public List<HeldPartition> released(HeldPartition claim) {
    return claims(membership.released(id(claim), claim.getClaimEpoch()));
  }

  /** Returns the partitions to claim now. */
  public List<HeldPartition> rejected(HeldPartition claim, long fenceEpoch) {
    return claims(membership.rejected(id(claim), claim.getClaimEpoch(), fenceEpoch));
  }

  public void removed() {
    membership.removed();
  }

  private static List<HeldPartition> claims(List<Assigned> claims) {
    return claims.stream().map(each -> held(each.id(), each.claimEpoch())).toList();
  }

  private static PartitionId id(HeldPartition claim) {
    return new PartitionId(claim.getTopicId(), claim.getPartition());
  }

  private static HeldPartition held(PartitionId id, long epoch) {
    return HeldPartition.newBuilder()
        .setTopicId(id.topicId())
        .setPartition(id.partition())
        .setClaimEpoch(epoch)
        .build();
  }
}
