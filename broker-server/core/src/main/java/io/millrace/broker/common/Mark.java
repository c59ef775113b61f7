package io.millrace.broker.common;

/**
 * A moment that the broker's code reports to its {@link Probe} by name. Each lasts only
 * milliseconds, or follows only a rare fault. The simulation aims further faults at these moments,
 * and a test can demand that it has reached one.
 */
public enum Mark {
  // Raft
  /** A replica has granted its vote. */
  VOTE,
  /** A replica begins to lead. */
  ELECTION,
  /** A follower is about to remove entries that conflict with its leader's. */
  TRUNCATION,
  /** A leader resumes replication to a follower that JRaft has stopped sending to. */
  STALLED_REPLICATOR,
  SILENT_CONNECTION,

  // Partitions
  NEW_SEGMENT,
  COMPACTION,
  /** A leader proposes the entry that ends the old routing of a growing topic. */
  BARRIER,
  /** A leader proposes the marker that ends a transaction. */
  TRANSACTION_MARKER,
  /** A broker holds its entries for a backup. */
  CUT,
  /** The metadata leader is about to publish the topics of a restore. */
  RESTORE,
  /** A retry is recognized while producers are kept beyond their idle time. */
  LATE_RETRY,
  WRONG_CLOCK,

  // Disk faults and their repair
  FAILED_LOG,
  FAILED_HARD_STATE,
  /** A replica finds that its files lack something that was durable. */
  CORRUPTION,
  /** A replica finds that the term of one of its newest entries is corrupt. */
  IMPOSSIBLE_TERM,
  /** A replica that acknowledges before its fsync starts after a power loss. */
  UNSYNCED_TAIL,
  /** The leader has deleted entries that a follower lacks. */
  TOO_FAR_BEHIND,
  NEW_REPLICA,
  RANGE_REPAIR,
  /** A resync is about to remove entries that differ from its source's. */
  DIVERGENT_ENTRIES,
  RESYNC_FROM_SCRATCH,
  LOWERED_FLOOR,
  REPAIR_COMPLETE,

  // The journal. A name that begins with JOURNAL_ is a step, which is marked before it begins.
  JOURNAL_CREATION,
  JOURNAL_COMMIT,
  JOURNAL_FLUSH,
  JOURNAL_FREEING,
  JOURNAL_RECOVERY,
  JOURNAL_REPLAY,
  JOURNAL_DELETION,
  FAILED_JOURNAL,
  CORRUPT_JOURNAL
}
