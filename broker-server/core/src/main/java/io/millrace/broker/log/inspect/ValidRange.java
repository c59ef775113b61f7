package io.millrace.broker.log.inspect;

/** Consecutive valid entries in a segment file. All ends are exclusive. */
public record ValidRange(
    long firstIndex,
    long nextIndex,
    long firstOffset,
    long nextOffset,
    long position,
    long endPosition) {

  static ValidRange emptyAt(StoredBatch batch) {
    long offset = batch.header().baseOffset();
    return new ValidRange(
        batch.index(), batch.index(), offset, offset, batch.position(), batch.position());
  }

  ValidRange endingAt(long index, long offset, long end) {
    return new ValidRange(firstIndex, index, firstOffset, offset, position, end);
  }
}
