package io.millrace.broker.log.segment;

import java.util.Arrays;

/**
 * The first index and offset of each Raft term in a log, like Kafka's leader epoch cache (KIP-101).
 * Immutable.
 */
public final class EpochTable {

  public static final EpochTable EMPTY = new EpochTable(new long[0], new long[0], new long[0]);

  private final long[] terms;
  private final long[] firstIndexes;
  private final long[] firstOffsets;

  private EpochTable(long[] terms, long[] firstIndexes, long[] firstOffsets) {
    this.terms = terms;
    this.firstIndexes = firstIndexes;
    this.firstOffsets = firstOffsets;
  }

  /** Creates a table without offsets. Both arrays are ascending and have the same length. */
  public static EpochTable of(long[] terms, long[] firstIndexes) {
    return new EpochTable(terms.clone(), firstIndexes.clone(), new long[terms.length]);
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
    int i = floor(firstIndexes, index);
    return i < 0 ? 0 : firstIndexes[i];
  }

  public int size() {
    return terms.length;
  }

  public long term(int i) {
    return terms[i];
  }

  /** Returns the index of the first entry of the i-th term. */
  public long firstIndex(int i) {
    return firstIndexes[i];
  }

  /** Returns the offset of the first record in or after the i-th term. */
  public long firstOffset(int i) {
    return firstOffsets[i];
  }

  /** Returns the highest term, or 0 if the table is empty. */
  public long lastTerm() {
    return terms.length == 0 ? 0 : terms[terms.length - 1];
  }

  /** Returns a table that covers an appended entry, which is this table unless the term is new. */
  public EpochTable with(long term, long index, long offset) {
    int size = terms.length;
    if (size > 0 && terms[size - 1] >= term) {
      return this;
    }
    long[] newTerms = Arrays.copyOf(terms, size + 1);
    long[] newIndexes = Arrays.copyOf(firstIndexes, size + 1);
    long[] newOffsets = Arrays.copyOf(firstOffsets, size + 1);
    newTerms[size] = term;
    newIndexes[size] = index;
    newOffsets[size] = offset;
    return new EpochTable(newTerms, newIndexes, newOffsets);
  }

  public EpochTable withAll(EpochTable later) {
    EpochTable all = this;
    for (int i = 0; i < later.size(); i++) {
      all = all.with(later.terms[i], later.firstIndexes[i], later.firstOffsets[i]);
    }
    return all;
  }

  /** Returns the table without the terms that start after an index. */
  public EpochTable upTo(long lastIndex) {
    int keep = floor(firstIndexes, lastIndex) + 1;
    return keep == terms.length
        ? this
        : new EpochTable(
            Arrays.copyOf(terms, keep),
            Arrays.copyOf(firstIndexes, keep),
            Arrays.copyOf(firstOffsets, keep));
  }

  /** Returns the table of a log that starts at the given index and offset. */
  public EpochTable from(long index, long offset) {
    EpochTable part = EMPTY;
    for (int i = 0; i < terms.length; i++) {
      boolean reachesIn = i + 1 == terms.length || firstIndexes[i + 1] > index;
      if (firstIndexes[i] >= index) {
        part = part.with(terms[i], firstIndexes[i], firstOffsets[i]);
      } else if (reachesIn) {
        part = part.with(terms[i], index, offset);
      }
    }
    return part;
  }

  /** Returns the term of an entry, or 0 if it precedes the table. */
  public long termAt(long index) {
    int i = floor(firstIndexes, index);
    return i < 0 ? 0 : terms[i];
  }

  /** Returns the first offset of any later term, or else {@code logEndOffset}. */
  public long endOffsetOfTerm(long term, long logEndOffset) {
    int i = floor(terms, term);
    return i + 1 < terms.length ? firstOffsets[i + 1] : logEndOffset;
  }

  /** Returns the term that wrote an offset, or the last term for the log end. 0 means unknown. */
  public long termOfOffset(long offset) {
    int i = floor(firstOffsets, offset);
    return i < 0 ? 0 : terms[i];
  }

  /** Returns the last position whose value is at most {@code key}, or -1. */
  private static int floor(long[] ascending, long key) {
    int low = 0;
    int high = ascending.length;
    while (low < high) {
      int middle = (low + high) >>> 1;
      if (ascending[middle] <= key) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    return low - 1;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof EpochTable that
        && Arrays.equals(terms, that.terms)
        && Arrays.equals(firstIndexes, that.firstIndexes)
        && Arrays.equals(firstOffsets, that.firstOffsets);
  }

  @Override
  public int hashCode() {
    return Arrays.hashCode(terms);
  }

  @Override
  public String toString() {
    StringBuilder text = new StringBuilder("[");
    for (int i = 0; i < terms.length; i++) {
      text.append(i == 0 ? "term " : ", term ").append(terms[i]);
      text.append(" from index ").append(firstIndexes[i]);
      text.append(" offset ").append(firstOffsets[i]);
    }
    return text.append(']').toString();
  }
}
