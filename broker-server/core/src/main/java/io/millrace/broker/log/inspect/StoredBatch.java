package io.millrace.broker.log.inspect;

import io.millrace.protocol.batch.BatchHeader;

/**
 * A batch and its location in a segment file.
 *
 * @param index the Raft index, or -1 unless the batch is an entry
 */
public record StoredBatch(Kind kind, long index, long position, BatchHeader header) {

  /** The role of a batch in its segment. */
  public enum Kind {
    HEADER,
    ENTRY,
    FOOTER,
    /** A batch of a compacted file, which is not a Raft entry. */
    COMPACTED
  }

  public int term() {
    return header.partitionLeaderEpoch();
  }

  public int size() {
    return (int) header.sizeInBytes();
  }
}
