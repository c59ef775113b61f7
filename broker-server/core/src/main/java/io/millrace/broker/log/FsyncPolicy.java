package io.millrace.broker.log;

/** Determines when appended entries are fsynced. The strongest policy comes first. */
public enum FsyncPolicy {
  /** Before the append returns. */
  ALWAYS,
  /** Periodically, by the owner of the log. */
  INTERVAL,
  /** Only at checkpoints and shutdown; otherwise the operating system decides. */
  OS;

  /** Returns the policy that promises less. */
  public FsyncPolicy weaker(FsyncPolicy other) {
    return compareTo(other) > 0 ? this : other;
  }
}
