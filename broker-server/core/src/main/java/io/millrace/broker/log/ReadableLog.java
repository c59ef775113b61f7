package io.millrace.broker.log;

import io.millrace.broker.log.segment.EpochTable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Read access to the entries of a log, which may be open or corrupt. Thread-safe. */
public interface ReadableLog {

  Path directory();

  long firstIndex();

  /** Returns {@code firstIndex() - 1} if the log is empty. */
  long lastIndex();

  /** Returns the offset of the first record in the segments. */
  long logStartOffset();

  /** Returns the offset after the last stored record. */
  long logEndOffset();

  EpochTable epochs();

  /** Returns the term of an entry without I/O, or 0 if the entry is not available. */
  long termAt(long index);

  /**
   * Returns the stored batch of an entry with its checksum verified, or null if the entry is not
   * available.
   */
  @Nullable ByteBuffer read(long index) throws IOException;
}
