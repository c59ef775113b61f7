package io.millrace.broker.time;

/**
 * One instant on both scales of the {@link ClusterClock}, for code that deals with both durations
 * and absolute times.
 *
 * @param elapsed the cluster time, in milliseconds
 * @param wall the wall time, in milliseconds since the epoch
 */
public record Moment(long elapsed, long wall) {

  /** Converts a wall time to a cluster time, assuming that the clock is not set in between. */
  public long toClusterTime(long wallMillis) {
    long converted = wallMillis + (elapsed - wall);
    boolean overflows = elapsed > wall && converted < wallMillis;
    return overflows ? Long.MAX_VALUE : converted;
  }
}
