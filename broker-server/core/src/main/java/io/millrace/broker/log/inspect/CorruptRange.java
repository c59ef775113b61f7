package io.millrace.broker.log.inspect;

/**
 * A part of a segment file that contains no trustworthy batches.
 *
 * @param index the Raft index expected at the start of the range
 * @param offset the offset expected there
 * @param endPosition the position of the next valid batch, or the file size
 * @param incomplete whether the file ends inside a batch, as after a crash during a write
 */
public record CorruptRange(
    long index, long offset, long position, long endPosition, boolean incomplete, String reason) {

  @Override
  public String toString() {
    return "position " + position + " to " + endPosition + ", entry " + index + ": " + reason;
  }
}
