package io.millrace.broker.common;

import io.micrometer.core.instrument.MeterRegistry;
import java.util.HashMap;
import java.util.Map;

/**
 * Divides a limited resource, such as connections or bytes, among the accounts that ask for it.
 *
 * <p>With a plain limit, one user can take everything. That also locks out the administrator who
 * could delete this user. Two rules prevent it:
 *
 * <ul>
 *   <li>An account gets more only if it would then hold no more than is free now. Its share shrinks
 *       as the budget fills, so there is room for a newcomer without a quota for each user. This is
 *       the dynamic threshold of Choudhury and Hahne (IEEE/ACM Transactions on Networking, 1998).
 *   <li>Administrators are exempt from that rule, and may exceed the limit by a reserve. They get
 *       in even if enough users act together to take all the rest.
 * </ul>
 *
 * <pre>
 * limit 1000, reserve 32        gets   then free
 * user a takes all it can        500        500
 * user b takes all it can        250        250
 * eight more users do so         250          0
 * an administrator                32          0
 * </pre>
 *
 * <p>Thread-safe and non-blocking.
 */
public final class SharedBudget {

  private final ByteBudget total;
  private final long reserve;

  /** Has no entry for an account that holds nothing. */
  private final Map<Account, Long> held = new HashMap<>();

  /**
   * Creates an empty budget.
   *
   * @param limit the amount that all accounts share; must be positive
   * @param reserve the further amount that only administrators can use
   */
  public SharedBudget(long limit, long reserve) {
    this.total = new ByteBudget(limit);
    this.reserve = reserve;
  }

  /** Acquires all of a positive amount or nothing, and returns whether it did. */
  public synchronized boolean tryAcquire(Account account, long amount) {
    long allowed = total.available() + (account.administrator() ? reserve : -heldBy(account));
    if (amount > allowed) {
      return false;
    }
    total.charge(amount);
    held.merge(account, amount, Long::sum);
    return true;
  }

  /** Returns an amount that the same account has acquired. */
  public synchronized void release(Account account, long amount) {
    total.release(amount);
    held.compute(account, (key, before) -> before == amount ? null : before - amount);
  }

  private long heldBy(Account account) {
    return held.getOrDefault(account, 0L);
  }

  /** Describes the current use, for the message that tells an account why it got nothing. */
  public synchronized String describeUse(Account account) {
    String rule = account.administrator() ? "" : ", and nobody may hold more than remain free";
    return "%d of %d are in use, %d of them by %s%s"
        .formatted(total.used(), total.limit(), heldBy(account), account.name(), rule);
  }

  public long used() {
    return total.used();
  }

  public long limit() {
    return total.limit();
  }

  /** Exports the use and the limit of a budget of bytes. */
  public void register(MeterRegistry meters, String name) {
    Meters.budget(meters, name, total);
  }
}
