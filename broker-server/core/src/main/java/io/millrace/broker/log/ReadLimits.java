package io.millrace.broker.log;

/**
 * The limits of one {@link FetchSlice}. Its first batch may exceed the records and the bytes.
 *
 * @param records the number of records, counted from the requested offset
 * @param bytes the total size of the batches
 * @param heapBytes the limit on {@link FetchSlice#heapBytes}. Even with 0, a slice has the batches
 *     up to the first gap.
 */
public record ReadLimits(long records, int bytes, long heapBytes) {

  /** Leaves room for nothing. */
  public static final ReadLimits ZERO = new ReadLimits(0, 0, 0);
}
