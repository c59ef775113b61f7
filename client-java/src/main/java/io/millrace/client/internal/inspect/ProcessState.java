package io.millrace.client.internal.inspect;

/** The state of a broker's operating system process. */
public enum ProcessState {
  RUNNING,
  /** Suspended by SIGSTOP. */
  PAUSED,
  DOWN
}
