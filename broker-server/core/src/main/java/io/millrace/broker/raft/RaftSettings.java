package io.millrace.broker.raft;

import io.millrace.broker.config.BrokerConfig;

/**
 * The configurable replication settings.
 *
 * @param electionTimeoutMillis the normal election timeout; see {@code ElectionPolicy}
 * @param checkpointMillis time after which newly applied entries trigger a checkpoint
 * @param resyncBytesPerSecond I/O limit shared by all repairs on a broker
 * @param scrubBytesPerSecond read limit of the scrubber; 0 disables it
 * @param scrubIntervalMillis pause between scrubber passes
 */
public record RaftSettings(
    int electionTimeoutMillis,
    long checkpointMillis,
    long resyncBytesPerSecond,
    long scrubBytesPerSecond,
    long scrubIntervalMillis) {

  /**
   * Heartbeats per election timeout. Four suffice because the failure detector normally reacts
   * first. The leader lease (80% of the timeout) still spans three heartbeats.
   */
  public static final int HEARTBEAT_FACTOR = 4;

  public int heartbeatMillis() {
    return electionTimeoutMillis / HEARTBEAT_FACTOR;
  }

  public static RaftSettings from(BrokerConfig config) {
    return new RaftSettings(
        config.get(BrokerConfig.RAFT_ELECTION_TIMEOUT_MILLIS),
        config.get(BrokerConfig.CHECKPOINT_INTERVAL_MILLIS),
        config.get(BrokerConfig.RESYNC_BYTES_PER_SECOND),
        config.get(BrokerConfig.SCRUB_BYTES_PER_SECOND),
        config.get(BrokerConfig.SCRUB_INTERVAL_MILLIS));
  }
}
