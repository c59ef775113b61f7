package io.millrace.queue.state;

import io.millrace.protocol.message.QueueTotals;
import io.millrace.queue.engine.QueueEngine;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.index.RecordFilter;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.Delivery;
import io.millrace.queue.message.Disposition;
import io.millrace.queue.message.QueueImage;
import io.millrace.queue.message.Selection;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.LongConsumer;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * The replicated state of one queue in one partition. A record is either <em>finished</em>, or has
 * a {@link Delivery}, or is untouched. Untouched records take no space, however many there are.
 *
 * <p>The state depends only on the changes applied to it. Not thread-safe.
 */
public final class QueueState {

  /** The approximate heap usage of a delivery and its map entry, without strings. */
  public static final int DELIVERY_BYTES = 160;

  /**
   * Up to this size, selections are also kept for finished records, whose message ids may still
   * count. It fits about 25 with short filters.
   */
  private static final int SPARE_SELECTION_BYTES = 1024;

  /** Above this size, the oldest selection is dropped even if it has unfinished records. */
  private static final int MAX_SELECTION_BYTES = 64 << 10;

  private final long id;
  private final NavigableMap<Long, Delivery> deliveries = new TreeMap<>();
  private final QueueTotals.Builder totals;

  /** The finished offsets above {@link #firstUnfinished}. */
  private final OffsetSet finished;

  /** The records from {@link #dedupStart} on that were finished as duplicates. */
  private final OffsetSet duplicates;

  /** Oldest first; see {@link RecordFilter}. */
  private final List<Selection> selections;

  private long dedupStart;
  private long startOffset;
  private long firstUnfinished;
  private long resumeOffset;
  private long deliveryBytes;

  public QueueState(long id, long startOffset) {
    this(
        QueueImage.newBuilder()
            .setId(id)
            .setStartOffset(startOffset)
            .setFirstUnfinished(startOffset)
            .build());
  }

  public QueueState(QueueImage image) {
    id = image.getId();
    startOffset = image.getStartOffset();
    firstUnfinished = image.getFirstUnfinished();
    resumeOffset = image.getResumeOffset();
    finished = OffsetSet.of(image.getFinishedList());
    duplicates = OffsetSet.of(image.getDuplicatesList());
    dedupStart = image.getDedupStart();
    selections = new ArrayList<>(image.getSelectionsList());
    totals = image.getTotals().toBuilder();
    image.getDeliveriesList().forEach(this::apply);
  }

  /** Starts a change for ascending offsets, which it stores as ranges. */
  public static Change.Builder change(List<Long> offsets) {
    Change.Builder change = Change.newBuilder();
    for (long offset : offsets) {
      int last = change.getOffsetsCount() - 1;
      if (last > 0 && change.getOffsets(last) == offset) {
        change.setOffsets(last, offset + 1);
      } else {
        change.addOffsets(offset).addOffsets(offset + 1);
      }
    }
    return change;
  }

  public void apply(Change change) {
    switch (change.getEffectCase()) {
      case DELIVERY -> forEachOffset(change, offset -> update(offset, change.getDelivery()));
      case FINISHED -> forEachOffset(change, offset -> finish(offset, change.getFinished()));
      case TRUNCATED -> truncate(change.getOffsets(0), change.getTruncated());
      case RESUME_OFFSET -> resumeOffset = change.getResumeOffset();
      case RESET_OFFSET -> reset(change.getResetOffset());
      case SELECTION -> select(change.getSelection());
      case DEDUP_START -> {
        dedupStart = change.getDedupStart();
        duplicates.removeBelow(dedupStart);
      }
      default -> throw new IllegalStateException("unknown queue change; upgrade this broker");
    }
    if (finished.contains(firstUnfinished)) {
      firstUnfinished = finished.nextAbsent(firstUnfinished);
      finished.removeBelow(firstUnfinished);
    }
  }

  /** Adds a selection, unless it is a repetition or comes from a leader with old metadata. */
  public void select(Selection next) {
    if (selections.isEmpty()) {
      selections.add(next.toBuilder().clearFirstOffset().build());
    } else if (next.getVersion() > selections.get(selections.size() - 1).getVersion()) {
      selections.removeIf(unused -> unused.getFirstOffset() >= next.getFirstOffset());
      selections.add(next);
      trimSelections();
    }
  }

  /** Always keeps the last two. */
  private void trimSelections() {
    int bytes = selections.stream().mapToInt(Selection::getSerializedSize).sum();
    for (int i = 0; i < selections.size() - 2 && bytes > SPARE_SELECTION_BYTES; ) {
      if (nextUnfinished(selections.get(i).getFirstOffset())
          < selections.get(i + 1).getFirstOffset()) {
        i++;
      } else {
        bytes -= selections.remove(i).getSerializedSize();
      }
    }
    while (selections.size() > 2 && bytes > MAX_SELECTION_BYTES) {
      bytes -= selections.remove(0).getSerializedSize();
    }
  }

  /** Returns a view, which is empty in an older data directory until a leader opens the queue. */
  public List<Selection> selections() {
    return Collections.unmodifiableList(selections);
  }

  private static void forEachOffset(Change change, LongConsumer action) {
    for (int i = 0; i < change.getOffsetsCount(); i += 2) {
      LongStream.range(change.getOffsets(i), change.getOffsets(i + 1)).forEach(action);
    }
  }

  private void update(long offset, Delivery delivery) {
    Delivery previous = deliveries.put(offset, delivery);
    deliveryBytes += bytes(delivery) - bytes(previous);
    if (previous != null && delivery.getAttempts() > Math.max(1, previous.getAttempts())) {
      totals.setRedelivered(totals.getRedelivered() + 1);
    }
  }

