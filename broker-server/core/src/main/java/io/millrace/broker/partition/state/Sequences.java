package io.millrace.broker.partition.state;

/** Arithmetic on producer sequence numbers, which wrap from 2^31 - 1 to 0 as in Kafka. */
public final class Sequences {

  /** Stands for a missing sequence. */
  public static final int NONE = -1;

  private static final int MASK = Integer.MAX_VALUE;
  private static final int HALF = 1 << 30;

  private Sequences() {}

  public static int next(int sequence) {
    return (sequence + 1) & MASK;
  }

  public static int plus(int sequence, int count) {
    return (sequence + count) & MASK;
  }

  /** Returns {@code to - from} with wraparound. The two must be less than 2^30 apart. */
  public static int distance(int from, int to) {
    int forward = (to - from) & MASK;
    return forward > HALF ? forward - MASK - 1 : forward;
  }
}
