package io.millrace.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class RaftTimersTest {

  private static final long ELECTION_TIMEOUT_MILLIS = TimeUnit.HOURS.toMillis(1);

  /** After a split vote, candidates retry without waiting for the election timeout. */
  @Test
  void candidateRetriesBeforeElectionTimeout() throws InterruptedException {
    CountDownLatch timedOut = new CountDownLatch(1);

    new RaftTimers()
        .getVoteTimer(true, "votes")
        .newTimeout(
            timeout -> timedOut.countDown(), ELECTION_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);

    timedOut.await();
  }

  /** Without backoff, candidates on slow disks would time out forever. */
  @Test
  void voteTimeoutBacksOff() {
    for (int doublings = 0; doublings <= 3; doublings++) {
      int min = RaftTimers.VOTE_MILLIS << doublings;
      assertThat(RaftTimers.voteMillis(ELECTION_TIMEOUT_MILLIS, doublings))
          .isBetween((long) min, min * 3L / 2);
    }
    assertThat(RaftTimers.voteMillis(300, 0)).isEqualTo(300);
    assertThat(RaftTimers.voteMillis(300, 1)).isGreaterThanOrEqualTo(2000);
  }
}
