package io.millrace.tools.log;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.log.inspect.CorruptRange;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.common.Header;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.PrintableBytes;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Prints one line per batch. Columns have fixed widths because the output is streamed. */
final class DumpPrinter {
  static final int MAX_BATCH_BYTES = 64 << 20;

  private static final int MAX_SHOWN_BYTES = 100;
  private static final String COLUMNS =
      "INDEX TERM OFFSETS RECORDS BYTES POSITION TIME PRODUCER CODEC CRC CONTENT";
  private static final String ROW = "%8s  %5s  %-15s  %7s  %9s  %10s  %-31s  %-16s  %-6s  %-3s  %s";
  private static final String RECORD = "          %s  %s  %s  %s%s%n";
  private static final String FIELD = "  %12s  %-34s  %-22s  %s%n";

  /** The decoded content of a batch. Only the parts selected by the options are decoded. */
  private static final class Details {
    @Nullable ControlContent control;
    List<RecordView> records = List.of();
    List<BatchAnnotator.Field> fields = List.of();
    @Nullable String problem;
  }

  private final Output.Format format;
  private final PrintStream out;
  private final boolean annotate;
  private final boolean records;
  private @Nullable Path file;

  DumpPrinter(Output.Format format, PrintStream out, boolean annotate, boolean records) {
    this.format = format;
    this.out = out;
    this.annotate = annotate;
    this.records = records;
  }

  void segment(Path segment, long size) {
    if (format == Output.Format.table) {
      out.println((file == null ? "" : System.lineSeparator()) + segment + "  " + size + " bytes");
      row((Object[]) COLUMNS.split(" "));
    }
    file = segment;
  }

  void batch(StoredBatch batch, SegmentReader reader) throws IOException {
    print(batch, decode(batch, needsBytes(batch) ? reader.read(batch) : null, reader));
  }

  void compactedBatch(ByteBuffer bytes, long position) {
    var batch =
        new StoredBatch(StoredBatch.Kind.COMPACTED, -1, position, BatchHeader.read(bytes, 0));
    print(batch, decode(batch, bytes, null));
  }

  private boolean needsBytes(StoredBatch batch) {
    return batch.size() <= MAX_BATCH_BYTES && (batch.header().isControl() || records || annotate);
  }

  private void print(StoredBatch batch, Details details) {
    if (format == Output.Format.json) {
      json(batch, details);
    } else {
      text(batch, details);
    }
  }

  void unreadable(CorruptRange range, boolean tornTail) {
    long bytes = range.endPosition() - range.position();
    if (format == Output.Format.json) {
      Map<String, Object> object =
          object(tornTail ? "incomplete" : "corrupt", range.position(), bytes);
      object.put("problem", range.reason());
      out.println(Output.jsonLine(object));
    } else {
      row(
          "-",
          "-",
          "-",
          "-",
          bytes,
          range.position(),
          "-",
          "-",
          "-",
          tornTail ? "-" : "BAD",
          range.reason());
    }
  }

  private Details decode(
      StoredBatch batch, @Nullable ByteBuffer bytes, @Nullable SegmentReader reader) {
    Details details = new Details();
    if (batch.size() > MAX_BATCH_BYTES) {
      details.problem = "too large to decode";
      return details;
    }
    try {
      if (batch.header().isControl()) {
        details.control =
            ControlContent.of(ControlBatch.decode(requireNonNull(bytes)), requireNonNull(reader));
      } else if (records) {
        details.records = BatchReader.records(requireNonNull(bytes), MAX_BATCH_BYTES);
      }
      if (annotate) {
        details.fields = BatchAnnotator.annotate(requireNonNull(bytes), batch.position());
      }
    } catch (InvalidBatchException | InvalidProtocolBufferException e) {
      details.problem = "cannot decode: " + e.getMessage();
    }
    return details;
  }

