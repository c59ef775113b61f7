package io.millrace.broker.log;

import io.millrace.broker.io.ByteRange;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.FileCache;
import io.millrace.broker.io.FileRange;
import io.millrace.broker.io.HeapRange;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;

/** Creates fetch slices over arbitrary files. */
public final class TestSlices {

  private TestSlices() {}

  /** Returns a slice of copied bytes. */
  public static FetchSlice onHeap(byte[] content) {
    List<ByteRange> regions = List.of(new HeapRange(ByteBuffer.wrap(content)));
    return new FetchSlice(regions, List.of(), 0, 0, 0, List.of(), content.length);
  }

  /** A reference-counted file. */
  public static final class OpenFile {
    private final FileCache handles;
    private final FileCache.Handle handle;

    public OpenFile(Disk disk, Path path) {
      handles = new FileCache(disk, 0);
      handle = handles.of(path);
    }

    /** One slice of these ranges (position, length, position, length...). */
    public FetchSlice slice(int... ranges) throws IOException {
      DiskFile file = handle.acquire();
      List<ByteRange> regions = new java.util.ArrayList<>();
      for (int i = 0; i < ranges.length; i += 2) {
        regions.add(new FileRange(file, ranges[i], ranges[i + 1]));
      }
      return new FetchSlice(regions, List.of(handle), 0, 0, 0, List.of(), 0);
    }

    /** Returns 0 once every slice is released. */
    public int openCount() {
      return handles.openFiles();
    }
  }
}
