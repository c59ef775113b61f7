package io.millrace.simulation;

/** What the topics of a scenario may use, besides producers and readers. */
public enum Feature {
  RETENTION,
  COMPACTION,
  GROUPS,
  /** Adds partitions. */
  GROWTH,
  QUEUES,
  TRANSACTIONS,
  /** Makes backups, and finally restores one into a rebuilt cluster. */
  BACKUP
}