  private void finish(long offset, Disposition disposition) {
    deliveryBytes -= bytes(deliveries.remove(offset));
    finished.add(offset);
    if (disposition == Disposition.DUPLICATE) {
      duplicates.add(offset);
    }
    count(disposition, 1);
  }

  private void truncate(long end, Disposition disposition) {
    count(disposition, end - firstUnfinished - finished.removeBelow(end));
    deliveries.headMap(end).values().forEach(delivery -> deliveryBytes -= bytes(delivery));
    deliveries.headMap(end).clear();
    duplicates.removeBelow(end);
    startOffset = end;
    firstUnfinished = end;
  }

  private void reset(long offset) {
    if (!selections.isEmpty()) {
      Selection current = selections.get(selections.size() - 1);
      selections.clear();
      select(current);
    }
    finished.removeBelow(Long.MAX_VALUE);
    duplicates.removeBelow(Long.MAX_VALUE);
    dedupStart = 0;
    deliveries.clear();
    deliveryBytes = 0;
    resumeOffset = 0;
    startOffset = offset;
    firstUnfinished = offset;
  }

  private void count(Disposition disposition, long records) {
    switch (disposition) {
      case ACKED -> totals.setAcked(totals.getAcked() + records);
      case DEAD_LETTERED -> totals.setDeadLettered(totals.getDeadLettered() + records);
      case EXPIRED -> totals.setExpired(totals.getExpired() + records);
      case FILTERED -> totals.setFiltered(totals.getFiltered() + records);
      case DUPLICATE -> totals.setDuplicates(totals.getDuplicates() + records);
      case PURGED -> totals.setPurged(totals.getPurged() + records);
      case LOST -> totals.setLost(totals.getLost() + records);
      case ABORTED -> {}
      default -> throw new IllegalStateException("unknown disposition; upgrade this broker");
    }
  }

  private static long bytes(@Nullable Delivery delivery) {
    return delivery == null ? 0 : DELIVERY_BYTES + delivery.getSerializedSize();
  }

  /** Returns the offset at which the queue was created, or last truncated or reset. */
  public long startOffset() {
    return startOffset;
  }

  public long firstUnfinished() {
    return firstUnfinished;
  }

  /** Returns the offset of the last {@link QueueEngine#saveResumeOffset}, or 0. */
  public long resumeOffset() {
    return resumeOffset;
  }

  public long nextUnfinished(long from) {
    return finished.nextAbsent(Math.max(from, firstUnfinished));
  }

  public boolean isFinished(long offset) {
    return offset < firstUnfinished || finished.contains(offset);
  }

  /** Returns the first offset whose message id a replica needs. */
  public long dedupStart() {
    return dedupStart;
  }

  public boolean isDuplicate(long offset) {
    return duplicates.contains(offset);
  }

  /** Returns the oldest remembered duplicate, or {@code Long.MAX_VALUE}. */
  public long firstDuplicate() {
    return duplicates.isEmpty() ? Long.MAX_VALUE : duplicates.first(1).get(0);
  }

  /** Counts the unfinished records from an offset up to the high watermark. */
  public long countUnfinished(long from, long highWatermark) {
    return highWatermark - Math.max(from, firstUnfinished) - finished.countFrom(from);
  }

  /** Returns null if the record is finished or untouched. */
  public @Nullable Delivery delivery(long offset) {
    return deliveries.get(offset);
  }

  public NavigableMap<Long, Delivery> deliveries() {
    return Collections.unmodifiableNavigableMap(deliveries);
  }

  /** Groups offsets by their delivery, so that each group needs only one change. */
  public Map<Delivery, List<Long>> groupByDelivery(Collection<Long> offsets) {
    Map<Delivery, List<Long>> groups = new LinkedHashMap<>();
    for (Long offset : offsets) {
      Delivery delivery = deliveries.getOrDefault(offset, Delivery.getDefaultInstance());
      groups.computeIfAbsent(delivery, key -> new ArrayList<>()).add(offset);
    }
    return groups;
  }

  /** Returns the approximate heap usage of the deliveries. */
  public long deliveryBytes() {
    return deliveryBytes;
  }

  /** Compresses the finished offsets and returns their approximate heap usage. */
  public long compressFinished() {
    return finished.compress() + compressDuplicates();
  }

  /** Like {@link #compressFinished}, for the duplicates alone. */
  public long compressDuplicates() {
    return duplicates.compress();
  }

  public QueueTotals totals() {
    return totals.build();
  }

  /** Returns a copy of only those parts that a {@link DedupWindow} reads. */
  public QueueState copyForDedup() {
    return new QueueState(
        QueueImage.newBuilder()
            .setStartOffset(startOffset)
            .setDedupStart(dedupStart)
            .addAllDuplicates(duplicates.toImage())
            .addAllSelections(selections)
            .build());
  }

  public QueueImage toImage() {
    QueueImage.Builder image =
        QueueImage.newBuilder()
            .setId(id)
            .setStartOffset(startOffset)
            .setFirstUnfinished(firstUnfinished)
            .setResumeOffset(resumeOffset)
            .addAllFinished(finished.toImage())
            .addAllDuplicates(duplicates.toImage())
            .setDedupStart(dedupStart)
            .addAllSelections(selections)
            .setTotals(totals);
    groupByDelivery(deliveries.keySet())
        .forEach((delivery, offsets) -> image.addDeliveries(change(offsets).setDelivery(delivery)));
    return image.build();
  }
}
