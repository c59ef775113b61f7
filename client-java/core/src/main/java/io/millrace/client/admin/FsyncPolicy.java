package io.millrace.client.admin;

/** How durable a topic's records are when they are acknowledged. */
public enum FsyncPolicy {
  /** A majority of the replicas has written and fsynced the record. */
  ALWAYS,
  /** A majority has written the record and will fsync it within the topic's interval. */
  INTERVAL,
  /** A majority has written the record. The operating system decides when it reaches the disk. */
  OS,
  /** A policy that this version of the client does not know. */
  UNKNOWN
}
