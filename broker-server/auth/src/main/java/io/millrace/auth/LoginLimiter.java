package io.millrace.auth;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.net.InetAddress;
import java.util.HashSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Limits password guessing. Failures are counted per address and user, so that neither an attacker
 * elsewhere nor a misconfigured neighbor locks a user out. A higher limit per address stops
 * guessing across users. Each count expires a minute after its first failure. Thread-safe.
 */
final class LoginLimiter {

  static final long WINDOW_MILLIS = 60_000;
  static final int USERS_PER_ADDRESS = 10;

  private static final int MAX_COUNTS = 10_000;

  /** A null user stands for all users. */
  private record Key(InetAddress address, @Nullable String user) {}

  /** Has one element for each failure; see {@link #recordFailure}. */
  private record Count(long sinceMillis, Set<Object> guesses) {}

  private final int maxFailures;
  private final LongSupplier clockMillis;

  /** Oldest first. */
  @GuardedBy("this")
  private final Map<Key, Count> counts = new LinkedHashMap<>();

  LoginLimiter(int maxFailures, LongSupplier clockMillis) {
    this.maxFailures = maxFailures;
    this.clockMillis = clockMillis;
  }

  synchronized boolean isBlocked(InetAddress address, String user) {
    expire();
    return count(new Key(address, user)).guesses.size() >= maxFailures
        || count(new Key(address, null)).guesses.size() >= maxFailures * USERS_PER_ADDRESS;
  }

  /** Counts a wrong password. Equal guesses count once, because a repetition reveals nothing. */
  synchronized void recordFailure(InetAddress address, String user, Object guess) {
    expire();
    for (Key key : List.of(new Key(address, user), new Key(address, null))) {
      Count count = count(key);
      count.guesses.add(List.of(user, guess));
      counts.put(key, count);
    }
  }

  @GuardedBy("this")
  private Count count(Key key) {
    return counts.getOrDefault(key, new Count(clockMillis.getAsLong(), new HashSet<>()));
  }

  @GuardedBy("this")
  private void expire() {
    long cutoff = clockMillis.getAsLong() - WINDOW_MILLIS;
    Iterator<Count> oldest = counts.values().iterator();
    while (oldest.hasNext()
        && (oldest.next().sinceMillis <= cutoff || counts.size() > MAX_COUNTS)) {
      oldest.remove();
    }
  }
}
