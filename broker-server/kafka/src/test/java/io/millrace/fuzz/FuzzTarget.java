package io.millrace.fuzz;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import java.util.List;

/** A decoder under test. The targets are in this module because it can see all three decoders. */
interface FuzzTarget {

  static FuzzTarget named(String name) {
    return switch (name) {
      case "frame" -> new FrameTarget();
      case "batch" -> new BatchTarget();
      case "kafka" -> new KafkaTarget();
      default -> throw new IllegalArgumentException(name + " is not frame, batch or kafka");
    };
  }

  /** Returns valid inputs for the fuzzer to mutate. */
  List<byte[]> seeds() throws Exception;

  /** Returns whether the decoder accepts the input. Any exception is a finding. */
  boolean decode(byte[] input) throws Exception;

  /** Returns how much heap {@link #decode} may allocate, including garbage. */
  long maxAllocatedBytes(byte[] input);

  static byte[] bytesOf(ByteBuffer buffer) {
    return ByteString.copyFrom(buffer).toByteArray();
  }
}
