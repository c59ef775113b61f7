package io.millrace.tools.log;

import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.Codecs;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordParser;
import io.millrace.tools.cli.PrintableBytes;
import java.nio.ByteBuffer;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Objects;

/** Splits a batch into its fields, in byte order, for {@code log dump --annotate}. */
final class BatchAnnotator {
  private static final int MAX_RECORDS = 20;
  private static final int MAX_HEX_BYTES = 16;
  private static final int MAX_TEXT_BYTES = 60;

  /**
   * One field of a batch. The components are its JSON keys, so the record must be public.
   *
   * @param depth 1 if the field is part of the preceding top-level field, otherwise 0
   * @param position the file position, or {@code +n} within decompressed records
   */
  public record Field(
      String position, int bytes, String hex, int depth, String name, String value) {}

  private final List<Field> fields = new ArrayList<>();
  private final BatchHeader header;
  private final long filePosition;
  private ByteBuffer in;

  @SuppressWarnings("NullAway.Init") // Set by records.
  private RecordParser parser;

  private boolean decompressed;
  private int depth;
  private int fieldStart;

  private BatchAnnotator(ByteBuffer batch, long filePosition) {
    this.in = batch.slice();
    this.header = BatchHeader.read(in, 0);
    this.filePosition = filePosition;
  }

  /** Returns the fields of a batch's header and of its first records. */
  static List<Field> annotate(ByteBuffer batch, long filePosition) throws InvalidBatchException {
    var annotator = new BatchAnnotator(batch, filePosition);
    annotator.batchHeader();
    annotator.records();
    return annotator.fields;
  }

  private void batchHeader() {
    add("baseOffset", in.getLong());
    add("batchLength", in.getInt() + " bytes follow");
    add(
        "partitionLeaderEpoch",
        in.getInt() == -1 ? "-1, not a Raft entry" : "term " + header.partitionLeaderEpoch());
    add("magic", in.get());
    add("crc", Integer.toUnsignedString(in.getInt()) + ", CRC-32C of the following bytes");
    add(
        "attributes",
        in.getShort() + (header.isControl() ? ", control" : ", codec " + header.compression()));
    add("lastOffsetDelta", in.getInt() + (header.isControl() ? ", takes no offset" : ""));
    add("baseTimestamp", time(in.getLong()));
    add("maxTimestamp", time(in.getLong()));
    add("producerId", in.getLong());
    add("producerEpoch", in.getShort());
    add("baseSequence", in.getInt());
    add("recordCount", in.getInt());
  }

  private void records() throws InvalidBatchException {
    if (header.compression() != Compression.NONE) {
      ByteBuffer plain = Codecs.decompress(header, in, DumpPrinter.MAX_BATCH_BYTES);
      in.position(in.limit());
      add("records", header.compression() + ", " + plain.remaining() + " bytes when decompressed");
      in = plain;
      fieldStart = 0;
      decompressed = true;
      depth = 1;
    }
    parser = new RecordParser(in, header, ErrorCode.UNREADABLE_BATCH);
    int count = header.isControl() ? 1 : header.recordCount();
    for (int i = 1; i <= Math.min(count, MAX_RECORDS); i++) {
      add("length", parser.readVarint() + " bytes follow, record " + i + " of " + count);
      add("attributes", parser.readByte());
      add("timestampDelta", parser.readVarlong());
      varint("offsetDelta");
      if (header.isControl()) {
        controlKeyAndValue();
      } else {
        bytes("key");
        bytes("value");
      }
      for (int headers = varint("headerCount"); headers > 0; headers--) {
        bytes("headerKey");
        bytes("headerValue");
      }
    }
  }

  private void controlKeyAndValue() throws InvalidBatchException {
    varint("keyLength");
    add("keyVersion", parser.readShort());
    short code = parser.readShort();
    add("type", code + " " + Objects.toString(ControlType.of(code), "unknown"));
    int length = varint("valueLength");
    parser.readBytes(length);
    add("value", length + " bytes, decoded in the CONTENT column");
  }

  private int varint(String name) throws InvalidBatchException {
    int value = parser.readVarint();
    add(name, value == -1 ? "-1, null" : value);
    return value;
  }

  private void bytes(String name) throws InvalidBatchException {
    byte[] bytes = parser.readBytes(varint(name + "Length"));
    if (bytes != null) {
      add(name, PrintableBytes.format(bytes, MAX_TEXT_BYTES));
    }
  }

  /** Adds a field that covers the bytes read since the previous one. */
  private void add(String name, Object value) {
    int length = in.position() - fieldStart;
    byte[] shown = new byte[Math.min(length, MAX_HEX_BYTES)];
    in.get(fieldStart, shown);
    String hex = HexFormat.of().formatHex(shown) + (length > shown.length ? ".." : "");
    String position = decompressed ? "+" + fieldStart : Long.toString(filePosition + fieldStart);
    fields.add(new Field(position, length, hex, depth, name, value.toString()));
    fieldStart = in.position();
  }

  private static String time(long millis) {
    return millis + ", " + (millis == -1 ? "none" : Instant.ofEpochMilli(millis));
  }
}
