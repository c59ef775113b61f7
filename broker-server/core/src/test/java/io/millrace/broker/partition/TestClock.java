package io.millrace.broker.partition;

import io.millrace.broker.time.ClusterClock;

/** A clock that the test sets. */
final class TestClock {

  static final long START = Batches.TIMESTAMP;

  volatile long millis = START;

  /** The part of the current time that is due to clock jumps. */
  private volatile long stepped;

  final ClusterClock cluster = new ClusterClock(() -> millis, () -> millis - stepped);

  void step(long by) {
    stepped += by;
    millis += by;
  }
}
