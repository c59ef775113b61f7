package io.millrace.broker.log;

import io.millrace.broker.io.ByteRange;
import io.millrace.broker.io.FileCache;
import io.millrace.protocol.message.OffsetRange;
import java.util.List;

/**
 * The record batches of a fetch from one log. Long runs of batches are ranges of segment files, so
 * that they can be sent with zero copy. Short runs are copies on the heap.
 *
 * <p>A slice keeps its files open. Its owner must call {@link #release} exactly once. Not
 * thread-safe.
 */
public final class FetchSlice {

  private final List<ByteRange> regions;
  private final List<FileCache.Handle> handles;
  private final int bytes;
  private final long baseOffset;
  private final long nextOffset;
  private final long records;
  private final List<OffsetRange> skipped;
  private final long heapBytes;

  private boolean released;

  FetchSlice(
      List<ByteRange> regions,
      List<FileCache.Handle> handles,
      long baseOffset,
      long nextOffset,
      long records,
      List<OffsetRange> skipped,
      long heapBytes) {
    this.regions = List.copyOf(regions);
    this.handles = handles;
    this.bytes = regions.stream().mapToInt(ByteRange::length).sum();
    this.baseOffset = baseOffset;
    this.nextOffset = nextOffset;
    this.records = records;
    this.skipped = skipped;
    this.heapBytes = heapBytes;
  }

  static FetchSlice empty(long offset) {
    return new FetchSlice(List.of(), List.of(), offset, offset, 0, List.of(), 0);
  }

  public List<ByteRange> regions() {
    return regions;
  }

  public int bytes() {
    return bytes;
  }

  /** Returns the heap that the copied batches and the skipped ranges take. */
  public long heapBytes() {
    return heapBytes;
  }

  /** Returns the aborted records that were left out between and after the batches, in order. */
  public List<OffsetRange> skipped() {
    return skipped;
  }

  public boolean isEmpty() {
    return bytes == 0;
  }

  /** Returns the base offset of the first batch, which may precede the requested offset. */
  public long baseOffset() {
    return baseOffset;
  }

  /**
   * Returns the offset after the last batch or skipped range, or the requested offset if the slice
   * is empty.
   */
  public long nextOffset() {
    return nextOffset;
  }

  /**
   * Returns the number of records from the requested offset on. In a compacted file, which has
   * fewer records than offsets, the first batch counts in full.
   */
  public long records() {
    return records;
  }

  public void release() {
    if (released) {
      throw new IllegalStateException("The slice at offset " + baseOffset + " was released twice");
    }
    released = true;
    handles.forEach(FileCache.Handle::release);
  }
}
