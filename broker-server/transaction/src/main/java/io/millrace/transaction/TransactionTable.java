package io.millrace.transaction;

import io.millrace.broker.partition.AbortedOffsets;
import io.millrace.broker.state.GroupOutcome;
import io.millrace.broker.state.message.GroupCommand;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.protocol.message.TransactionRef;
import io.millrace.transaction.message.Begin;
import io.millrace.transaction.message.StagedCommit;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TableImage;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;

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
 * <p>Entries can be late or repeated. A marker ends only the transaction with its number, and the
 * table remembers that number. Otherwise a late BEGIN would block the readers:
 *
 * <pre>
 * leader       asks to join 812; the response is delayed
 * coordinator  812 times out; sends the marker, which finds nothing to end
 * leader       logs BEGIN 812 and a batch, for which no marker will ever come
 * </pre>
 *
 * <p>Thread-safe.
 */
final class TransactionTable {

  private static final long OPEN_BYTES = 400;
  private static final long ENDED_BYTES = 100;
  private static final long STAGED_BYTES = 400;

  private static final class Open {
    final Begin begin;
    final OffsetRanges offsets = new OffsetRanges();

    Open(Begin begin) {
      this.begin = begin;
    }

    long bytes() {
      return OPEN_BYTES + 2L * begin.getId().length() + offsets.bytes();
    }
  }

  private final Consumer<GroupCommand> storeOffsets;
  private final Map<Long, Open> openByProducer = new TreeMap<>();

  /** Each producer's last transaction that has ended, unless it is below {@link #finishedBelow}. */
  private final Map<Long, Long> endedByProducer = new TreeMap<>();

  private final Map<String, List<StagedCommit>> stagedByGroup = new TreeMap<>();

  /** The numbers whose marker this replica has proposed. Only this is not replicated. */
  private final NavigableSet<Long> ending = new TreeSet<>();

  private final OffsetRanges aborted = new OffsetRanges();
  private long finishedBelow;
  private long openAndStagedBytes;
  private volatile long firstOpenOffset = Long.MAX_VALUE;

  /** The callback stores a group's staged offsets when their transaction commits. */
  TransactionTable(Consumer<GroupCommand> storeOffsets) {
    this.storeOffsets = storeOffsets;
  }

  // On the leader

  /** Returns whether a write of this transaction may be proposed now. */
  synchronized boolean accepts(TransactionRef transaction) {
    Open open = find(transaction);
    return open != null && !ending.contains(open.begin.getNumber());
  }

  /** Like {@link #accepts(TransactionRef)}, for a batch whose id has been checked that way. */
  synchronized boolean accepts(long producerId, int epoch) {
    Open open = find(producerId, epoch);
    return open != null && !ending.contains(open.begin.getNumber());
  }

  synchronized boolean hasOpen(long producerId) {
    return openByProducer.containsKey(producerId);
  }

  /**
   * Stops accepting a transaction's writes. Call it before proposing the marker, or a batch could
   * be accepted while the marker commits, and be acknowledged although it is too late.
   */
  synchronized void markerProposed(TransactionMarker marker) {
    ending.add(marker.getNumber());
  }

  private Open find(long producerId, int epoch) {
    Open open = openByProducer.get(producerId);
    return open != null && open.begin.getProducer().getEpoch() == epoch ? open : null;
  }

