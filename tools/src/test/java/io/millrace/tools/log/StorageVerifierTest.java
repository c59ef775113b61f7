package io.millrace.tools.log;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.LogScript;
import io.millrace.broker.log.inspect.SegmentFixture;
import io.millrace.broker.log.inspect.SegmentReport;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.broker.log.segment.IndexEntry;
import io.millrace.broker.log.segment.IndexFile;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class StorageVerifierTest extends SegmentFixture {
  private StorageVerifier.Report verifyAll() throws IOException {
    return new StorageVerifier(disk, Throttler.NONE, () -> {}).verifyReplica(DIRECTORY);
  }

  private static List<String> texts(StorageVerifier.Report report) {
    return report.problems().stream().map(LogProblem::text).toList();
  }

  @Test
  void acceptsIntactLog() throws IOException {
    Map<Path, ByteBuffer> before = disk.allContent();
    StorageVerifier.Report report = verifyAll();
    assertThat(report.problems()).isEmpty();
    assertThat(report.firstIndex()).isEqualTo(1);
    assertThat(report.nextIndex()).isEqualTo(ENTRIES + 1);
    assertThat(report.termAt(9)).isEqualTo(2);
    assertThat(report.termAt(ENTRIES + 1)).isZero();
    long records = 0;
    for (SegmentReport segment : report.segments()) {
      assertThat(segment.valid()).hasSize(1);
      assertThat(segment.footer() == null).isEqualTo(segment.log().equals(newest()));
      assertThat(segment.valid().get(0).nextIndex()).isEqualTo(segment.nextIndex());
      records += segment.records();
    }
    assertThat(records).isEqualTo(report.segments().get(segments.size() - 1).nextOffset());
    assertThat(disk.allContent()).as("nothing is modified").isEqualTo(before);
  }

  @Test
  void reportsCorruptFooter() throws IOException {
    List<StoredBatch> batches = batches(closed());
    StoredBatch footer = batches.get(batches.size() - 1);
    disk.flip(closed(), footer.position() + 100, 1);
    StorageVerifier.Report report = verifyAll();
    assertThat(report.hasErrors()).isTrue();
    assertThat(texts(report))
        .anyMatch(text -> text.contains("corrupt segment footer"))
        .anyMatch(text -> text.contains("no valid footer but is not the newest"));
    SegmentReport segment = report.segments().get(1);
    assertThat(segment.valid()).hasSize(1);
    assertThat(segment.valid().get(0).endPosition()).isEqualTo(footer.position());
  }

  @Test
  void corruptIndexIsWarning() throws IOException {
    disk.flip(indexOf(closed()), IndexFile.ENTRIES_OFFSET + IndexEntry.BYTES + 3, 1);
    StorageVerifier.Report report = verifyAll();
    assertThat(report.hasErrors()).isFalse();
    assertThat(texts(report))
        .singleElement()
        .satisfies(text -> assertThat(text).contains("entry 1 has a wrong checksum"));

    disk.lose(indexOf(closed()));
    assertThat(texts(verifyAll()))
        .singleElement()
        .satisfies(text -> assertThat(text).contains("rebuilt: the file is missing"));

    disk.put(indexOf(closed()), disk.content(indexOf(segments.get(0))));
    assertThat(texts(verifyAll()))
        .singleElement()
        .satisfies(text -> assertThat(text).contains("the header does not match the segment"));
  }

  /** The index entry has a valid checksum but wrong content. */
  @Test
  void conflictingIndexIsWarningIfFooterMatches() throws IOException {
    byte[] content = disk.content(indexOf(closed())).clone();
    ByteBuffer index = ByteBuffer.wrap(content);
    int at = IndexFile.ENTRIES_OFFSET + 2 * IndexEntry.BYTES;
    IndexEntry right = IndexEntry.read(index, at);
    new IndexEntry(
            right.index(),
            right.offset(),
            right.maxTimestamp() + 5,
            right.logTime(),
            right.firstLogTime(),
            right.position(),
            right.recordBytes(),
            right.term(),
            right.chain(),
            right.kind())
        .write(index.position(at));
    replace(indexOf(closed()), content);
    StorageVerifier.Report report = verifyAll();
    assertThat(report.hasErrors()).isFalse();
    assertThat(texts(report))
        .singleElement()
        .satisfies(text -> assertThat(text).contains("rebuilt: entry 2 is IndexEntry["));
  }

  @Test
  void tornTailIsWarningUnlessSynced() throws IOException {
    byte[] content = disk.content(newest());
    byte[] more = Arrays.copyOf(content, content.length + 40);
    System.arraycopy(content, content.length - 250, more, content.length, 40);
    replace(newest(), more);
    StorageVerifier.Report report = verifyAll();
    assertThat(report.hasErrors()).isFalse();
    assertThat(texts(report))
        .singleElement()
        .satisfies(
            text ->
                assertThat(text)
                    .contains("incomplete batch header of 40 bytes")
                    .contains("torn tail"));

    replace(newest(), Arrays.copyOf(content, content.length - 1));
    report = verifyAll();
    assertThat(report.hasErrors()).isTrue();
    assertThat(texts(report))
        .anyMatch(text -> text.contains("entry 60 was synced, but the log ends at 59"));
  }

  @Test
  void reportsTruncatedClosedSegment() throws IOException {
    byte[] content = disk.content(closed());
    replace(closed(), Arrays.copyOf(content, content.length - 300));
    assertThat(verifyAll().hasErrors()).isTrue();
  }

  @Test
  void reportsMissingSegment() throws IOException {
    long first = SegmentName.parse(closed()).firstIndex();
    long next = SegmentName.parse(segments.get(2)).firstIndex();
    disk.lose(closed());
    StorageVerifier.Report report = verifyAll();
    assertThat(report.hasErrors()).isTrue();
    assertThat(texts(report))
        .anyMatch(text -> text.contains("entries " + first + " to " + (next - 1)))
        .anyMatch(text -> text.contains("the index has no segment"));
  }

  @Test
  void reportsRenamedSegment() throws IOException {
    SegmentName right = SegmentName.parse(newest());
    Path wrong = new SegmentName(right.baseOffset(), right.firstIndex() + 1).log(DIRECTORY);
    byte[] content = disk.content(newest());
    disk.lose(newest());
    disk.put(wrong, content);
    assertThat(texts(verifyAll()))
        .anyMatch(text -> text.contains("was written as " + right + ".log; restore that name"));
  }

  @Test
  void reportsForeignSegment() throws IOException {
    LogIdentity other = new LogIdentity("cluster-1", LogScript.IDENTITY.topicId(), 9);
    SegmentName name = SegmentName.parse(newest());
    ByteBuffer head = new SegmentHeader(other, name, -1).encode();
    byte[] content = disk.content(newest()).clone();
    ByteBuffer.wrap(content).put(0, head, 0, head.remaining());
    replace(newest(), content);
    assertThat(texts(verifyAll()))
        .anyMatch(text -> text.contains("belongs to " + other + ", expected "));
  }

  @Test
  void reportsNewerFormat() throws Exception {
    byte[] content = disk.content(closed()).clone();
    int headerBytes = (int) BatchHeader.sizeInBytes(ByteBuffer.wrap(content), 0);
    ByteBuffer batch = ByteBuffer.wrap(content, 0, headerBytes).slice();
    byte[] value = ControlBatch.decode(batch).value().toByteArray();
    value[1] = 2;
    ByteBuffer head = ControlBatch.encode(ControlType.SEGMENT_HEADER.code(), value);
    ByteBuffer.wrap(content).put(0, head, 0, headerBytes);
    replace(closed(), content);
    Map<Path, ByteBuffer> before = disk.allContent();

    assertThatThrownBy(() -> verify(closed()))
        .isInstanceOf(LogFormatException.class)
        .hasMessage(
            closed()
                + " has format version 2, but this release supports up to 1. Use a newer release");
    StorageVerifier.Report report = verifyAll();
    assertThat(report.problems())
        .anyMatch(problem -> problem.severity() == LogProblem.Severity.NEWER_FORMAT);

    assertThat(disk.allContent()).isEqualTo(before);
  }

  @Test
  void retriesWhileBatchIsBeingWritten() throws IOException {
    byte[] whole = disk.content(newest()).clone();
    int last = (int) batches(newest()).get(batches(newest()).size() - 1).position();
    int[] sizes = {last + 13, last + 80, whole.length - 1, whole.length};
    AtomicInteger retries = new AtomicInteger();
    replace(newest(), Arrays.copyOf(whole, sizes[0]));
    try (DiskFile writer = disk.open(newest(), false)) {
      StorageVerifier.Report report =
          new StorageVerifier(
                  disk,
                  Throttler.NONE,
                  () -> {
                    int from = sizes[Math.min(retries.getAndIncrement(), sizes.length - 1)];
                    int to = sizes[Math.min(retries.get(), sizes.length - 1)];
                    writer.write(ByteBuffer.wrap(whole, from, to - from).slice(), from);
                  })
              .verifyReplica(DIRECTORY);
      assertThat(report.problems()).isEmpty();
      assertThat(report.nextIndex()).isEqualTo(ENTRIES + 1);
      assertThat(retries.get()).isEqualTo(3);
    }
  }
}
