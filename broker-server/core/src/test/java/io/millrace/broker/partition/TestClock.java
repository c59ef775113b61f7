package io.millrace.broker.partition;

import io.millrace.broker.time.ClusterClock;

/** A clock that the test sets. */
public final class TestClock {

  public static final long START = Batches.TIMESTAMP;

  public volatile long millis = START;

  /** The part of the current time that is due to clock jumps. */
  private volatile long stepped;

  public final ClusterClock cluster = new ClusterClock(() -> millis, () -> millis - stepped);

  public void step(long by) {
    stepped += by;
    millis += by;
  }
}
