package io.millrace.broker.partition.append;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.raft.RaftGroup;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.ErrorCode;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.LongSupplier;

/**
 * Tracks a partition's unfinished proposals and decides whether another one fits.
 *
 * <p>Raft keeps an entry on the heap until it is both applied and written locally, so it counts
 * against the limits until then. The limits also keep Raft's queue from overflowing, which would
 * reject one batch but accept the next.
 *
 * <p>Guarded by the sequencer's state lock.
 */
final class InFlightProposals {

  private static final String DISK_REMEDY = "delete records or topics, or add disk space";

  /** An entry that the followers committed before the leader's own disk had written it. */
  private record Unwritten(long index, int bytes) {}

  private final PartitionId id;
  private final PartitionSettings settings;
  private final ByteBudget budget;
  private final DiskSpace diskSpace;
  private final RaftGroup raft;
  private final LongSupplier storedBytes;
  private final Set<Proposal> proposals = new LinkedHashSet<>();
  private final Deque<Unwritten> unwritten = new ArrayDeque<>();
  private long maxPartitionBytes;
  private long writtenIndex;
  private long bytes;

  /**
   * @param storedBytes the size of the record batches that can be read. Control entries do not
   *     count, because size-based retention could never free space for them.
   */
  InFlightProposals(
      PartitionId id,
      PartitionSettings settings,
      PartitionEnvironment environment,
      RaftGroup raft,
      LongSupplier storedBytes) {
    this.id = id;
    this.settings = settings;
    this.budget = environment.appendBudget();
    this.diskSpace = environment.diskSpace();
    this.raft = raft;
    this.storedBytes = storedBytes;
    this.maxPartitionBytes = settings.maxPartitionBytes();
  }

  void setMaxPartitionBytes(long maxBytes) {
    maxPartitionBytes = maxBytes;
  }

  /**
   * Reserves capacity for a batch and for the control entries that may precede it.
   *
   * @param batchBytes 0 for a control entry, which is accepted even by a full partition
   */
  Status admit(int batchBytes) {
    if (bytes > 0 && bytes + batchBytes > settings.maxPendingBytes()) {
      return throttled(bytes, settings.maxPendingBytes(), "bytes of this partition");
    }
    int entries = proposals.size() + unwritten.size();
    if (entries + PartitionSettings.MIN_PENDING_ENTRIES > settings.maxPendingEntries()) {
      return throttled(entries, settings.maxPendingEntries(), "entries of this partition");
    }
    Status space = batchBytes == 0 ? Status.OK : checkSpace(batchBytes);
    if (!space.isOk()) {
      return space;
    }
    return budget.tryAcquire(batchBytes)
        ? Status.OK
        : throttled(budget.used(), budget.limit(), "bytes of this broker");
  }

  private Status checkSpace(int batchBytes) {
    if (maxPartitionBytes > 0) {
      // A batch that is written but not applied counts twice, which errs on the safe side.
      long size = storedBytes.getAsLong() + bytes;
      if (size + batchBytes > maxPartitionBytes) {
        return id.error(
            ErrorCode.PARTITION_FULL,
            "the partition holds %s bytes, and %s more would exceed its limit of %s; delete records or raise the limit",
            size,
            batchBytes,
            maxPartitionBytes);
      }
    }
    boolean deadLetters = DeadLetterNames.isDeadLetterTopic(id.topicName());
    List<Integer> fullVoters = raft.votersLowOnSpace();
    if (!fullVoters.isEmpty() && !deadLetters) {
      // An entry that no majority can store would block all entries after it.
      return id.error(
          ErrorCode.DISK_FULL,
          "the disks of brokers %s are nearly full; %s",
          fullVoters,
          DISK_REMEDY);
    }
    // The local disk is checked last, because it counts admitted bytes as written.
    if (!(deadLetters ? diskSpace.admitsDeadLetters(batchBytes) : diskSpace.admits(batchBytes))) {
      return id.error(
          ErrorCode.DISK_FULL,
          "the leader's disk is nearly full: %s bytes are free and disk.low.bytes is %s; %s",
          diskSpace.freeBytes(),
          diskSpace.limits().lowBytes(),
          DISK_REMEDY);
    }
    return Status.OK;
  }

  private Failure throttled(long used, long limit, String unit) {
    return id.error(
        ErrorCode.THROTTLED,
        "%s of %s %s are waiting for replication or the disk; retry later",
        used,
        limit,
        unit);
  }

  /** Adds proposals for which {@link #admit} has succeeded. */
  void add(Collection<Proposal> admitted) {
    proposals.addAll(admitted);
    for (Proposal proposal : admitted) {
      bytes += proposal.chargedBytes();
    }
  }

  /** Removes a proposal and frees its capacity. Returns false if it was already removed. */
  boolean remove(Proposal proposal) {
    if (!proposals.remove(proposal)) {
      return false;
    }
    release(proposal.chargedBytes());
    return true;
  }

  /** Like {@link #remove}, but keeps the capacity until the entry is written locally. */
  boolean applied(Proposal proposal, long index) {
    if (!proposals.remove(proposal)) {
      return false;
    }
    unwritten.add(new Unwritten(index, proposal.chargedBytes()));
    written(writtenIndex);
    return true;
  }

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

  /**
   * Returns whether entries that wait only for the local disk approach a limit. They do not pile up
   * if the followers' disks are just as slow.
   */
  boolean hasWriteBacklog() {
    long unwrittenBytes = unwritten.stream().mapToLong(Unwritten::bytes).sum();
    boolean holdsScarceBudget = unwrittenBytes > bytes / 2 && budget.used() > budget.limit() / 2;
    return unwritten.size() > settings.maxPendingEntries() / 4
        || unwrittenBytes > settings.maxPendingBytes() / 2
        || holdsScarceBudget;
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
}
