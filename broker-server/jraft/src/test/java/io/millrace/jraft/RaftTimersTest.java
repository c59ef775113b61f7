package io.millrace.jraft;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class RaftTimersTest implements RaftTimers.Campaigns {

  private final CountDownLatch timedOut = new CountDownLatch(1);
  private final AtomicInteger checks = new AtomicInteger();
  private int checksWithPendingVotes;

  @Override
  public void began() {}

  @Override
  public long voteTimeoutMillis() {
    return checks.incrementAndGet() <= checksWithPendingVotes ? Long.MAX_VALUE : 0;
  }

  private void campaign(long electionTimeoutMillis) {
    RaftTimers.initNode(
        this,
        () -> {
          new RaftTimers()
              .getVoteTimer(true, "votes")
              .newTimeout(
                  timeout -> timedOut.countDown(), electionTimeoutMillis, TimeUnit.MILLISECONDS);
          return true;
        });
  }

  /** After a split vote, candidates retry without waiting for the election timeout. */
  @Test
  void candidateRetriesBeforeElectionTimeout() throws InterruptedException {
    campaign(TimeUnit.HOURS.toMillis(1));

    timedOut.await();
  }

  @Test
  void candidateStaysInItsTermWhileVotesMayArrive() throws InterruptedException {
    checksWithPendingVotes = 3;
    campaign(10);

    timedOut.await();
    assertThat(checks).hasValue(4);
  }
}
