package io.millrace.broker.limit;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.Meters;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.protocol.message.ReachedLimit;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.IntSupplier;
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
 * <p>The state of partitions is accepted by several leaders at once. It must therefore also fit
 * into its leader's share of the limit ({@link LeaderShares}), which the owners divide by the same
 * rule. Each replica charges its state through its own {@linkplain #forReplica view} of the quota.
 *
 * <p>Sizes are estimates of the heap usage. Thread-safe.
 */
public final class Quota {

  /** The owner when clients do not log in. They cannot be told apart, so it may use everything. */
  public static final String ANONYMOUS = "";

  /** Stands for this broker's id in {@link #setLeader}. */
  public static final int THIS_BROKER = -1;

  /** The leader of a replica that has not had one since it started. */
  static final int NO_LEADER = 0;

  /** More than for connections, because one application often owns nearly all state. */
  static final double SHARE = 0.75;

  /**
   * What an owner holds and may add, either of the whole limit or of this broker's share as a
   * leader.
   *
   * @param counted the bytes that count against the owner's maximum
   */
  private record Usage(long held, long counted, long room, boolean led) {
    long max() {
      return counted + room;
    }

    boolean isOverHalf(long freedBytes) {
      return held > 0 && held - freedBytes > room + freedBytes;
    }
  }

  // A quota and its views share these. The budget is also their lock.
  private final Limit limit;
  private final SharedBudget budget;
  private final LeaderShares shares;

  /** The growth that was last rejected, in bytes. */
  private final AtomicLong rejectedBytes;

  /** The bytes that were charged through this view, by owner. They move with the leadership. */
  @GuardedBy("budget")
  private final Map<String, Long> charged = new HashMap<>();

  @GuardedBy("budget")
  private int leader = THIS_BROKER;

  /** Creates a quota for state that only one broker at a time accepts. */
  public Quota(Limit limit, BrokerConfig config) {
    this(limit, limit.max(config));
  }

  public Quota(Limit limit, long maxBytes) {
    this(limit, maxBytes, () -> 1);
  }

  /**
   * Creates a quota for the state of partitions.
   *
   * @param leaderCount returns how many brokers of the cluster lead a partition; must not block
   */
  public Quota(Limit limit, long maxBytes, IntSupplier leaderCount) {
    this.limit = limit;
    this.budget = new SharedBudget(maxBytes, 0, SHARE);
    this.shares = new LeaderShares(maxBytes, leaderCount);
    this.rejectedBytes = new AtomicLong();
  }

  private Quota(Quota whole) {
    this.limit = whole.limit;
    this.budget = whole.budget;
    this.shares = whole.shares;
    this.rejectedBytes = whole.rejectedBytes;
    this.leader = NO_LEADER;
  }

  /** Returns a view of this quota whose charges count against the leader of one replica. */
  public Quota forReplica() {
    return new Quota(this);
  }

  /** Moves the charges of this view to the share of a broker id, or of {@link #THIS_BROKER}. */
  public void setLeader(int broker) {
    synchronized (budget) {
      charged.forEach((owner, bytes) -> shares.ledBy(leader).release(account(owner), bytes));
      leader = broker;
      charged.forEach((owner, bytes) -> shares.ledBy(leader).charge(account(owner), bytes));
    }
  }

  /** Counts committed state, even above the limit. A negative number releases bytes. */
  public void charge(String owner, long bytes) {
    if (bytes == 0) {
      return; // Most commits add nothing, and need not take the lock.
    }
    synchronized (budget) {
      budget.charge(account(owner), bytes);
      shares.ledBy(leader).charge(account(owner), bytes);
      charged.merge(owner, bytes, Long::sum);
      charged.remove(owner, 0L);
    }
  }

  /** Returns the owner's usage of the limit or of the leader's share, whichever has less room. */
  private Usage usage(String owner) {
    synchronized (budget) {
      Usage all = usage(owner, budget, budget.limit());
      Usage led = usage(owner, shares.ledBy(THIS_BROKER), shares.localShare());
      return led.room < all.room ? led : all;
    }
  }

  private Usage usage(String owner, SharedBudget part, long maxBytes) {
    long held = part.heldBy(account(owner));
    long counted = owner.equals(ANONYMOUS) ? part.used() : held;
    return new Usage(held, counted, part.room(account(owner), maxBytes), part != budget);
  }

  /** Exports the use and the size of this broker's share as a leader, as a budget of this name. */
  public void registerLeaderShare(MeterRegistry meters, String name) {
    Meters.budget(meters, name, shares.ledBy(THIS_BROKER)::used, shares::localShare);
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
    return ownersOverHalf(budget, budget.limit(), freedBytes);
  }

  /** Like {@link #ownersOverHalf(long)}, within the partitions that this broker leads. */
  public Set<String> ownersOverHalfAsLeader(long freedBytes) {
    return ownersOverHalf(shares.ledBy(THIS_BROKER), shares.localShare(), freedBytes);
  }

  private Set<String> ownersOverHalf(SharedBudget part, long maxBytes, long freedBytes) {
    return part.holders().stream()
        .map(Account::name)
        .filter(owner -> usage(owner, part, maxBytes).isOverHalf(freedBytes))
        .collect(Collectors.toSet());
  }

  /** Describes the shares that are full. See {@link Limit#reached}. */
  public Stream<ReachedLimit> reached() {
    return budget.holders().stream()
        .flatMap(
            each -> {
              Usage usage = usage(each.name());
              return limit.reached(each.name(), usage.counted, usage.max(), rejectedBytes.get());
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
      Usage usage = usage(owner);
      if (addedBytes > usage.room) {
        rejectedBytes.set(addedBytes);
        String who = owner.equals(ANONYMOUS) ? "" : " for " + owner + " alone";
        String where = usage.led ? " in the partitions that this broker leads" : "";
        limit.check(usage.counted + addedBytes, usage.max(), who + where);
      }
    }

    /** Returns the bytes that the owner may still add, which is negative above the limit. */
    public long room() {
      return usage(owner).room;
    }

    /** Returns whether the owner uses more than half of its share, which is usage plus room. */
    public boolean isOverHalf() {
      return usage(owner, budget, budget.limit()).isOverHalf(0) || usage(owner).isOverHalf(0);
    }
  }
}
