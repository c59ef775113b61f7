package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.common.Header;

/**
 * Accounts for the records of a member that wait for a retry, or behind one. They hold no prefetch
 * credit, or one bad record of a busy key would stop its partition. Their size is limited instead.
 * Guarded by the session lock.
 */
public final class ParkedRecords {

  /** The approximate heap usage of a record and of a header, without their bytes. */
  private static final int RECORD_BYTES = 256;

  private static final int HEADER_BYTES = 96;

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

  /** Adds a record with {@code sign} 1, or removes it with -1. */
  void account(ConsumerRecord<byte[], byte[]> record, int sign) {
    long size = RECORD_BYTES + length(record.key()) + length(record.value());
    for (Header header : record.headers()) {
      size += HEADER_BYTES + header.key().length() + length(header.value());
    }
    bytes += sign * size;
    count += sign;
  }

  private static long length(byte[] array) {
    return array == null ? 0 : array.length;
  }
}
