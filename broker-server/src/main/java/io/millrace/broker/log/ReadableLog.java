package io.millrace.broker.log;

import io.millrace.broker.log.segment.EpochTable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;

/** The entries of a log as another broker may copy them. Threads: any. */
public interface ReadableLog {

  Path directory();

  long firstIndex();

  /** One below the first index if there is none. */
  long lastIndex();

  /** Offset of the first record at or after the first index. */
  long logStartOffset();

  /** Offset behind the last record that is written. */
  long logEndOffset();

  /** Where the terms begin. */
  EpochTable epochs();

  /** Term of an entry, 0 if it is not there. */
  long termAt(long index);

  /**
   * The whole batch of an entry as it is stored, its checksum verified; null if it is not there.
   */
  ByteBuffer read(long index) throws IOException;
}