  private Open find(TransactionRef transaction) {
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

  private void begin(Begin begin) {
    long producerId = begin.getProducer().getId();
    Open current = openByProducer.get(producerId);
    long last =
        current != null ? current.begin.getNumber() : endedByProducer.getOrDefault(producerId, 0L);
    if (begin.getNumber() <= last || begin.getNumber() < finishedBelow) {
      return;
    }
    if (current != null) {
      close(current, false); // Its marker was lost with the end of a log; see Participant.
    }
    add(new Open(begin));
  }

  private void add(Open open) {
    openByProducer.put(open.begin.getProducer().getId(), open);
    openAndStagedBytes += open.bytes();
    firstOpenOffset = Math.min(firstOpenOffset, open.offsets.next(0));
  }

  /** A batch without an open transaction is aborted. Only a salvaged log can contain one. */
  synchronized void applyBatch(long producerId, int epoch, long baseOffset, long nextOffset) {
    Open open = find(producerId, epoch);
    if (open == null) {
      aborted.append(baseOffset, nextOffset);
      return;
    }
    openAndStagedBytes -= open.bytes();
    open.offsets.append(baseOffset, nextOffset);
    openAndStagedBytes += open.bytes();
    firstOpenOffset = Math.min(firstOpenOffset, baseOffset);
  }

  private void end(TransactionMarker marker) {
    Open open = openByProducer.get(marker.getProducerId());
    if (open != null && open.begin.getNumber() == marker.getNumber()) {
      close(open, marker.getCommit());
    }
    ending.remove(marker.getNumber());
    ending.headSet(marker.getFinishedBelow()).clear();
    endedByProducer.merge(marker.getProducerId(), marker.getNumber(), Math::max);
    if (marker.getFinishedBelow() > finishedBelow || marker.getNumber() < finishedBelow) {
      finishedBelow = Math.max(finishedBelow, marker.getFinishedBelow());
      endedByProducer.values().removeIf(number -> number < finishedBelow);
    }
  }

  /** The last stable offset moves last, so a reader that sees it also sees what is aborted. */
  private void close(Open open, boolean commit) {
    if (!commit) {
      aborted.addAll(open.offsets);
    }
    for (String group : List.copyOf(stagedByGroup.keySet())) {
      settleOffsets(group, open.begin.getNumber(), commit);
    }
    openByProducer.remove(open.begin.getProducer().getId());
    openAndStagedBytes -= open.bytes();
    firstOpenOffset =
        openByProducer.values().stream()
            .mapToLong(each -> each.offsets.next(0))
            .min()
            .orElse(Long.MAX_VALUE);
  }

  synchronized void applyLogStart(long offset) {
    aborted.removeBelow(offset);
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
      stage(
          StagedCommit.newBuilder().setNumber(open.begin.getNumber()).setCommand(command).build());
    } else if (command.hasClaim() && hasStagedOffsets(group)) {
      String message =
          "group " + group + ": waiting for a transaction of the previous owner to end";
      return outcome.withError(ErrorCode.NOT_READY, message);
    } else if (command.hasErase() || command.getCommit().getRewind()) {
      unstage(group); // The later command wins.
    }
    return outcome;
  }

  private void settleOffsets(String group, long number, boolean commit) {
    for (StagedCommit staged : unstage(group)) {
      if (staged.getNumber() != number) {
        stage(staged);
      } else if (commit) {
        storeOffsets.accept(staged.getCommand());
        if (staged.getCommand().getCommit().getRewind()) {
          unstage(group);
        }
      }
    }
  }

  private void stage(StagedCommit staged) {
    stagedByGroup
        .computeIfAbsent(staged.getCommand().getGroup(), group -> new ArrayList<>())
        .add(staged);
    openAndStagedBytes += bytes(staged);
  }

  private List<StagedCommit> unstage(String group) {
    List<StagedCommit> removed = Objects.requireNonNullElse(stagedByGroup.remove(group), List.of());
    removed.forEach(staged -> openAndStagedBytes -= bytes(staged));
    return removed;
  }

  private static long bytes(StagedCommit staged) {
    return STAGED_BYTES + (long) Long.BYTES * staged.getSerializedSize();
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

  /** Returns the approximate heap usage. */
  synchronized long bytes() {
    return openAndStagedBytes + ENDED_BYTES * endedByProducer.size() + aborted.bytes();
  }

  // Checkpoints

  synchronized TableImage toImage() {
    var image =
        TableImage.newBuilder().setFinishedBelow(finishedBelow).addAllAborted(aborted.toImage());
    for (Open open : openByProducer.values()) {
      image.addOpenBuilder().setBegin(open.begin).addAllOffsets(open.offsets.toImage());
    }
    endedByProducer.forEach(
        (id, number) -> image.addEndedBuilder().setProducerId(id).setNumber(number));
    stagedByGroup.values().forEach(image::addAllStaged);
    return image.build();
  }

  /** Fills an empty table. */
  synchronized void restore(TableImage image) {
    finishedBelow = image.getFinishedBelow();
    aborted.restore(image.getAbortedList());
    for (TableImage.Open stored : image.getOpenList()) {
      Open open = new Open(stored.getBegin());
      open.offsets.restore(stored.getOffsetsList());
      add(open);
    }
    image
        .getEndedList()
        .forEach(ended -> endedByProducer.put(ended.getProducerId(), ended.getNumber()));
    image.getStagedList().forEach(this::stage);
  }
}
