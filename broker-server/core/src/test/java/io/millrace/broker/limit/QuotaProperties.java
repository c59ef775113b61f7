package io.millrace.broker.limit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import io.millrace.protocol.message.ReachedLimit;
import java.util.ArrayList;
import java.util.List;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.Size;

class QuotaProperties {
  private static final long LIMIT = 1600;
  private static final List<String> OWNERS = List.of(Quota.ANONYMOUS, "billing", "shipping");

  private final Quota quota = new Quota(Limit.OFFSET_MEMORY, LIMIT);

  @Property
  void usageIsTheSumOfTheAccountsAndNeverExceedsTheLimit(
      @ForAll List<@IntRange(max = 6 * 900) Integer> steps) {
    Quota shared = new Quota(Limit.OFFSET_MEMORY, LIMIT);
    List<Quota.Charge> accounts = new ArrayList<>();
    for (int i = 0; i < 6; i++) {
      accounts.add(shared.open(OWNERS.get(i % 3)));
    }
    for (int step : steps) {
      Quota.Charge account = accounts.get(step % 6);
      long before = account.bytes();
      long wanted = step / 6;
      boolean fits = wanted <= before || wanted - before <= account.room();

      Throwable rejection = catchThrowable(() -> account.resize(wanted));

      assertThat(rejection == null).isEqualTo(fits);
      assertThat(account.bytes()).isEqualTo(fits ? wanted : before);
      assertThat(shared.total().used())
          .isEqualTo(accounts.stream().mapToLong(Quota.Charge::bytes).sum())
          .isLessThanOrEqualTo(LIMIT);
    }
  }

  /** No leader sees what the others accept, as if all followers lagged. */
  @Property
  void leadersThatAcceptAtOnceFillTheLimitWithoutExceedingIt(
      @ForAll @Size(min = 1, max = 5) List<@IntRange(max = 900) Integer> ledBytes) {
    long before = ledBytes.stream().mapToLong(Integer::longValue).sum();
    long after = before;
    for (int broker = 0; broker < ledBytes.size(); broker++) {
      Quota local = new Quota(Limit.OFFSET_MEMORY, LIMIT, ledBytes::size);
      for (int leader = 0; leader < ledBytes.size(); leader++) {
        Quota replica = local.forReplica();
        replica.charge(Quota.ANONYMOUS, ledBytes.get(leader));
        replica.setLeader(leader == broker ? Quota.THIS_BROKER : leader + 1);
      }
      after += Math.max(0, local.open(Quota.ANONYMOUS).room());
    }
    assertThat(after).isBetween(LIMIT - ledBytes.size(), Math.max(before, LIMIT));
  }

  @Example
  void ownersDivideTheLeadersShareWhichIsFreedWhenTheLeadershipMoves() {
    Quota local = new Quota(Limit.OFFSET_MEMORY, LIMIT, () -> 4);
    Quota replica = local.forReplica();
    replica.setLeader(Quota.THIS_BROKER);
    replica.open("billing").resize(300);

    assertThatThrownBy(() -> replica.open("billing").resize(1))
        .hasMessageContaining("for billing alone in the partitions that this broker leads is 300");
    assertThat(local.open("audit").room()).isEqualTo(75);
    assertThat(local.ownersOverHalfAsLeader(0)).containsExactly("billing");
    assertThat(local.reached().map(ReachedLimit::getMax)).containsExactly(300L);

    replica.setLeader(2);
    assertThat(local.open("billing").room()).isEqualTo(300);
    assertThat(local.ownersOverHalfAsLeader(0)).isEmpty();
  }

  @Example
  void eachGreedyOwnerLeavesAQuarter() {
    assertThat(List.of(fill("billing"), fill("shipping"), fill("audit")))
        .containsExactly(1200L, 300L, 75L);
    assertThat(fill(Quota.ANONYMOUS)).isEqualTo(25);
  }

  @Example
  void errorNamesTheValueTheLimitAndTheRemedy() {
    assertThatThrownBy(() -> quota.open("billing").resize(1201))
        .hasMessage(
            "LIMIT_EXCEEDED: There would be 1201 bytes of committed offsets on a broker, but the"
                + " limit for billing alone is 1200. Delete unused groups with `group delete`, or"
                + " raise offset.memory.bytes (its default follows the heap size, up to 2 GiB)");
  }

  @Example
  void stateAboveTheLimitCanShrink() {
    Quota.Charge account = quota.open("billing");
    account.set(3 * LIMIT);

    account.resize(2 * LIMIT);

    assertThat(quota.used("billing")).isEqualTo(2 * LIMIT);
  }

  @Example
  void onlyTheGreedyOwnerIsShortAndReported() {
    quota.charge("audit", 100);
    fill("billing");
    assertThat(quota.ownersOverHalf(0)).containsExactly("billing");
    assertThat(quota.ownersOverHalf(600)).isEmpty();
    assertThat(quota.reached().map(ReachedLimit::getOwner)).containsExactly("billing");
  }

  @Example
  void limitIsReachedWhileARejectedRequestDoesNotFit() {
    Quota.Charge charge = quota.open(Quota.ANONYMOUS);
    charge.resize(1500);
    assertThat(quota.reached()).isEmpty();
    assertThatThrownBy(() -> charge.check(200)).isInstanceOf(LimitExceededException.class);
    assertThat(quota.reached()).hasSize(1);
    charge.resize(1000);
    assertThatThrownBy(() -> charge.check(9999)).isInstanceOf(LimitExceededException.class);
    assertThat(quota.reached()).isEmpty();
  }

  private long fill(String owner) {
    while (catchThrowable(() -> quota.open(owner).resize(1)) == null) {}
    return quota.used(owner);
  }
}
