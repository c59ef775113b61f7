package io.millrace.broker.log.segment;

import io.millrace.broker.common.BinarySearch;
import java.util.ArrayList;
import java.util.List;

/**
 * The first index and offset of each Raft term in a log, like Kafka's leader epoch cache (KIP-101).
 * Immutable.
 *
 * @param epochs in ascending order of their terms
 */
public record EpochTable(List<Epoch> epochs) {

  public static final EpochTable EMPTY = new EpochTable(List.of());

  /**
   * The start of one term.
   *
   * @param firstOffset the offset of the first record in or after the term
   */
  public record Epoch(long term, long firstIndex, long firstOffset) {
    @Override
    public String toString() {
      return "term " + term + " from index " + firstIndex + " offset " + firstOffset;
    }
  }

  public EpochTable {
    epochs = List.copyOf(epochs);
  }

  /**
   * Returns the last index in {@code [first, last]} that has the same term in both tables, or
   * {@code first - 1}. The logs are identical up to that index (Log Matching, Raft section 5.3).
   */
  public long lastMatchingIndex(EpochTable other, long first, long last) {
    long index = last;
    while (index >= first && termAt(index) != other.termAt(index)) {
      index = Math.max(termStartAt(index), other.termStartAt(index)) - 1;
    }
    return Math.max(index, first - 1);
  }

  private long termStartAt(long index) {
    int i = BinarySearch.floor(epochs, Epoch::firstIndex, index);
    return i < 0 ? 0 : firstIndex(i);
  }

  public int size() {
    return epochs.size();
  }

  public long term(int i) {
    return epochs.get(i).term;
  }

  /** Returns the index of the first entry of the i-th term. */
  public long firstIndex(int i) {
    return epochs.get(i).firstIndex;
  }

  /** Returns the offset of the first record in or after the i-th term. */
  public long firstOffset(int i) {
    return epochs.get(i).firstOffset;
  }

  /** Returns the highest term, or 0 if the table is empty. */
  public long lastTerm() {
    return epochs.isEmpty() ? 0 : term(size() - 1);
  }

  /** Returns a table that covers an appended entry, which is this table unless the term is new. */
  public EpochTable with(long term, long index, long offset) {
    if (!epochs.isEmpty() && lastTerm() >= term) {
      return this;
    }
    List<Epoch> extended = new ArrayList<>(epochs);
    extended.add(new Epoch(term, index, offset));
    return new EpochTable(extended);
  }

  public EpochTable withAll(EpochTable later) {
    EpochTable all = this;
    for (Epoch epoch : later.epochs) {
      all = all.with(epoch.term, epoch.firstIndex, epoch.firstOffset);
    }
    return all;
  }

  /** Returns the table without the terms that start after an index. */
  public EpochTable upTo(long lastIndex) {
    int keep = BinarySearch.floor(epochs, Epoch::firstIndex, lastIndex) + 1;
    return keep == size() ? this : new EpochTable(epochs.subList(0, keep));
  }

  /** Returns the table of a log that starts at the given index and offset. */
  public EpochTable from(long index, long offset) {
    EpochTable part = EMPTY;
    for (int i = 0; i < size(); i++) {
      boolean reachesIn = i + 1 == size() || firstIndex(i + 1) > index;
      if (firstIndex(i) >= index) {
        part = part.with(term(i), firstIndex(i), firstOffset(i));
      } else if (reachesIn) {
        part = part.with(term(i), index, offset);
      }
    }
    return part;
  }

  /** Returns the term of an entry, or 0 if it precedes the table. */
  public long termAt(long index) {
    int i = BinarySearch.floor(epochs, Epoch::firstIndex, index);
    return i < 0 ? 0 : term(i);
  }

  /** Returns the first offset of any later term, or else {@code logEndOffset}. */
  public long endOffsetOfTerm(long term, long logEndOffset) {
    int i = BinarySearch.floor(epochs, Epoch::term, term);
    return i + 1 < size() ? firstOffset(i + 1) : logEndOffset;
  }

  /** Returns the term that wrote an offset, or the last term for the log end. 0 means unknown. */
  public long termOfOffset(long offset) {
    int i = BinarySearch.floor(epochs, Epoch::firstOffset, offset);
    return i < 0 ? 0 : term(i);
  }

  @Override
  public String toString() {
    return epochs.toString();
  }
}
