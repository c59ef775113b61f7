package io.millrace.auth;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.auth.message.UserImage;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.AclEntry;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Makes the access decisions of all listeners, and writes them to the audit log. Anything that no
 * ACL grants is denied, and so is a null principal. Decisions use the current metadata and are not
 * cached. If authentication is disabled, everything is allowed. Thread-safe and non-blocking.
 */
public final class Authorizer {

  static final int MAX_LOGGED_DENIALS_PER_SECOND = 50;

  /** Longer than any valid name. Keeps a hostile one out of messages. */
  private static final int MAX_NAME_CHARS = 512;

  private final boolean enabled;
  private final Supplier<Users> users;
  private final EventLog events;
  private final LongSupplier clockMillis;

  @GuardedBy("this")
  private long second;

  @GuardedBy("this")
  private long denialsInSecond;

  public Authorizer(
      boolean enabled, Supplier<Users> users, EventLog events, LongSupplier clockMillis) {
    this.enabled = enabled;
    this.users = users;
    this.events = events;
    this.clockMillis = clockMillis;
  }

  public boolean enabled() {
    return enabled;
  }

  /** Returns whether the user still exists and has the same password as at the login. */
  public boolean isValid(@Nullable Principal principal) {
    return !enabled || userOf(principal) != null;
  }

  /** Decides without logging. Use it to filter listings. */
  public boolean allows(@Nullable Principal principal, Permission permission, String name) {
    return !enabled || hasAcl(principal, acl -> permission.isGrantedBy(acl, name));
  }

  /** Decides whether the user may allocate producer ids (compare KIP-679), without logging. */
  public boolean canWriteAnyTopic(@Nullable Principal principal) {
    return !enabled
        || hasAcl(principal, acl -> Permission.TOPIC_WRITE.isGrantedBy(acl, acl.getName()));
  }

  /** Returns the account that the connections and requests of a user are charged to. */
  public Account accountOf(Principal principal) {
    return new Account("user " + principal.name(), allows(principal, Permission.CLUSTER_ADMIN, ""));
  }

  /** Turns a newly allocated producer id into one that only this user may use. */
  public long assignProducerId(@Nullable Principal principal, long allocated) {
    return enabled
        ? ProducerIdOwner.assign(requireNonNull(principal).name(), allocated)
        : allocated;
  }

  /** Decides whether the user may send a batch with this producer id, and logs a denial. */
  public boolean authorizeProducerId(@Nullable Principal principal, long producerId) {
    boolean allowed =
        !enabled || ProducerIdOwner.mayUse(requireNonNull(principal).name(), producerId);
    if (!allowed) {
      logDenial(principal, explainProducerId(producerId));
    }
    return allowed;
  }

  /** Returns the error message for a denial by {@link #authorizeProducerId}. */
  public static String explainProducerId(long producerId) {
    return "Producer id %d belongs to another user. Request a new id".formatted(producerId);
  }

  /** Decides, and logs a denial with the name of the attempted action. */
  public boolean authorize(
      @Nullable Principal principal, Permission permission, String name, String action) {
    boolean allowed = allows(principal, permission, name);
    if (!allowed) {
      logDenial(principal, action + " needs " + permission.describe(truncate(name)));
    }
    return allowed;
  }

  /** Like {@link #authorize}, but a denial throws {@link RejectedException}. */
  public void require(
      @Nullable Principal principal, Permission permission, String name, String action) {
    if (!authorize(principal, permission, name, action)) {
      throw new RejectedException(ErrorCode.NOT_AUTHORIZED, explain(principal, permission, name));
    }
  }

  /** Returns the error message for a denial. */
  public static String explain(@Nullable Principal principal, Permission permission, String name) {
    return "User %s has no %s. An administrator can grant it with `acl grant`"
        .formatted(
            principal == null ? "(anonymous)" : principal.name(),
            permission.describe(truncate(name)));
  }

  private static String truncate(String name) {
    return name.substring(0, Math.min(name.length(), MAX_NAME_CHARS));
  }

  /** Logs a permitted administrative request. Its effect is logged when it is committed. */
  public void audit(@Nullable Principal principal, String action) {
    if (enabled) {
      events.add(EventLog.Kind.ADMIN, "User %s requested %s", String.valueOf(principal), action);
    }
  }

  /** Logs a denial, at a limited rate so that clients cannot fill the disk. */
  public synchronized void logDenial(@Nullable Principal principal, String reason) {
    long now = clockMillis.getAsLong() / 1000;
    denialsInSecond = now == second ? denialsInSecond + 1 : 1;
    second = now;
    if (denialsInSecond <= MAX_LOGGED_DENIALS_PER_SECOND) {
      events.add(
          EventLog.Kind.DENIAL,
          "Denied %s: %s",
          principal == null ? "an anonymous client" : "user " + principal,
          reason);
    } else if (denialsInSecond == MAX_LOGGED_DENIALS_PER_SECOND + 1) {
      events.add(EventLog.Kind.DENIAL, "Further denials in this second are not logged");
    }
  }

  private boolean hasAcl(@Nullable Principal principal, Predicate<AclEntry> condition) {
    UserImage user = userOf(principal);
    return user != null && user.getAclsList().stream().anyMatch(condition);
  }

  /** Returns the current state of a principal's user, or null if the login is not valid. */
  @Nullable UserImage userOf(@Nullable Principal principal) {
    UserImage user = principal == null ? null : users.get().byName().get(principal.name());
    return user != null && user.getLoginVersion().equals(requireNonNull(principal).loginVersion())
        ? user
        : null;
  }
}
