package io.millrace.broker.log;

/**
 * The point up to which a log is known to be fsynced. Recovery treats an invalid batch at or before
 * it as corruption, never as a torn write.
 *
 * @param index the Raft index of the last durable entry
 * @param segmentFirstIndex identifies the segment that {@code position} refers to
 * @param position the file position after the last durable byte, or 0 if unknown
 */
public record RecoveryPoint(long index, long segmentFirstIndex, long position) {

  public static final RecoveryPoint NONE = new RecoveryPoint(0, 0, 0);

  RecoveryPoint withoutPosition() {
    return new RecoveryPoint(index, segmentFirstIndex, 0);
  }
}
