package io.millrace.client.serialization;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.MessageLite;
import com.google.protobuf.Parser;
import io.millrace.client.errors.DeserializationException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.CodingErrorAction;

/**
 * Turns objects into the bytes of a key or value and back. Null is null on both sides. JSON: {@link
 * JsonSerde}.
 *
 * <p>Threads: any.
 *
 * <p>Errors: decode throws {@link DeserializationException} for bytes that it does not understand.
 */
public interface Serde<T> {

  byte[] serialize(T object);

  T deserialize(byte[] bytes);

  static Serde<byte[]> bytes() {
    return new Serde<>() {
      @Override
      public byte[] serialize(byte[] object) {
        return object;
      }

      @Override
      public byte[] deserialize(byte[] bytes) {
        return bytes;
      }
    };
  }

  /** UTF-8; other bytes are refused, not replaced by question marks. */
  static Serde<String> string() {
    return new Serde<>() {
      @Override
      public byte[] serialize(String object) {
        return object == null ? null : object.getBytes(UTF_8);
      }

      @Override
      public String deserialize(byte[] bytes) {
        try {
          return bytes == null
              ? null
              : UTF_8
                  .newDecoder()
                  .onMalformedInput(CodingErrorAction.REPORT)
                  .decode(ByteBuffer.wrap(bytes))
                  .toString();
        } catch (CharacterCodingException e) {
          throw new DeserializationException(bytes.length + " bytes are no text in UTF-8", e);
        }
      }
    };
  }

  static <M extends MessageLite> Serde<M> protobuf(Parser<M> parser) {
    return new Serde<>() {
      @Override
      public byte[] serialize(M object) {
        return object == null ? null : object.toByteArray();
      }

      @Override
      public M deserialize(byte[] bytes) {
        try {
          return bytes == null ? null : parser.parseFrom(bytes);
        } catch (InvalidProtocolBufferException e) {
          throw new DeserializationException(
              bytes.length + " bytes are no message of the expected type: " + e.getMessage(), e);
        }
      }
    };
  }
}
