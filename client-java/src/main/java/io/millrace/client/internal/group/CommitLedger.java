package io.millrace.client.internal.group;

/**
 * What of one partition's progress is stored, and the one commit that is under way.
 *
 * <p>Commits are coalesced: while one is under way progress goes on, and the next one carries the
 * newest. So a late answer can never stand for something newer than what it was sent with, and two
 * commits never overtake each other.
 *
 * <p>Threads: guarded by its owner.
 */
final class CommitLedger {

  private static final long NONE = -1;

  private final PartitionProgress progress;
  private long storedVersion;
  private long inFlightVersion = NONE;
  private long storedOffset;

  /**
   * @param stored false: also the place where the partition begins is to be committed
   */
  CommitLedger(PartitionProgress progress, boolean stored) {
    this.progress = progress;
    this.storedVersion = stored ? progress.version() : NONE;
    this.storedOffset = progress.committed();
  }

  /** Null when there is nothing new or a commit is under way. */
  ProcessedOffsets next() {
    if (inFlightVersion != NONE || storedVersion == progress.version()) {
      return null;
    }
    inFlightVersion = progress.version();
    return progress.current();
  }

  void stored(ProcessedOffsets committed) {
    storedVersion = inFlightVersion;
    inFlightVersion = NONE;
    storedOffset = committed.committed();
  }

  /** Whether it is stored is not known, or it is not: it goes again, with the newest. */
  void failed() {
    inFlightVersion = NONE;
  }

  boolean isInFlight() {
    return inFlightVersion != NONE;
  }

  /** Everything that is done is also stored. */
  boolean isClean() {
    return inFlightVersion == NONE && storedVersion == progress.version();
  }

  long storedVersion() {
    return storedVersion;
  }

  long storedOffset() {
    return storedOffset;
  }
}
