package io.millrace.simulation.cluster;

/**
 * A step of the journal that fsyncs. A power loss at a random moment would rarely hit one. Each
 * step has a {@link io.millrace.simulation.RarePath}, so a long run fails if its method is renamed.
 */
enum JournalStep {
  COMMIT("JournalFile.commit", false),
  FLUSH("JournaledSegment.syncCopiedBytes", false),
  FREEING("JournalFile.freeUpTo", false),
  RECOVERY("Journal.recover", true),
  REPLAY("Replay.run", true),
  DELETION("Journal.deleteFiles", true),
  CREATION("JournalFile.format", true);

  private final String method;

  /** Whether the step belongs to the start after a crash. */
  final boolean followsCrash;

  JournalStep(String method, boolean followsCrash) {
    this.method = "io.millrace.journal." + method;
    this.followsCrash = followsCrash;
  }

  boolean isOnTheStack() {
    return StackWalker.getInstance()
        .walk(
            frames ->
                frames.anyMatch(
                    frame -> method.equals(frame.getClassName() + "." + frame.getMethodName())));
  }
}
