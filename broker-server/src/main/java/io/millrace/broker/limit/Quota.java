package io.millrace.broker.limit;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.config.BrokerConfig;
import java.util.HashMap;
import java.util.Map;

/**
 * Counts the memory of one kind of state against its {@link Limit}, and shares it among owners. An
 * owner is a user or a topic.
 *
 * <p>With only a total, the first greedy owner would leave nothing for the others. So an owner may
 * use three quarters of what the others have left. This is the dynamic threshold of Choudhury and
 * Hahne (1998), and it needs no setting per owner. With a limit of 16 MiB:
 *
 * <pre>
 * billing floods    others use 0     stops at 12 MiB
 * shipping floods   others use 12    stops at 3 MiB
 * audit starts      others use 15    gets up to 0.75 MiB
 * </pre>
 *
 * <p>Sizes are estimates of the heap usage. Thread-safe.
 */
public final class Quota {

  /** The owner when clients do not log in. They cannot be told apart, so it may use everything. */
  public static final String ANONYMOUS = "";

  private final Limit limit;
  private final ByteBudget total;
  private final Map<String, Long> usedByOwner = new HashMap<>();

  public Quota(Limit limit, BrokerConfig config) {
    this(limit, limit.max(config));
  }

  public Quota(Limit limit, long maxBytes) {
    this.limit = limit;
    this.total = new ByteBudget(maxBytes);
  }

  /**
   * Charges bytes that a request would add. Zero or fewer bytes always succeed.
   *
   * @throws LimitExceededException if they do not fit; nothing is charged
   */
  public synchronized void acquire(String owner, long bytes) {
    if (bytes > 0) {
      check(owner, bytes);
    }
    charge(owner, bytes);
  }

  /** Throws {@link LimitExceededException} unless the owner may add the bytes. */
  public synchronized void check(String owner, long bytes) {
    if (owner.equals(ANONYMOUS)) {
      limit.check(total.used() + bytes, total.limit(), "");
    } else if (bytes > room(owner)) {
      limit.check(used(owner) + bytes, share(owner), " for " + owner + " alone");
    }
  }

  /** Counts committed state, even above the limit. A negative number releases bytes. */
  public synchronized void charge(String owner, long bytes) {
    total.charge(bytes);
    usedByOwner.compute(owner, (key, old) -> used(key) + bytes == 0 ? null : used(key) + bytes);
  }

  /** Returns the bytes that the owner may still add, which is negative above the limit. */
  public synchronized long room(String owner) {
    return share(owner) - used(owner);
  }

  public synchronized long used(String owner) {
    return usedByOwner.getOrDefault(owner, 0L);
  }

  private long share(String owner) {
    long leftByOthers = total.available() + used(owner);
    return owner.equals(ANONYMOUS) ? leftByOthers : Math.max(0, leftByOthers) / 4 * 3;
  }

  /** Returns the usage of all owners together, for metrics. */
  public ByteBudget total() {
    return total;
  }

  /** Opens an empty account. */
  public Account account(String owner) {
    return new Account(owner);
  }

  /** The charge for one object whose size changes. Not thread-safe. */
  public final class Account {
    private String owner;
    private long bytes;

    private Account(String owner) {
      this.owner = owner;
    }

    public String owner() {
      return owner;
    }

    public long bytes() {
      return bytes;
    }

    /** Moves the account to a user, unless it already has an owner. */
    public void adopt(String user) {
      if (owner.equals(ANONYMOUS)) {
        charge(owner, -bytes);
        charge(user, bytes);
        owner = user;
      }
    }

    /** Changes the size, or throws {@link LimitExceededException} if the growth does not fit. */
    public void resize(long newBytes) {
      acquire(owner, newBytes - bytes);
      bytes = newBytes;
    }

    /** Sets the size of committed state, even above the limit. A size of 0 releases everything. */
    public void set(long newBytes) {
      charge(owner, newBytes - bytes);
      bytes = newBytes;
    }

    /** Throws {@link LimitExceededException} unless the owner may add the bytes. */
    public void check(long addedBytes) {
      Quota.this.check(owner, addedBytes);
    }

    /** Returns the bytes that the owner may still add. */
    public long room() {
      return Quota.this.room(owner);
    }

    /** Returns whether the owner's accounts together use more than half of the owner's share. */
    public boolean isOverHalf() {
      return used(owner) > room();
    }
  }
}
