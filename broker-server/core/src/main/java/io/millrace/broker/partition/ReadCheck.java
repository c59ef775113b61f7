package io.millrace.broker.partition;

/** Whether a position can be read. It is determined without touching any file. */
public sealed interface ReadCheck {

  /** Records are available from the position up to {@code endOffset}, exclusive. */
  record Ready(long endOffset) implements ReadCheck {}

  /** The position is valid, but its record is not yet committed or not yet written locally. */
  record Wait() implements ReadCheck {}

  /**
   * The position cannot be read from this replica.
   *
   * @param nextValidOffset where reading can continue if retention or truncation has removed the
   *     position, otherwise -1
   */
  record Failed(PartitionError error, long nextValidOffset) implements ReadCheck {

    Failed(PartitionError error) {
      this(error, -1);
    }
  }
}
