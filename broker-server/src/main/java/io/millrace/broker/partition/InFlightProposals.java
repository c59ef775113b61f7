package io.millrace.broker.partition;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ErrorInfo;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Supplier;

/**
 * The proposals of one partition that are not settled, and how many more there may be. The limits
 * keep raft from ever rejecting one proposal and taking the next, and its heap bounded: raft keeps
 * an entry until it is applied and the local log has it, whichever is later.
 *
 * <p>Owns: the partition's share of the broker's append budget.
 *
 * <p>Threads: guarded by the sequencer's state lock.
 */
final class InFlightProposals {

  /** Applied, and still to be written here: others were a majority without this disk. */
  private record Unwritten(long index, int bytes) {}

  private final PartitionId id;
  private final PartitionSettings settings;
  private final AppendBudget budget;
  private final PartitionSizeLimit limit;
  private final Supplier<List<Integer>> votersWithoutRoom;
  private final Set<Proposal> proposals = new HashSet<>();
  private final Deque<Unwritten> unwritten = new ArrayDeque<>();
  private long writtenIndex;
  private long bytes;

  InFlightProposals(
      PartitionId id,
      PartitionSettings settings,
      AppendBudget budget,
      PartitionSizeLimit limit,
      Supplier<List<Integer>> votersWithoutRoom) {
    this.id = id;
    this.settings = settings;
    this.budget = budget;
    this.limit = limit;
    this.votersWithoutRoom = votersWithoutRoom;
  }

  /**
   * Takes the bytes of a batch, or says why not. One batch is always let in. Leaves room for the
   * entries that may go in front of it.
   */
  ErrorInfo admit(int batchBytes) {
    boolean bytesFit = bytes == 0 || bytes + batchBytes <= settings.maxPendingBytes();
    int entries = proposals.size() + unwritten.size();
    boolean entriesFit =
        entries + PartitionSettings.MIN_PENDING_ENTRIES <= settings.maxPendingEntries();
    if (!bytesFit || !entriesFit) {
      return throttled(
          batchBytes,
          bytes
              + " of "
              + settings.maxPendingBytes()
              + " bytes and "
              + entries
              + " of "
              + settings.maxPendingEntries()
              + " entries of this partition");
    }
    // Without bytes it is a move of the log start, which makes room.
    ErrorInfo full = batchBytes == 0 ? null : full(batchBytes);
    if (full != null) {
      return full;
    }
    return budget.tryAcquire(batchBytes)
        ? null
        : throttled(
            batchBytes,
            budget.usedBytes() + " of " + budget.limitBytes() + " bytes of this broker");
  }

  /** The leader's own disk is asked last: it counts what it admits as written. */
  private ErrorInfo full(int batchBytes) {
    ErrorInfo atLimit = limit.rejection(bytes, batchBytes);
    if (atLimit != null) {
      return atLimit;
    }
    List<Integer> without = votersWithoutRoom.get();
    if (!without.isEmpty()) {
      // What stays in this log alone would be in the way of everything behind it.
      return ErrorCode.DISK_FULL.toInfo(
          id
              + ": the disks of brokers "
              + without
              + " are nearly full, so no majority stores records; delete records or topics, or add"
              + " space");
    }
    String disk = budget.diskRefusal(batchBytes);
    return disk == null
        ? null
        : ErrorCode.DISK_FULL.toInfo(id + ": the disk of its leader is nearly full: " + disk);
  }

  private ErrorInfo throttled(int batchBytes, String used) {
    return ErrorCode.THROTTLED.toInfo(
        id
            + ": batch of "
            + batchBytes
            + " bytes does not fit, "
            + used
            + " wait for a majority or the leader's disk; send again later");
  }

  /** After {@link #admit}. */
  void add(Collection<Proposal> started) {
    proposals.addAll(started);
    for (Proposal proposal : started) {
      bytes += proposal.chargedBytes();
    }
  }

  /** It failed, or nobody waits for it any more; false when it was settled before. */
  boolean settle(Proposal proposal) {
    if (!proposal.settle()) {
      return false;
    }
    proposals.remove(proposal);
    release(proposal.chargedBytes());
    return true;
  }

  /** As {@link #settle}, for an entry that is applied: its room is free when it is written too. */
  boolean applied(Proposal proposal, long index) {
    if (index <= writtenIndex) {
      return settle(proposal);
    }
    if (!proposal.settle()) {
      return false;
    }
    proposals.remove(proposal);
    unwritten.add(new Unwritten(index, proposal.chargedBytes()));
    return true;
  }

  /** The local log ends with this entry. */
  void written(long lastIndex) {
    writtenIndex = lastIndex;
    while (!unwritten.isEmpty() && unwritten.peek().index() <= lastIndex) {
      release(unwritten.remove().bytes());
    }
  }

  private void release(int released) {
    bytes -= released;
    budget.release(released);
  }

  boolean contains(Proposal proposal) {
    return proposals.contains(proposal);
  }

  boolean isEmpty() {
    return proposals.isEmpty();
  }

  List<Proposal> all() {
    return List.copyOf(proposals);
  }

  int entries() {
    return proposals.size();
  }

  long bytes() {
    return bytes;
  }
}
