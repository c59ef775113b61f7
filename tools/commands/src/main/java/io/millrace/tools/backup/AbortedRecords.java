package io.millrace.tools.backup;

import com.google.protobuf.ByteString;
import io.millrace.broker.partition.state.ControlEntry;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.transaction.message.TableEntry;
import io.millrace.transaction.message.TableImage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Finds the aborted records in a sequence of entries. A partition forgets them once they are
 * deleted, so a restore of deleted records would otherwise show them as committed. Not thread-safe.
 */
final class AbortedRecords {

  /** A transaction. Its number is 0 if it began before the first entry. */
  private record Open(long number, List<Range> offsets) {}

  private final Map<Long, Open> openByProducer = new HashMap<>();
  private final List<Range> aborted = new ArrayList<>();
  private final List<Range> undecided = new ArrayList<>();
  private boolean hasUnknownOutcomes;
  private long nextIndex;

  void add(long index, ByteBuffer batch) throws IOException {
    if (index != nextIndex) {
      giveUpOnOpen(); // Their markers may be among the missing entries.
    }
    nextIndex = index + 1;
    if (!BatchHeader.isControl(batch, 0) && BatchHeader.recordCount(batch, 0) == 0) {
      // Offsets of a damaged file. Queues would wait for their records, unless they count as
      // aborted.
      aborted.add(new Range(BatchHeader.baseOffset(batch, 0), BatchHeader.nextOffset(batch, 0)));
      giveUpOnOpen();
    } else if (BatchHeader.isTransactional(batch, 0)) {
      BatchHeader header = BatchHeader.read(batch, 0);
      openByProducer
          .computeIfAbsent(header.producerId(), id -> new Open(0, new ArrayList<>()))
          .offsets
          .add(new Range(header.baseOffset(), header.nextOffset()));
    } else if (ControlBatch.typeOf(batch) == ControlType.TRANSACTION.code()) {
      apply(TableEntry.parseFrom(((ControlEntry.Extension) ControlEntry.decode(batch)).value()));
    }
  }

  /** As in the partition, a late or repeated entry has no effect on a later transaction. */
  private void apply(TableEntry entry) {
    long producer =
        entry.hasBegin()
            ? entry.getBegin().getProducer().getId()
            : entry.getMarker().getProducerId();
    Open open = openByProducer.get(producer);
    if (entry.hasBegin() && (open == null || open.number < entry.getBegin().getNumber())) {
      undecided.addAll(open == null ? List.of() : open.offsets);
      openByProducer.put(producer, new Open(entry.getBegin().getNumber(), new ArrayList<>()));
    } else if (entry.hasMarker()
        && open != null
        && (open.number == 0 || open.number == entry.getMarker().getNumber())) {
      aborted.addAll(entry.getMarker().getCommit() ? List.of() : open.offsets);
      openByProducer.remove(producer);
    }
  }

  private void giveUpOnOpen() {
    openByProducer.values().forEach(open -> undecided.addAll(open.offsets));
    openByProducer.clear();
  }

  /**
   * Returns a partition's serialized {@link TableImage} with the aborted records that were found.
   * The table already knows the outcomes from {@code logStartOffset} on.
   */
  ByteString addTo(ByteString transactions, long logStartOffset) throws IOException {
    TableImage table = TableImage.parseFrom(transactions);
    giveUpOnOpen();
    // The restore itself ends the transactions that are open at the cut.
    List<Range> open =
        sorted(
            table.getOpenList().stream()
                .flatMap(each -> decode(each.getOffsetsList()).stream())
                .toList());
    for (Range range : sorted(undecided)) {
      List<Range> unknown =
          new Range(range.first(), Math.min(range.end(), logStartOffset)).without(open);
      aborted.addAll(unknown);
      hasUnknownOutcomes |= !unknown.isEmpty();
    }
    aborted.addAll(decode(table.getAbortedList()));
    var result = table.toBuilder().clearAborted();
    long previous = 0;
    for (Range range : sorted(aborted)) {
      result.addAborted(range.first() - previous).addAborted(range.end() - range.first());
      previous = range.end();
    }
    return result.build().toByteString();
  }

  /**
   * Returns whether {@link #addTo} has taken records for aborted because their marker is missing.
   */
  boolean hasUnknownOutcomes() {
    return hasUnknownOutcomes;
  }

  private static List<Range> sorted(List<Range> ranges) {
    return Range.merge(ranges.stream().sorted(Comparator.comparingLong(Range::first)).toList());
  }

  /** A table stores a set of offsets as the distances between the bounds of its ranges. */
  private static List<Range> decode(List<Long> distances) {
    List<Range> ranges = new ArrayList<>();
    long end = 0;
    for (int i = 0; i < distances.size(); i += 2) {
      long first = end + distances.get(i);
      end = first + distances.get(i + 1);
      ranges.add(new Range(first, end));
    }
    return ranges;
  }
}
