package io.millrace.simulation;

/** What a scenario may use besides one topic with producers and readers. */
public enum Feature {
  RETENTION,
  COMPACTION,
  GROUPS,
  /** Adds partitions to the topic of a consumer group. */
  GROWTH,
  QUEUES,
  TRANSACTIONS,
  /** Makes the consistent cuts that a backup needs. */
  BACKUP
}
