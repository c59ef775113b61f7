package io.millrace.broker.log;

/**
 * The offsets of a partition's aborted records. Between the log start offset and the last stable
 * offset, the set no longer changes. Thread-safe.
 */
public interface AbortedOffsets {

  /** The empty set, which the default methods describe. */
  AbortedOffsets NONE = new AbortedOffsets() {};

  /** Returns the first aborted offset at or after the given one, or {@code Long.MAX_VALUE}. */
  default long next(long offset) {
    return Long.MAX_VALUE;
  }

  /** Returns the first offset at or after the given one that is not aborted. */
  default long skip(long offset) {
    return offset;
  }

  /** Lowers an exclusive end offset until the record before it is not aborted. */
  default long trim(long end) {
    return end;
  }

  /** Counts the aborted offsets in {@code [from, to)}. */
  default long count(long from, long to) {
    return 0;
  }

  default boolean contains(long offset) {
    return skip(offset) > offset;
  }
}
