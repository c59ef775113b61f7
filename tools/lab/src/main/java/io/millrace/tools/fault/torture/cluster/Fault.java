package io.millrace.tools.fault.torture.cluster;

/** The faults that a schedule can contain. Each affects one broker unless stated otherwise. */
public enum Fault {
  /** Crashes the broker. */
  KILL,
  /** Suspends the process. Its connections stay open, as if its host had vanished. */
  PAUSE,
  /** Shuts down and restarts every running broker in turn. */
  ROLLING_RESTART,
  /** Separates the largest possible minority, including the broker, from the majority. */
  PARTITION,
  /** Drops either all messages to the broker's peers or all messages from them. */
  ONE_WAY,
  /** Splits the other brokers into two halves that can both still reach this one. */
  BRIDGE,
  /** Delays the broker's peer traffic and loses a little of it. */
  DELAY,
  /** Limits the bandwidth from all peers to the broker, while a producer writes more than fits. */
  SLOW_LINK,
  /** Shifts the broker's wall clock by seconds or by weeks, in either direction. */
  CLOCK_SKEW,
  /** Makes the broker hand its leaderships to other replicas. */
  LEADER_TRANSFER,
  /** Moves a partition to random brokers. With three brokers, only their order can change. */
  REASSIGN,
  /**
   * Lowers a topic's replication factor to one, and in half of the cases crashes the broker
   * meanwhile. Ending the fault raises it to three again, which the next fault may interrupt.
   */
  RESIZE,
  /** Crashes the broker and replaces its disk with an empty one. */
  WIPE,
  /** Crashes the broker and flips a random bit in a random file. */
  CORRUPT,
  /** Deletes the RocksDB files of all brokers while they run. */
  DELETE_INDEX,
  /** Overwrites bytes throughout the RocksDB files of all brokers while they run. */
  CORRUPT_INDEX,
  /** Delays every fsync. */
  SLOW_FSYNC,
  /** Fails the next fsync and drops the pages that it should have written. */
  FAILED_FSYNC,
  /** Leaves no free byte on the disk. */
  FULL_DISK,
  /**
   * Crashes all brokers at once, or only one unless the topics have {@code fsync=always}. Unsynced
   * writes are kept, lost or torn at random.
   */
  POWER_LOSS,
  /** Delays the bytes between the broker and its clients. */
  CLIENT_DELAY,
  /** Resets the broker's client connections in the middle of some responses. */
  CLIENT_RESET,
  /** Silently drops all responses to the broker's clients, and some of their requests. */
  CLIENT_BLACK_HOLE;

  /**
   * Returns whether this fault can make a broker lose acknowledged records. Such a broker counts as
   * failed until it has resynced, so the next such fault must wait. With {@code fsync=os}:
   *
   * <pre>
   * brokers 1 and 2 write record 7, while broker 3 lags     the producer gets its ack
   * broker 1 loses power and restarts without record 7      broker 2 still has it
   * broker 2 loses power before broker 1 has resynced       the record is lost, as documented
   * </pre>
   *
   * @param fsyncsAlways whether the topics have {@code fsync=always}
   */
  public boolean losesData(boolean fsyncsAlways) {
    return switch (this) {
      case WIPE, CORRUPT -> true;
      case RESIZE -> true; // It deletes two of the three copies.
      case POWER_LOSS, FAILED_FSYNC -> !fsyncsAlways;
      default -> false;
    };
  }
}
