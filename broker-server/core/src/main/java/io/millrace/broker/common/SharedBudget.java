package io.millrace.broker.common;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.micrometer.core.instrument.MeterRegistry;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Divides a limited resource, such as connections or bytes, among the accounts that ask for it.
 *
 * <p>With a plain limit, one user can take everything. That also locks out the administrator who
 * could delete this user. Two rules prevent it:
 *
 * <ul>
 *   <li>An account may hold only a part, by default half, of what the others have left. It shrinks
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
  private final double share;

  /** Has no entry for an account that holds nothing. */
  @GuardedBy("this")
  private final Map<Account, Long> held = new HashMap<>();

  /** Creates an empty budget in which an account may hold half of what the others have left. */
  public SharedBudget(long limit, long reserve) {
    this(limit, reserve, 0.5);
  }

  /**
   * Creates an empty budget.
   *
   * @param limit the amount that all accounts share; must be positive
   * @param reserve the further amount that only administrators can use
   * @param share the part of what the others have left that one account may hold, from 0 to 1
   */
  public SharedBudget(long limit, long reserve, double share) {
    this.total = new ByteBudget(limit);
    this.reserve = reserve;
    this.share = share;
  }

  /** Acquires all of a positive amount or nothing, and returns whether it did. */
  public synchronized boolean tryAcquire(Account account, long amount) {
    boolean fits = amount <= room(account);
    if (fits) {
      charge(account, amount);
    }
    return fits;
  }

  /** Returns an amount that the same account has acquired. */
  public void release(Account account, long amount) {
    charge(account, -amount);
  }

  /** Counts an amount that is already in use, even if that exceeds the limit. */
  public synchronized void charge(Account account, long amount) {
    total.charge(amount);
    long after = heldBy(account) + amount;
    held.compute(account, (key, before) -> after == 0 ? null : after);
  }

  /** Returns the amount that an account may still acquire, which is negative above its share. */
  public long room(Account account) {
    return room(account, limit());
  }

  /** Like {@link #room(Account)}, if the accounts had to share a different limit. */
  public synchronized long room(Account account, long limit) {
    long available = limit - total.used();
    if (account.administrator()) {
      return available + reserve;
    }
    long leftByOthers = Math.max(0, available + heldBy(account));
    return (long) Math.ceil(leftByOthers * share) - heldBy(account);
  }

  /** Returns the most that an ordinary account can hold, which is when the others hold nothing. */
  public long maxShare() {
    return (long) Math.ceil(total.limit() * share);
  }

  public synchronized long heldBy(Account account) {
    return held.getOrDefault(account, 0L);
  }

  /** Returns the accounts that hold something. */
  public synchronized List<Account> holders() {
    return List.copyOf(held.keySet());
  }

  public long available() {
    return total.available();
  }

  /** Describes the current use, for the message that tells an account why it got nothing. */
  public synchronized String describeUse(Account account) {
    return "%d of %d are in use, %d of them by %s, who may take %d more"
        .formatted(
            total.used(),
            total.limit(),
            heldBy(account),
            account.name(),
            Math.max(0, room(account)));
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
