package io.millrace.transaction;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.log.AbortedOffsets;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.broker.partition.state.GroupOffsets;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.message.Begin;
import io.millrace.transaction.message.StagedCommit;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TableImage;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The transactions of one partition: which are open, which records they have written, and which
 * records are aborted. Only log entries change that, so it is the same on all replicas.
 *
 * <pre>
 * log entry                     last stable offset    aborted
 * BEGIN 812 of producer 7                      100
 * 2 records of producer 7                      100
 * 3 records of producer 9                      100              not in a transaction, but they wait
 * 1 record of producer 7                       100
 * marker: abort 812                            106    100 to 101, and 105
 * </pre>
 *
 * <p>Markers can be late or repeated, so each ends only the transaction with its number. A BEGIN
 * must never follow its marker, or it would block the readers:
 *
 * <pre>
 * leader       asks to join 812; the response is delayed
 * coordinator  812 times out; sends the marker, which finds nothing to end
 * leader       logs BEGIN 812 and a batch, for which no marker will ever come
 * </pre>
 *
 * <p>The coordinator admits a partition only while the transaction is open. So such a marker can
 * only arrive while the leader's request is under way, and an {@link Enlistment} notes it.
 *
 * <p>Thread-safe.
 */
final class TransactionTable {

  private static final class Open {
    final Begin begin;
    final OffsetRanges offsets = new OffsetRanges();

    /** Whether this replica has received the marker as the leader. It is not replicated. */
    boolean ending;

    Open(Begin begin) {
      this.begin = begin;
    }

    long bytes() {
      return TableMemory.bytes(begin) + offsets.bytes();
    }
  }

  /** The leader's attempt to join a transaction, from its request until BEGIN is applied. */
  static final class Enlistment {
    private final long producerId;

    /** The highest number of the producer whose marker has arrived meanwhile. */
    private long ended;

    private Enlistment(long producerId) {
      this.producerId = producerId;
    }
  }

  private final Consumer<List<GroupCommand>> storeOffsets;

  @GuardedBy("this")
  private final Map<Long, Open> openByProducer = new TreeMap<>();

  @GuardedBy("this")
  private final Map<String, List<StagedCommit>> stagedByGroup = new TreeMap<>();

  @GuardedBy("this")
  private final Set<Enlistment> enlistments = new LinkedHashSet<>();

  /**
   * The numbers of the transactions whose markers were applied last. The coordinator repeats a
   * marker whose response is late, so this holds as many as it sends to a partition at once.
   * Checkpoints leave it out, because a forgotten marker is only handled like a new one.
   */
  @GuardedBy("this")
  private final Queue<Long> lastEnded = new ArrayDeque<>();

  private final OffsetRanges aborted = new OffsetRanges();

  @GuardedBy("this")
  private final Map<String, Long> abortedBytesByOwner = new TreeMap<>();

  private final TableMemory memory;
  private volatile long firstOpenOffset = Long.MAX_VALUE;

  /** The callback stores a group's staged offsets when their transaction commits. */
  TransactionTable(Consumer<List<GroupCommand>> storeOffsets, TableMemory memory) {
    this.storeOffsets = storeOffsets;
    this.memory = memory;
  }

  // On the leader

  /** Returns whether a write of this transaction may be proposed now. */
  synchronized boolean accepts(TransactionRef transaction) {
    Open open = find(transaction);
    return open != null && !open.ending;
  }

  /** Like {@link #accepts(TransactionRef)}, for a batch whose id has been checked that way. */
  synchronized boolean accepts(long producerId, int epoch) {
    Open open = find(producerId, epoch);
    return open != null && !open.ending;
  }

  /** Returns the user who pays for a transaction, if it is open here. */
  synchronized Optional<String> ownerOf(TransactionRef transaction) {
    return Optional.ofNullable(find(transaction)).map(open -> open.begin.getOwner());
  }

  synchronized boolean hasOpen(long producerId) {
    return openByProducer.containsKey(producerId);
  }

  /** Call this before asking the coordinator. BEGIN must then be proposed in the same term. */
  synchronized Enlistment startEnlistment(long producerId) {
    Enlistment enlistment = new Enlistment(producerId);
    enlistments.add(enlistment);
    return enlistment;
  }

  /** Returns whether BEGIN may be proposed. No marker may be proposed in between. */
  synchronized boolean mayBegin(Enlistment enlistment, long number) {
    return number > enlistment.ended;
  }

  /** Call this once BEGIN is applied, or will not be. */
  synchronized void endEnlistment(Enlistment enlistment) {
    enlistments.remove(enlistment);
  }

  /**
   * Stops accepting a transaction's writes. Call it before proposing the marker, or a batch could
   * be accepted while the marker commits, and be acknowledged although it is too late.
   *
   * @return false if the marker need not be logged, because it would find nothing to end
   */
  synchronized boolean markerArrived(TransactionMarker marker) {
    boolean needed = false;
    Open open = find(marker);
    if (open != null) {
      open.ending = true;
      needed = true;
    }
    for (Enlistment each : enlistments) {
      if (each.producerId == marker.getProducerId()) {
        each.ended = Math.max(each.ended, marker.getNumber());
        needed = true; // Its BEGIN may be proposed already.
      }
    }
    return needed;
  }

