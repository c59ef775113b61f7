package io.millrace.client.admin;

/** How a topic removes old records. */
public enum CleanupPolicy {
  /** Only the retention limits, if any, remove records. */
  DELETE,
  /**
   * Compaction keeps the latest record of each key, so offsets can have gaps. Every record needs a
   * key. A record with a null value is a <em>tombstone</em>, which deletes its key. Retention
   * limits have no effect.
   */
  COMPACT,
  /** Like {@link #COMPACT}, but the retention limits also remove records, even the latest ones. */
  COMPACT_DELETE,
  /** A policy that this version of the client does not know. */
  UNKNOWN
}
