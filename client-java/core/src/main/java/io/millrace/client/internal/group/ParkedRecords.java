package io.millrace.client.internal.group;

/**
 * Accounts for the records of a member that wait for a retry, or behind one. They hold no prefetch
 * credit, or one bad record of a busy key would stop its partition. Their size is limited instead.
 * Guarded by the session lock.
 */
public final class ParkedRecords {

  /** The approximate heap usage of a record without its contents. */
  private static final int RECORD_BYTES = 256;

  private final long maxBytes;
  private long bytes;
  private int count;

  ParkedRecords(long maxBytes) {
    this.maxBytes = maxBytes;
  }

  public int count() {
    return count;
  }

  /** Returns whether the limit is reached. The last record may have exceeded it. */
  public boolean isFull() {
    return bytes >= maxBytes;
  }

  /** Counts records and the size of their contents. Negative values remove them. */
  void add(int records, long contentBytes) {
    bytes += (long) records * RECORD_BYTES + contentBytes;
    count += records;
  }
}