  /**
   * Returns whether this replica has recently applied a marker, so that it need not be repeated.
   */
  synchronized boolean hasApplied(TransactionMarker marker) {
    return find(marker) == null && lastEnded.contains(marker.getNumber());
  }

  @GuardedBy("this")
  private @Nullable Open find(TransactionMarker marker) {
    Open open = openByProducer.get(marker.getProducerId());
    return open != null && open.begin.getNumber() == marker.getNumber() ? open : null;
  }

  @GuardedBy("this")
  private @Nullable Open find(long producerId, int epoch) {
    Open open = openByProducer.get(producerId);
    return open != null && open.begin.getProducer().getEpoch() == epoch ? open : null;
  }

  @GuardedBy("this")
  private @Nullable Open find(TransactionRef transaction) {
    Open open = find(transaction.getProducerId(), transaction.getEpoch());
    long number = transaction.getNumber();
    return open != null
            && open.begin.getId().equals(transaction.getId())
            && (number == 0 || number == open.begin.getNumber())
        ? open
        : null;
  }

  // Log entries

  synchronized void apply(TableEntry entry) {
    switch (entry.getEntryCase()) {
      case BEGIN -> begin(entry.getBegin());
      case MARKER -> end(entry.getMarker());
      default -> throw new IllegalStateException("unknown transaction entry; upgrade this broker");
    }
  }

  @GuardedBy("this")
  private void begin(Begin begin) {
    long producerId = begin.getProducer().getId();
    Open current = openByProducer.get(producerId);
    if (current != null && begin.getNumber() <= current.begin.getNumber()) {
      return;
    }
    if (current != null) {
      close(current, false); // Its marker was lost with the end of a log; see Participant.
    }
    Open open = new Open(begin);
    open.ending =
        enlistments.stream()
            .anyMatch(each -> each.producerId == producerId && !mayBegin(each, begin.getNumber()));
    add(open);
  }

  @GuardedBy("this")
  private void add(Open open) {
    openByProducer.put(open.begin.getProducer().getId(), open);
    memory.charge(open.begin.getOwner(), open.bytes());
    firstOpenOffset = Math.min(firstOpenOffset, open.offsets.next(0));
  }

  /** A batch without an open transaction is aborted. Only a salvaged log can contain one. */
  synchronized void applyBatch(long producerId, int epoch, long baseOffset, long nextOffset) {
    Open open = find(producerId, epoch);
    if (open == null) {
      aborted.append(baseOffset, nextOffset);
      chargeAborted(Quota.ANONYMOUS);
      return;
    }
    long before = open.bytes();
    open.offsets.append(baseOffset, nextOffset);
    memory.charge(open.begin.getOwner(), open.bytes() - before);
    firstOpenOffset = Math.min(firstOpenOffset, baseOffset);
  }

  @GuardedBy("this")
  private void end(TransactionMarker marker) {
    Open open = find(marker);
    if (open != null) {
      close(open, marker.getCommit());
    }
    if (!lastEnded.contains(marker.getNumber())) {
      lastEnded.add(marker.getNumber());
    }
    if (lastEnded.size() > MarkerSender.MAX_IN_FLIGHT_PER_PARTITION) {
      lastEnded.remove();
    }
  }

  /** The last stable offset moves last, so a reader that sees it also sees what is aborted. */
  @GuardedBy("this")
  private void close(Open open, boolean commit) {
    if (!commit) {
      aborted.addAll(open.offsets);
      chargeAborted(open.begin.getOwner());
    }
    for (String group : List.copyOf(stagedByGroup.keySet())) {
      settleOffsets(group, open.begin.getNumber(), commit);
    }
    openByProducer.remove(open.begin.getProducer().getId());
    memory.charge(open.begin.getOwner(), -open.bytes());
    firstOpenOffset =
        openByProducer.values().stream()
            .mapToLong(each -> each.offsets.next(0))
            .min()
            .orElse(Long.MAX_VALUE);
  }

  synchronized void applyLogStart(long offset) {
    aborted.removeBelow(offset);
    chargeAborted(Quota.ANONYMOUS);
  }

  /**
   * Charges the growth of the aborted ranges to an owner. When they shrink, all owners get a refund
   * in proportion, because a range does not record whose it is.
   */
  @GuardedBy("this")
  private void chargeAborted(String owner) {
    long paid = paidForAborted();
    if (aborted.bytes() < paid) {
      Map.copyOf(abortedBytesByOwner)
          .forEach((each, bytes) -> addAbortedBytes(each, bytes * aborted.bytes() / paid - bytes));
    }
    addAbortedBytes(owner, aborted.bytes() - paidForAborted());
  }

  @GuardedBy("this")
  private long paidForAborted() {
    return abortedBytesByOwner.values().stream().mapToLong(Long::longValue).sum();
  }

