package io.millrace.broker.log.inspect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.protocol.batch.BatchHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

class SegmentVerifierTest extends SegmentFixture {

  @Test
  void readerReturnsEveryBatchWithPosition() throws IOException {
    List<StoredBatch> batches = batches(closed());
    assertThat(batches.get(0).kind()).isEqualTo(StoredBatch.Kind.HEADER);
    assertThat(batches.get(batches.size() - 1).kind()).isEqualTo(StoredBatch.Kind.FOOTER);
    long position = 0;
    long index = SegmentName.parse(closed()).firstIndex();
    for (StoredBatch batch : batches) {
      assertThat(batch.position()).isEqualTo(position);
      position = batch.position() + batch.size();
      if (batch.kind() == StoredBatch.Kind.ENTRY) {
        assertThat(batch.index()).isEqualTo(index);
        assertThat(batch.term()).isEqualTo((int) (1 + index / 9));
        assertThat(batch.header().isControl()).isEqualTo(index % 7 == 0 || index % 5 == 0);
        index++;
      }
    }
    assertThat(position).isEqualTo(disk.content(closed()).length);
  }

  @Test
  void readerSeeksByIndexAndOffset() throws IOException {
    long wanted = SegmentName.parse(closed()).firstIndex() + 9;

    try (SegmentReader reader = SegmentReader.open(disk, closed(), Throttler.NONE)) {
      reader.seek(entry -> entry.index() <= wanted);
      assertThat(reader.next().kind()).isEqualTo(StoredBatch.Kind.HEADER);
      StoredBatch first = reader.next();
      assertThat(first.index()).isBetween(wanted - 8, wanted);
      while (reader.next() != null) {
        assertThat(reader.cursor().index()).isGreaterThan(first.index());
      }
      assertThat(reader.skipCorruption()).isNull();
      assertThat(reader.footer()).isNotNull();
    }

    Path holder =
        segments.stream()
            .filter(each -> SegmentName.parse(each).baseOffset() <= 40)
            .reduce((a, b) -> b)
            .orElseThrow();
    try (SegmentReader reader = SegmentReader.open(disk, holder, Throttler.NONE)) {
      reader.seek(entry -> entry.offset() <= 40);
      reader.next();
      assertThat(reader.next().header().baseOffset()).isLessThanOrEqualTo(40);
    }
  }

  /** Repair keeps valid ranges, so neither their bytes nor their terms may have changed. */
  @Test
  void everyChangedByteIsFoundAndInNoValidRange() throws IOException {
    for (Path segment : List.of(closed(), newest())) {
      byte[] whole = disk.content(segment).clone();
      byte[] index = disk.content(indexOf(segment)).clone();
      for (boolean withIndex : new boolean[] {true, false}) {
        if (!withIndex && segment.equals(newest())) {
          continue; // Without footer and index, no checksum covers the terms.
        }
        for (int at = 0; at < whole.length; at++) {
          byte[] changed = whole.clone();
          changed[at] ^= (byte) (1 << at % 8);
          replace(segment, changed);
          if (withIndex) {
            replace(indexOf(segment), index);
          } else {
            disk.lose(indexOf(segment));
          }
          SegmentReport report = verify(segment);
          assertThat(report.corrupt()).as("byte %d of %s", at, segment).isNotEmpty();
          int place = at;
          assertThat(report.valid())
              .as("byte %d of %s", at, segment)
              .noneMatch(range -> range.position() <= place && place < range.endPosition());
          assertThat(report.valid()).allMatch(range -> range.nextIndex() > range.firstIndex());
          for (ValidRange range : report.valid()) {
            for (long entry = range.firstIndex(); entry < range.nextIndex(); entry++) {
              assertThat(report.epochs().termAt(entry))
                  .as("term of entry %d after a change of byte %d of %s", entry, at, segment)
                  .isEqualTo(1 + entry / 9);
            }
          }
        }
      }
      replace(segment, whole);
      replace(indexOf(segment), index);
    }
  }

  @Test
  void corruptPayloadInvalidatesOneEntry() throws IOException {
    StoredBatch victim = batches(closed()).get(4);
    disk.flip(closed(), victim.position() + 70, 2);
    SegmentReport report = verify(closed());
    assertThat(report.corrupt())
        .containsExactly(
            new CorruptRange(
                victim.index(),
                victim.header().baseOffset(),
                victim.position(),
                victim.position() + victim.size(),
                false,
                "the checksum does not match"));
    assertThat(report.valid()).hasSize(2);
    assertThat(report.valid().get(0).nextIndex()).isEqualTo(victim.index());
    assertThat(report.valid().get(0).endPosition()).isEqualTo(victim.position());
    assertThat(report.valid().get(1).firstIndex()).isEqualTo(victim.index() + 1);
    assertThat(report.valid().get(1).position()).isEqualTo(victim.position() + victim.size());
    assertThat(report.footer()).as("the footer is still valid").isNotNull();
  }

