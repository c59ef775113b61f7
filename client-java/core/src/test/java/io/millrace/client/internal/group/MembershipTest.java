package io.millrace.client.internal.group;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.client.internal.group.Membership.Assigned;
import io.millrace.client.internal.group.Membership.Changes;
import io.millrace.client.internal.group.Membership.Heartbeat;
import io.millrace.client.internal.group.Membership.PartitionId;
import io.millrace.client.internal.group.Membership.Rejected;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class MembershipTest {

  private static final ByteString TOPIC = ByteString.copyFromUtf8("0123456789abcdef");
  private static final PartitionId P0 = new PartitionId(TOPIC, 0);
  private static final PartitionId P1 = new PartitionId(TOPIC, 1);

  private final Membership member = new Membership();
  private long revisions = 100;

  private static Assigned assigned(PartitionId id, long epoch) {
    return new Assigned(id, "t", epoch, false);
  }

  private Changes respond(long epoch, Assigned... assigned) {
    return member.onResponse(member.next().number(), epoch, revisions++, List.of(assigned), 0);
  }

  @Test
  void joinsUntilTheFirstResponse() {
    assertThat(member.next().join()).isTrue();
    Heartbeat join = member.next();
    assertThat(join.join()).isTrue();
    assertThat(join.held()).isEmpty();

    Changes changes = member.onResponse(join.number(), 8, 55, List.of(assigned(P0, 8)), 2);
    assertThat(changes.claim()).containsExactly(assigned(P0, 8));
    assertThat(member.pending()).isEqualTo(2);
    Heartbeat stay = member.next();
    assertThat(stay.join()).isFalse();
    assertThat(stay.revision()).isEqualTo(55);
    assertThat(stay.epoch()).isEqualTo(8);
    assertThat(stay.held()).isEqualTo(Map.of(P0, 8L));
  }

  @Test
  void revokedPartitionIsHeldUntilReleased() {
    respond(8, assigned(P0, 8), assigned(P1, 8));
    Changes changes = respond(9, assigned(P1, 8));
    assertThat(changes.release()).containsExactly(P0);
    assertThat(changes.claim()).isEmpty();
    assertThat(member.next().held()).isEqualTo(Map.of(P0, 8L, P1, 8L));
    // A repeated revocation changes nothing.
    assertThat(respond(9, assigned(P1, 8)).release()).isEmpty();

    assertThat(member.released(P0, 8)).isEmpty();
    assertThat(member.next().held()).isEqualTo(Map.of(P1, 8L));
  }

  @Test
  void newEpochIsClaimedAfterTheOldOneIsReleased() {
    respond(8, assigned(P0, 8));
    assertThat(respond(9).release()).containsExactly(P0);
    Changes again = respond(12, assigned(P0, 12));
    assertThat(again.claim()).isEmpty();
    assertThat(member.next().held()).isEqualTo(Map.of(P0, 8L));

    assertThat(member.released(P0, 8)).containsExactly(assigned(P0, 12));
    assertThat(member.next().held()).isEqualTo(Map.of(P0, 12L));
    // A late release of the old epoch changes nothing.
    assertThat(member.released(P0, 8)).isEmpty();
    assertThat(member.next().held()).isEqualTo(Map.of(P0, 12L));
  }

  @Test
  void reassignedEpochIsClaimedAgainAfterRelease() {
    respond(8, assigned(P0, 8));
    assertThat(respond(8).release()).containsExactly(P0);
    assertThat(respond(8, assigned(P0, 8)).claim()).isEmpty();
    assertThat(member.released(P0, 8)).containsExactly(assigned(P0, 8));
    assertThat(member.next().held()).isEqualTo(Map.of(P0, 8L));
  }

  @Test
  void voluntarilyReleasedPartitionIsNotClaimedAgain() {
    respond(8, assigned(P0, 8));
    assertThat(member.released(P0, 8)).isEmpty();
    assertThat(member.next().held()).isEmpty();
  }

  @Test
  void ignoresOlderResponses() {
    long first = member.next().number();
    long second = member.next().number();
    member.onResponse(second, 9, 200, List.of(assigned(P0, 9)), 0);
    assertThat(member.onResponse(first, 9, 100, List.of(), 0)).isEqualTo(Changes.NONE);
    assertThat(member.next().held()).containsKey(P0);

    long third = member.next().number();
    assertThat(member.onResponse(third, 5, 300, List.of(), 0)).isEqualTo(Changes.NONE);
    assertThat(member.next().held()).containsKey(P0);
  }

  @Test
  void ignoresDuplicateResponses() {
    member.onResponse(member.next().number(), 9, 200, List.of(assigned(P0, 9)), 0);
    Changes again = member.onResponse(member.next().number(), 9, 200, List.of(assigned(P0, 9)), 0);
    assertThat(again).isEqualTo(Changes.NONE);
  }

  @Test
  void reportsARejectedClaimUntilANewEpochArrives() {
    respond(8, assigned(P0, 8));
    assertThat(member.rejected(P0, 8, 20)).isEmpty();
    Heartbeat report = member.next();
    assertThat(report.rejected()).containsExactly(new Rejected(P0, 8, 20));
    assertThat(report.held()).isEmpty();
    // The rejected epoch is not claimed again.
    assertThat(respond(9, assigned(P0, 8)).claim()).isEmpty();
    assertThat(member.next().rejected()).hasSize(1);

    assertThat(respond(21, assigned(P0, 21)).claim()).containsExactly(assigned(P0, 21));
    assertThat(member.next().rejected()).isEmpty();
  }

  @Test
  void doesNotReportARejectedClaimAfterRevocation() {
    respond(8, assigned(P0, 8));
    respond(9);
    member.rejected(P0, 8, 9);
    Heartbeat next = member.next();
    assertThat(next.rejected()).isEmpty();
    assertThat(next.held()).isEmpty();
  }

  @Test
  void removedMemberLosesAllPartitionsAndRejoins() {
    respond(8, assigned(P0, 8));
    long asked = member.next().number();
    assertThat(member.removed().lost()).containsExactly(P0);
    assertThat(member.onResponse(asked, 9, 77, List.of(assigned(P0, 8)), 0))
        .isEqualTo(Changes.NONE);
    Heartbeat join = member.next();
    assertThat(join.join()).isTrue();
    assertThat(join.revision()).isZero();
    assertThat(join.held()).isEmpty();
    assertThat(member.onResponse(join.number(), 3, 1, List.of(assigned(P0, 3)), 0).claim())
        .containsExactly(assigned(P0, 3));
  }
}