  private void text(StoredBatch batch, Details details) {
    BatchHeader header = batch.header();
    boolean entry = batch.kind() == StoredBatch.Kind.ENTRY;
    long timeSpread = header.maxTimestamp() - header.baseTimestamp();
    row(
        entry ? batch.index() : "-",
        entry ? batch.term() : "-",
        header.isControl()
            ? "(" + header.baseOffset() + ")"
            : range(header.baseOffset(), header.nextOffset()),
        header.recordCount(),
        batch.size(),
        batch.position(),
        instant(header.baseTimestamp()) + (timeSpread == 0 ? "" : "+" + timeSpread + "ms"),
        header.hasProducerId() ? producer(header) : "-",
        Objects.toString(header.compression(), "?"),
        "ok",
        details.problem != null
            ? details.problem
            : Objects.toString(details.control, header.isTransactional() ? "transactional" : ""));
    for (RecordView record : details.records) {
      out.printf(
          RECORD,
          record.offset(),
          instant(record.timestamp()),
          shown(record.key()),
          shown(record.value()),
          headers(record));
    }
    for (BatchAnnotator.Field field : details.fields) {
      String name = "  ".repeat(field.depth()) + field.name();
      out.printf(FIELD, field.position(), field.hex(), name, field.value());
    }
  }

  private void row(Object... values) {
    if (format == Output.Format.plain) {
      out.println(Stream.of(values).map(Object::toString).collect(Collectors.joining("\t")));
    } else {
      out.println(String.format(ROW, values).stripTrailing());
    }
  }

  private static String instant(long millis) {
    return millis < 0 ? "-" : Instant.ofEpochMilli(millis).toString();
  }

  private static String producer(BatchHeader header) {
    String sequences = header.baseSequence() + "-" + header.lastSequence();
    return header.producerId() + "/" + header.producerEpoch() + "/" + sequences;
  }

  private static String headers(RecordView record) {
    var text = new StringBuilder();
    for (Header header : record.headers()) {
      text.append("  ").append(shown(header.key().getBytes(StandardCharsets.UTF_8)));
      text.append('=').append(shown(header.value()));
    }
    return text.toString();
  }

  private static String shown(byte @Nullable [] bytes) {
    return PrintableBytes.format(bytes, MAX_SHOWN_BYTES);
  }

  private Map<String, Object> object(String kind, long position, long bytes) {
    var object = new LinkedHashMap<String, Object>();
    object.put("file", requireNonNull(file).toString());
    object.put("kind", kind.toLowerCase(Locale.ROOT));
    object.put("position", position);
    object.put("bytes", bytes);
    return object;
  }

  private void json(StoredBatch batch, Details details) {
    BatchHeader header = batch.header();
    Map<String, Object> object = object(batch.kind().name(), batch.position(), batch.size());
    object.put("index", orNull(batch.index()));
    object.put("term", orNull(batch.term()));
    object.put("baseOffset", header.baseOffset());
    object.put("lastOffset", header.isControl() ? null : header.lastOffset());
    object.put("records", header.recordCount());
    object.put("baseTimestamp", orNull(header.baseTimestamp()));
    object.put("maxTimestamp", orNull(header.maxTimestamp()));
    object.put("producerId", orNull(header.producerId()));
    object.put("producerEpoch", orNull(header.producerEpoch()));
    object.put("baseSequence", orNull(header.baseSequence()));
    object.put("transactional", header.isTransactional());
    object.put("compression", Objects.toString(header.compression(), null));
    object.put("control", details.control == null ? null : details.control.type());
    object.put("content", details.control == null ? null : details.control.fields());
    object.put("problem", details.problem);
    if (records) {
      object.put("recordList", details.records.stream().map(DumpPrinter::json).toList());
    }
    if (annotate) {
      object.put("fields", details.fields.stream().map(Output::fieldsOf).toList());
    }
    out.println(Output.jsonLine(object));
  }

  private static Map<String, Object> json(RecordView record) {
    var object = new LinkedHashMap<String, Object>();
    object.put("offset", record.offset());
    object.put("timestamp", orNull(record.timestamp()));
    object.put("key", shown(record.key()));
    object.put("value", shown(record.value()));
    return object;
  }

  private static @Nullable Long orNull(long value) {
    return value == -1 ? null : value;
  }

  /** Formats {@code [first, next)} with inclusive bounds. */
  private static String range(long first, long next) {
    if (next <= first) {
      return "none";
    }
    return next == first + 1 ? Long.toString(first) : first + "-" + (next - 1);
  }
}
