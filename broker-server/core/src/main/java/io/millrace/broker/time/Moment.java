package io.millrace.broker.time;

/**
 * One instant on both scales of the {@link ClusterClock}, for code that deals with both durations
 * and absolute times.
 *
 * @param cluster the cluster time, in milliseconds
 * @param wall the wall time, in milliseconds since the epoch
 */
public record Moment(long cluster, long wall) {

  /** Converts a wall time to a cluster time, assuming that the clock is not set in between. */
  public long toClusterTime(long wallMillis) {
    long converted = wallMillis + (cluster - wall);
    boolean overflows = cluster > wall && converted < wallMillis;
    return overflows ? Long.MAX_VALUE : converted;
  }
}
