package io.millrace.protocol.frame;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.WireFormat;
import java.io.IOException;

/**
 * Counts the list elements of a protobuf message without building it. Two bytes can encode an
 * element that takes a hundred on the heap, so the frame size limit alone would let one request
 * exhaust a broker's memory.
 */
final class ElementCounter {

  private ElementCounter() {}

  /**
   * Counts the elements at all depths. Each byte of a packed list counts as one.
   *
   * @throws IOException if the message is malformed, or a field is too long. A long name would be
   *     copied into error messages, logs and state.
   */
  static int count(CodedInputStream in, Descriptor type) throws IOException {
    int elements = 0;
    for (int tag = in.readTag(); tag != 0; tag = in.readTag()) {
      FieldDescriptor field = type.findFieldByNumber(WireFormat.getTagFieldNumber(tag));
      if (field == null) {
        in.skipField(tag);
      } else {
        elements += (field.isRepeated() ? 1 : 0) + countWithin(in, field, tag);
      }
    }
    return elements;
  }

  private static int countWithin(CodedInputStream in, FieldDescriptor field, int tag)
      throws IOException {
    if (WireFormat.getTagWireType(tag) != WireFormat.WIRETYPE_LENGTH_DELIMITED) {
      in.skipField(tag);
      return 0;
    }
    int length = in.readRawVarint32();
    if (field.getType() != FieldDescriptor.Type.MESSAGE) {
      if (length > Frame.MAX_FIELD_BYTES && !field.isPackable()) {
        throw new IOException(
            "%s has %d bytes, the limit is %d. Send a shorter value"
                .formatted(field.getName(), length, Frame.MAX_FIELD_BYTES));
      }
      in.skipRawBytes(length);
      return field.isPackable() ? length : 0;
    }
    int outerLimit = in.pushLimit(length);
    int elements = count(in, field.getMessageType()); // No message type contains itself.
    in.popLimit(outerLimit);
    return elements;
  }
}
