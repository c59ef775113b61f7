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
