package io.millrace.broker.limit;

import io.millrace.broker.common.Account;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.protocol.message.ReachedLimit;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Counts the memory of one kind of state against its {@link Limit}, and shares it among owners. An
 * owner is a user or a topic.
 *
 * <p>With only a total, the first greedy owner would leave nothing for the others. So an owner may
 * use three quarters of what the others have left (see {@link SharedBudget}). With 16 MiB:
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

  /** More than for connections, because one application often owns nearly all state. */
  private static final double SHARE = 0.75;

  private final Limit limit;
  private final SharedBudget budget;

  /** The growth that was last rejected, in bytes. */
  private volatile long rejectedBytes;

  public Quota(Limit limit, BrokerConfig config) {
    this(limit, limit.max(config));
  }

  public Quota(Limit limit, long maxBytes) {
    this.limit = limit;
    this.budget = new SharedBudget(maxBytes, 0, SHARE);
  }

  /** Counts committed state, even above the limit. A negative number releases bytes. */
  public void charge(String owner, long bytes) {
    budget.charge(account(owner), bytes);
  }

  public long used(String owner) {
    return budget.heldBy(account(owner));
  }

  /** Returns the usage of all owners together. */
  public SharedBudget total() {
    return budget;
  }

  /** Returns the owners that would use over half of their share after freeing these bytes. */
  public Set<String> ownersOverHalf(long freedBytes) {
    return budget.holders().stream()
        .filter(each -> budget.heldBy(each) - freedBytes > budget.room(each) + freedBytes)
        .map(Account::name)
        .collect(Collectors.toSet());
  }

  /** Describes the shares that are full. See {@link Limit#reached}. */
  public Stream<ReachedLimit> reached() {
    return budget.holders().stream()
        .flatMap(
            each -> {
              long used = each.name().equals(ANONYMOUS) ? budget.used() : budget.heldBy(each);
              return limit.reached(each.name(), used, used + budget.room(each), rejectedBytes);
            });
  }

  /** Opens an empty charge. */
  public Charge open(String owner) {
    return new Charge(owner);
  }

  /**
   * Returns an owner's account. {@link #ANONYMOUS} stands for all clients, so it gets the exemption
   * from the share that an administrator has in other budgets. A named owner never does.
   */
  public static Account account(String owner) {
    return new Account(owner, owner.equals(ANONYMOUS));
  }

  /** The charge for one object whose size changes. Not thread-safe. */
  public final class Charge {
    private String owner;
    private long bytes;

    private Charge(String owner) {
      this.owner = owner;
    }

    public String owner() {
      return owner;
    }

    public long bytes() {
      return bytes;
    }

    /** Moves the charge to a user, unless it already has an owner. */
    public void adopt(String user) {
      if (owner.equals(ANONYMOUS)) {
        charge(user, bytes);
        charge(owner, -bytes);
        owner = user;
      }
    }

    /** Changes the size, or throws {@link LimitExceededException} if the growth does not fit. */
    public void resize(long newBytes) {
      synchronized (budget) {
        if (newBytes > bytes) {
          check(newBytes - bytes);
        }
        set(newBytes);
      }
    }

    /** Sets the size of committed state, even above the limit. A size of 0 releases everything. */
    public void set(long newBytes) {
      charge(owner, newBytes - bytes);
      bytes = newBytes;
    }

    /** Throws {@link LimitExceededException} unless the owner may add the bytes. */
    public void check(long addedBytes) {
      synchronized (budget) {
        if (addedBytes > room()) {
          rejectedBytes = addedBytes;
        }
        if (owner.equals(ANONYMOUS)) {
          limit.check(budget.used() + addedBytes, budget.limit(), "");
        } else if (addedBytes > room()) {
          limit.check(used(owner) + addedBytes, used(owner) + room(), " for " + owner + " alone");
        }
      }
    }

    /** Returns the bytes that the owner may still add, which is negative above the limit. */
    public long room() {
      return budget.room(account(owner));
    }

    /** Returns whether the owner uses more than half of its share, which is usage plus room. */
    public boolean isOverHalf() {
      return used(owner) > room();
    }
  }
}
