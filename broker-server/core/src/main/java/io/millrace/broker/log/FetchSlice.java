package io.millrace.broker.log;

import io.millrace.broker.io.FileCache;
import io.millrace.broker.io.FileRange;
import java.util.List;
import java.util.stream.Stream;

/**
 * Consecutive record batches, described as ranges of segment files so that they can be sent with
 * zero copy.
 *
 * <p>A slice keeps its files open. Its owner must call {@link #release} exactly once. Not
 * thread-safe.
 */
public final class FetchSlice {

  private final List<FileRange> regions;
  private final List<FileCache.Handle> handles;
  private final int bytes;
  private final long baseOffset;
  private final long nextOffset;
  private final long records;

  private boolean released;

  FetchSlice(
      List<FileRange> regions,
      List<FileCache.Handle> handles,
      int bytes,
      long baseOffset,
      long nextOffset,
      long records) {
    this.regions = List.copyOf(regions);
    this.handles = handles;
    this.bytes = bytes;
    this.baseOffset = baseOffset;
    this.nextOffset = nextOffset;
    this.records = records;
  }

  static FetchSlice empty(long offset) {
    return new FetchSlice(List.of(), List.of(), 0, offset, offset, 0);
  }

  /** Returns a slice with the batches of this one and a later one. It replaces them both. */
  public FetchSlice concat(FetchSlice later) {
    return new FetchSlice(
        Stream.concat(regions.stream(), later.regions.stream()).toList(),
        Stream.concat(handles.stream(), later.handles.stream()).toList(),
        bytes + later.bytes,
        baseOffset,
        later.nextOffset,
        records + later.records);
  }

  public List<FileRange> regions() {
    return regions;
  }

  public int bytes() {
    return bytes;
  }

  public boolean isEmpty() {
    return bytes == 0;
  }

  /** Returns the base offset of the first batch, which may precede the requested offset. */
  public long baseOffset() {
    return baseOffset;
  }

  /** Returns the offset after the last batch, or the requested offset if the slice is empty. */
  public long nextOffset() {
    return nextOffset;
  }

  /**
   * Returns the number of records in the batches. After compaction, there are fewer records than
   * offsets.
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
