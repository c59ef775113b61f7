package io.millrace.simulation;

/**
 * The code that only faults reach, recognized by what it logs. A long run must reach all of it, or
 * it would pass without testing that code.
 */
public enum RarePath {
  RANGE_REPAIR("from other replicas"),
  RESYNC("repair complete"),
  RESYNC_FROM_SCRATCH("resetting the log"),
  DIVERGENT_ENTRIES("differ from broker", 5000),
  TOO_FAR_BEHIND("the leader no longer has the missing entries"),
  UNSYNCED_TAIL("the machine went down before the log was fsynced"),
  FAILED_LOG("the log rejects further writes"),
  FAILED_HARD_STATE("Failed to persist Raft hard state"),
  JOURNAL_REPLAY("Replaying the journal"),
  FAILED_JOURNAL("each log fsyncs by itself"),
  CORRUPT_JOURNAL("journal is corrupt"),
  POWER_LOSS_IN_COMMIT("all lose power in the journal's COMMIT", 2000),
  POWER_LOSS_IN_FLUSH("all lose power in the journal's FLUSH", 2000),
  POWER_LOSS_IN_FREEING("all lose power in the journal's FREEING", 2000),
  POWER_LOSS_IN_RECOVERY("all lose power in the journal's RECOVERY", 2000),
  POWER_LOSS_IN_REPLAY("all lose power in the journal's REPLAY", 2000),
  POWER_LOSS_IN_DELETION("all lose power in the journal's DELETION", 2000),
  POWER_LOSS_IN_CREATION("all lose power in the journal's CREATION", 2000),
  NEW_REPLICA("copying the log to a new replica"),
  COMPACTION("compacted the offsets below"),
  SILENT_CONNECTION("makes no progress; reopening it"),
  WRONG_CLOCK("the cluster median;");

  private final String logged;
  private final int expectedWithinSeeds;

  RarePath(String logged) {
    this(logged, 500);
  }

  RarePath(String logged, int expectedWithinSeeds) {
    this.logged = logged;
    this.expectedWithinSeeds = expectedWithinSeeds;
  }

  /** Returns the number of seeds after which a miss is no longer bad luck. */
  int expectedWithinSeeds() {
    return expectedWithinSeeds;
  }

  public boolean isReportedBy(String message) {
    return message.contains(logged);
  }
}