  @GuardedBy("this")
  private void addAbortedBytes(String owner, long bytes) {
    memory.charge(owner, bytes);
    abortedBytesByOwner.merge(owner, bytes, Long::sum);
    abortedBytesByOwner.remove(owner, 0L);
  }

  // Consumed offsets

  /**
   * Stages a commit that the group table has checked, and lets other commands see what is staged.
   *
   * <p>A claim fences the previous owner at once, but must wait for its transaction. Otherwise the
   * new owner would start at the old offset, and process those records a second time.
   */
  synchronized GroupOutcome apply(GroupCommand command, GroupOutcome outcome) {
    String group = command.getGroup();
    if (!outcome.accepted()) {
      return outcome;
    }
    if (command.getCommit().hasTransaction()) {
      Open open = find(command.getCommit().getTransaction());
      if (open == null) {
        return outcome.withError(
            ErrorCode.CONCURRENT_TRANSACTION, "the transaction has just ended");
      }
      long number = open.begin.getNumber();
      if (command.getCommit().getRewind()) {
        unstage(group, earlier -> earlier.getNumber() == number); // It would overwrite them.
      }
      GroupOffsets stored = outcome.after().adoptedBy(command.getUser());
      var staged = StagedCommit.newBuilder().setNumber(number).setCommand(command);
      staged.setGrowthBytes(stored.maxGrowth(command)).setGroupOwner(stored.owner());
      stage(staged.setOwner(open.begin.getOwner()).build());
    } else if (command.hasClaim() && hasStagedOffsets(group)) {
      String message =
          "group " + group + ": waiting for a transaction of the previous owner to end";
      return outcome.withError(ErrorCode.NOT_READY, message);
    } else if (command.hasErase() || command.getCommit().getRewind()) {
      unstage(group, earlier -> true); // The later command wins.
    }
    return outcome;
  }

  /**
   * Stores or drops a group's offsets of one transaction, and keeps those of others staged. A
   * rewind, which is what Kafka clients commit, replaces all progress. Once it is stored, it also
   * cancels the offsets that were staged before it, which would otherwise overwrite it later.
   */
  @GuardedBy("this")
  private void settleOffsets(String group, long number, boolean commit) {
    List<StagedCommit> all = stagedByGroup.get(group);
    List<GroupCommand> committed = new ArrayList<>();
    int lastRewind = 0;
    for (int i = 0; i < requireNonNull(all).size(); i++) {
      GroupCommand command = all.get(i).getCommand();
      if (commit && all.get(i).getNumber() == number) {
        committed.add(command);
        lastRewind = command.getCommit().getRewind() ? i : lastRewind;
      }
    }
    if (!committed.isEmpty()) {
      storeOffsets.accept(committed);
    }
    List<StagedCommit> cancelled = all.subList(0, lastRewind);
    cancelled.forEach(memory::release);
    cancelled.clear();
    unstage(group, staged -> staged.getNumber() == number);
  }

  @GuardedBy("this")
  private void stage(StagedCommit staged) {
    stagedByGroup
        .computeIfAbsent(staged.getCommand().getGroup(), group -> new ArrayList<>())
        .add(staged);
    memory.charge(staged);
  }

  @GuardedBy("this")
  private void unstage(String group, Predicate<StagedCommit> which) {
    List<StagedCommit> all = stagedByGroup.get(group);
    if (all != null) {
      all.stream().filter(which).forEach(memory::release);
      all.removeIf(which);
      stagedByGroup.remove(group, List.of());
    }
  }

  synchronized boolean hasStagedOffsets(String group) {
    return stagedByGroup.containsKey(group);
  }

  // Reading

  long firstOpenOffset() {
    return firstOpenOffset;
  }

  AbortedOffsets aborted() {
    return aborted;
  }

  synchronized List<Begin> open() {
    return openByProducer.values().stream().map(open -> open.begin).toList();
  }

  /** Returns the first offset of a producer's open transaction, or {@code Long.MAX_VALUE}. */
  synchronized long firstOffset(long producerId) {
    Open open = openByProducer.get(producerId);
    return open == null ? Long.MAX_VALUE : open.offsets.next(0);
  }

  // Checkpoints

  synchronized TableImage toImage() {
    var image = TableImage.newBuilder().addAllAborted(aborted.toImage());
    for (Open open : openByProducer.values()) {
      image.addOpenBuilder().setBegin(open.begin).addAllOffsets(open.offsets.toImage());
    }
    stagedByGroup.values().forEach(image::addAllStaged);
    return image.putAllAbortedBytes(abortedBytesByOwner).build();
  }

  /** Fills an empty table. */
  synchronized void restore(TableImage image) {
    aborted.restore(image.getAbortedList());
    image.getAbortedBytesMap().forEach(this::addAbortedBytes);
    chargeAborted(Quota.ANONYMOUS); // An old checkpoint names no owners, so the topic pays.
    for (TableImage.Open stored : image.getOpenList()) {
      Open open = new Open(stored.getBegin());
      open.offsets.restore(stored.getOffsetsList());
      add(open);
    }
    image.getStagedList().forEach(this::stage);
  }
}
