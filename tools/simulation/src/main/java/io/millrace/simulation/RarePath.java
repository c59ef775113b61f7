package io.millrace.simulation;

/**
 * The code that only faults reach, recognized by what it logs. A long run must reach all of it, or
 * it would pass without testing that code.
 */
public enum RarePath {
  RANGE_REPAIR("from other replicas"),
  RESYNC("repair complete"),
  RESYNC_FROM_SCRATCH("resetting the log"),
  DIVERGENT_ENTRIES("differ from broker"),
  TOO_FAR_BEHIND("the leader no longer has the missing entries"),
  UNSYNCED_TAIL("the machine went down before the log was fsynced"),
  FAILED_LOG("the log rejects further writes"),
  FAILED_HARD_STATE("Failed to persist Raft hard state"),
  JOURNAL_REPLAY("Replaying the journal"),
  FAILED_JOURNAL("each log fsyncs by itself"),
  CORRUPT_JOURNAL("journal is corrupt"),
  POWER_LOSS_IN_COMMIT("all lose power in the journal's COMMIT"),
  POWER_LOSS_IN_FLUSH("all lose power in the journal's FLUSH"),
  POWER_LOSS_IN_FREEING("all lose power in the journal's FREEING"),
  POWER_LOSS_IN_RECOVERY("all lose power in the journal's RECOVERY"),
  POWER_LOSS_IN_REPLAY("all lose power in the journal's REPLAY"),
  POWER_LOSS_IN_DELETION("all lose power in the journal's DELETION"),
  POWER_LOSS_IN_CREATION("all lose power in the journal's CREATION"),
  NEW_REPLICA("copying the log to a new replica"),
  COMPACTION("compacted the offsets below"),
  SILENT_CONNECTION("reopening the data connection"),
  WRONG_CLOCK("the cluster median;");

  private final String logged;

  RarePath(String logged) {
    this.logged = logged;
  }

  /** Returns the number of seeds after which a miss is no longer bad luck. */
  int expectedWithinSeeds() {
    return this == DIVERGENT_ENTRIES ? 5000 : name().startsWith("POWER_LOSS") ? 2000 : 500;
  }

  public boolean isReportedBy(String message) {
    return message.contains(logged);
  }
}