  @Test
  void resumesThroughIndexAfterCorruptLength() throws IOException {
    StoredBatch victim = batches(closed()).get(3);
    disk.flip(closed(), victim.position() + BatchHeader.BATCH_LENGTH_OFFSET + 2, 0);
    SegmentReport report = verify(closed());
    assertThat(report.corrupt()).hasSize(1);
    assertThat(report.corrupt().get(0).index()).isEqualTo(victim.index());
    assertThat(report.valid()).hasSize(2);
    assertThat(report.valid().get(1).firstIndex()).isGreaterThan(victim.index());

    disk.lose(indexOf(closed()));
    report = verify(closed());
    assertThat(report.valid()).as("without the index the rest is not found").hasSize(1);
    assertThat(report.corrupt().get(0).endPosition()).isEqualTo(disk.content(closed()).length);
  }

  @Test
  void detectsDecreasingTerm() throws IOException {
    List<StoredBatch> batches = batches(closed());
    int inItsTerm = 3;
    while (batches.get(inItsTerm).term() != batches.get(inItsTerm - 1).term()) {
      inItsTerm++;
    }
    StoredBatch victim = batches.get(inItsTerm);
    byte[] content = disk.content(closed()).clone();
    ByteBuffer.wrap(content)
        .putInt(
            (int) victim.position() + BatchHeader.PARTITION_LEADER_EPOCH_OFFSET, victim.term() - 1);
    replace(closed(), content);
    assertThat(verify(closed()).corrupt())
        .singleElement()
        .satisfies(
            bad -> {
              assertThat(bad.index()).isEqualTo(victim.index());
              assertThat(bad.reason())
                  .isEqualTo("term " + (victim.term() - 1) + " after term " + victim.term());
            });
  }

  @Test
  void resumesAfterZeroedBlock() throws IOException {
    List<StoredBatch> batches = batches(closed());
    byte[] content = disk.content(closed()).clone();
    int from = (int) batches.get(2).position() + 10;
    int to = (int) batches.get(4).position() + 10;
    Arrays.fill(content, from, to, (byte) 0);
    replace(closed(), content);
    SegmentReport report = verify(closed());
    assertThat(report.corrupt().get(0).index()).isEqualTo(batches.get(2).index());
    assertThat(report.valid().get(0).nextIndex()).isEqualTo(batches.get(2).index());
    assertThat(report.valid().get(1).position()).isGreaterThanOrEqualTo(batches.get(5).position());
  }

  @Test
  void detectsWrongFooterTotals() throws IOException {
    SegmentReport whole = verify(closed());
    SegmentFooter footer = whole.footer();
    SegmentFooter wrong =
        new SegmentFooter(
            footer.lastIndex(),
            footer.nextOffset(),
            footer.maxTimestamp() + 1,
            footer.firstLogTime(),
            footer.lastLogTime(),
            footer.recordBytes(),
            footer.chain(),
            footer.epochs());
    byte[] content = disk.content(closed()).clone();
    ByteBuffer encoded = wrong.encode();
    ByteBuffer.wrap(content)
        .put(content.length - encoded.remaining(), encoded, 0, encoded.remaining());
    replace(closed(), content);
    assertThat(verify(closed()).corrupt())
        .singleElement()
        .satisfies(bad -> assertThat(bad.reason()).startsWith("the footer's totals do not match"));
  }

  @Test
  void rejectsFileThatIsNotSegment() {
    Path path = DIRECTORY.resolve("notes.log");
    disk.put(path, "no segment at all, but long enough to hold the header of a batch".getBytes());
    assertThatThrownBy(() -> verify(path))
        .isInstanceOf(LogFormatException.class)
        .hasMessage(path + " is not a segment file: missing segment header");
  }

  @Test
  void throttlesReadsInBoundedChunks() throws IOException {
    long[] asked = new long[2];
    Throttler throttler =
        bytes -> {
          asked[0] += bytes;
          asked[1] = Math.max(asked[1], bytes);
        };
    SegmentVerifier.verify(disk, closed(), throttler);
    assertThat(asked[0]).isGreaterThanOrEqualTo(disk.content(closed()).length);
    assertThat(asked[1]).isLessThanOrEqualTo(128 * 1024);

    Throttler ending =
        bytes -> {
          throw new IOException("enough");
        };
    assertThatThrownBy(() -> SegmentVerifier.verify(disk, closed(), ending)).hasMessage("enough");
  }
}
