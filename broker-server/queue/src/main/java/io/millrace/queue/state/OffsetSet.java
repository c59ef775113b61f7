package io.millrace.queue.state;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.queue.message.OffsetChunk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import org.roaringbitmap.RoaringBitmap;

/**
 * A compressed set of offsets. It needs almost no memory for long runs, and about one bit per
 * offset of its span at worst. Roaring bitmaps hold 32-bit values, so the set is split into chunks.
 * Not thread-safe.
 */
public final class OffsetSet {

  private static final long CHUNK_MASK = (1 << 20) - 1;

  /** The non-empty chunks by base offset. */
  private final NavigableMap<Long, RoaringBitmap> chunks = new TreeMap<>();

  private long size;

  public void add(long offset) {
    if (chunks.computeIfAbsent(base(offset), base -> new RoaringBitmap()).checkedAdd(bit(offset))) {
      size++;
    }
  }

  /** Returns whether the offset was present. */
  public boolean remove(long offset) {
    if (!contains(offset)) {
      return false;
    }
    RoaringBitmap chunk = chunks.get(base(offset));
    requireNonNull(chunk).remove(bit(offset));
    if (chunk.isEmpty()) {
      chunks.remove(base(offset));
    }
    size--;
    return true;
  }

  /** Removes all offsets below {@code end} and returns their number. */
  long removeBelow(long end) {
    long before = size;
    Map<Long, RoaringBitmap> head = chunks.headMap(end);
    head.forEach(
        (base, chunk) -> {
          size -= chunk.getLongCardinality();
          chunk.remove(0L, Math.min(end - base, CHUNK_MASK + 1));
          size += chunk.getLongCardinality();
        });
    head.values().removeIf(RoaringBitmap::isEmpty);
    return before - size;
  }

  public boolean contains(long offset) {
    RoaringBitmap chunk = isEmpty() ? null : chunks.get(base(offset));
    return chunk != null && chunk.contains(bit(offset));
  }

  /** Returns the first offset at or after {@code from} that is not in the set. */
  long nextAbsent(long from) {
    long offset = from;
    while (contains(offset)) {
      offset = base(offset) + requireNonNull(chunks.get(base(offset))).nextAbsentValue(bit(offset));
    }
    return offset;
  }

  public boolean isEmpty() {
    return size == 0;
  }

  public long size() {
    return size;
  }

  long countFrom(long from) {
    long count = 0;
    for (var chunk : chunks.tailMap(base(from)).entrySet()) {
      count +=
          chunk.getValue().rangeCardinality(Math.max(0, from - chunk.getKey()), CHUNK_MASK + 1);
    }
    return count;
  }

  /** Returns the lowest offsets in ascending order. */
  public List<Long> first(long maxCount) {
    List<Long> offsets = new ArrayList<>();
    for (var chunk : chunks.entrySet()) {
      for (var bits = chunk.getValue().getIntIterator(); bits.hasNext(); ) {
        if (offsets.size() >= maxCount) {
          return offsets;
        }
        offsets.add(chunk.getKey() + bits.next());
      }
    }
    return offsets;
  }

  /** Compresses runs and returns the approximate heap usage in bytes. */
  public long compress() {
    chunks.values().forEach(RoaringBitmap::runOptimize);
    return chunks.values().stream().mapToLong(RoaringBitmap::getLongSizeInBytes).sum();
  }

  List<OffsetChunk> toImage() {
    List<OffsetChunk> image = new ArrayList<>();
    chunks.forEach(
        (base, chunk) -> {
          // A bitmap's encoding depends on its history, so normalize it.
          chunk.removeRunCompression();
          chunk.runOptimize();
          ByteBuffer bytes = ByteBuffer.allocate(chunk.serializedSizeInBytes());
          chunk.serialize(bytes);
          image.add(
              OffsetChunk.newBuilder()
                  .setBase(base)
                  .setBitmap(ByteString.copyFrom(bytes.array()))
                  .build());
        });
    return image;
  }

  static OffsetSet of(List<OffsetChunk> image) {
    OffsetSet set = new OffsetSet();
    for (OffsetChunk stored : image) {
      RoaringBitmap chunk = new RoaringBitmap();
      try {
        chunk.deserialize(stored.getBitmap().asReadOnlyByteBuffer());
      } catch (IOException e) {
        throw new IllegalStateException("unreadable bitmap in a queue checkpoint", e);
      }
      set.chunks.put(stored.getBase(), chunk);
      set.size += chunk.getLongCardinality();
    }
    return set;
  }

  private static long base(long offset) {
    return offset & ~CHUNK_MASK;
  }

  private static int bit(long offset) {
    return (int) (offset & CHUNK_MASK);
  }
}
