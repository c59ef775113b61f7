package io.millrace.protocol.batch;

import com.google.protobuf.ByteString;
import org.jspecify.annotations.Nullable;

/**
 * The content of a control batch.
 *
 * @param version the key version, currently 0
 * @param code the numeric type, which may be unknown to this release
 * @param value the payload, usually a protobuf message
 */
public record ControlRecord(short version, short code, ByteString value) {

  /** Returns null if the code is unknown. */
  public @Nullable ControlType type() {
    return ControlType.of(code);
  }
}
