package io.millrace.client.admin;

import io.millrace.client.internal.util.Checks;
import java.time.Instant;

/** Selects an offset in a partition. */
public sealed interface OffsetSpec {

  /** The log start offset, which is the oldest retained record. */
  record Earliest() implements OffsetSpec {}

  /**
   * The last stable offset, at which readers stop. It is the first offset of any open transaction,
   * or else the high watermark, which is the offset after the last replicated record.
   */
  record Latest() implements OffsetSpec {}

  /** The first record at or after a timestamp, or the latest offset if there is none. */
  record AtTime(long timestampMillis) implements OffsetSpec {}

  static OffsetSpec earliest() {
    return new Earliest();
  }

  static OffsetSpec latest() {
    return new Latest();
  }

  static OffsetSpec atTime(long timestampMillis) {
    return new AtTime(timestampMillis);
  }

  static OffsetSpec atTime(Instant time) {
    return new AtTime(Checks.notNull("time", time).toEpochMilli());
  }
}
