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

  /** Counts the elements at all depths. Each byte of a packed list counts as one. */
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
      in.skipRawBytes(length);
      return field.isPackable() ? length : 0;
    }
    int outerLimit = in.pushLimit(length);
    int elements = count(in, field.getMessageType()); // No message type contains itself.
    in.popLimit(outerLimit);
    return elements;
  }
}
