package io.millrace.inspect;

/** The state of a broker's operating system process. */
public enum ProcessState {
  RUNNING,
  /** Suspended by SIGSTOP. */
  PAUSED,
  DOWN
}
