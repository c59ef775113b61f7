package io.millrace.kafka.group;

/**
 * Converts between group epochs and the member epochs of KIP-848.
 *
 * <p>A member's epoch is the group epoch whose assignment it has reached. Group epochs are log
 * indexes of 64 bits, but Kafka's field has 31 bits for positive values. So the field wraps around
 * like a TCP sequence number, and is read as the latest group epoch that has those bits. Nothing
 * needs to be stored, and a new coordinator understands the epochs of the previous one.
 */
final class MemberEpochs {

  private static final long CYCLE = Integer.MAX_VALUE;

  private MemberEpochs() {}

  /** Returns a positive number for a positive group epoch. */
  static int toWire(long epoch) {
    return (int) ((epoch - 1) % CYCLE + 1);
  }

  /** Returns the epoch that a member means, or 0 if the group cannot have had it. */
  static long fromWire(int wire, long groupEpoch) {
    return wire <= 0
        ? 0
        : Math.max(0, groupEpoch - Math.floorMod(toWire(groupEpoch) - wire, CYCLE));
  }
}
