package io.millrace.auth;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.InetAddress;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class LoginLimiterTest {

  private final AtomicLong clock = new AtomicLong();
  private final LoginLimiter limiter = new LoginLimiter(1, clock::get);
  private final InetAddress attacker = InetAddress.getLoopbackAddress();

  @Test
  void blocksOneUserAtOneAddressForAMinute() throws IOException {
    limiter.recordFailure(attacker, "alice", new Object());
    clock.set(LoginLimiter.WINDOW_MILLIS - 1);
    assertThat(limiter.isBlocked(attacker, "alice")).isTrue();
    assertThat(limiter.isBlocked(attacker, "bob")).isFalse();
    assertThat(limiter.isBlocked(InetAddress.getByAddress(new byte[4]), "alice")).isFalse();
    clock.incrementAndGet();
    assertThat(limiter.isBlocked(attacker, "alice")).isFalse();
  }

  @Test
  void blocksAnAddressThatTriesManyUsers() {
    for (int i = 0; i < LoginLimiter.USERS_PER_ADDRESS; i++) {
      assertThat(limiter.isBlocked(attacker, "alice")).isFalse();
      limiter.recordFailure(attacker, "user" + i, new Object());
    }
    assertThat(limiter.isBlocked(attacker, "alice")).isTrue();
  }

  @Test
  void aRepeatedGuessCountsOnce() {
    var twoFailures = new LoginLimiter(2, clock::get);
    twoFailures.recordFailure(attacker, "alice", "old");
    twoFailures.recordFailure(attacker, "alice", "old");
    assertThat(twoFailures.isBlocked(attacker, "alice")).isFalse();
    twoFailures.recordFailure(attacker, "alice", "other");
    assertThat(twoFailures.isBlocked(attacker, "alice")).isTrue();
  }
}
