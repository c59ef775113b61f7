package io.millrace.tools.records;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.PipedInputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.Chars;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.StringLength;

class DelimitedReaderProperties {
  /** Reads all lines from a stream that returns a few bytes at a time, as a pipe may. */
  private static List<String> read(String text, String delimiter, int chunk, int limit) {
    var in =
        new ByteArrayInputStream(text.getBytes(StandardCharsets.ISO_8859_1)) {
          @Override
          public synchronized int read(byte[] target, int offset, int length) {
            return super.read(target, offset, Math.min(length, chunk));
          }
        };
    byte[] bytes = delimiter == null ? null : delimiter.getBytes(StandardCharsets.ISO_8859_1);
    try (var reader = new DelimitedReader(in, bytes, limit)) {
      return Stream.generate(reader::next)
          .takeWhile(Objects::nonNull)
          .map(line -> new String(line, StandardCharsets.ISO_8859_1))
          .toList();
    }
  }

  @Property(tries = 200)
  void splitsLikeStringSplit(
      @ForAll @Chars({'\r', '\n', 0xff}) @StringLength(max = 40) String text,
      @ForAll @Chars({'\r', '\n', 0xff}) @StringLength(min = 1, max = 3) String delimiter,
      @ForAll @IntRange(min = 1, max = 9) int chunk) {
    var expected = new ArrayList<>(List.of(text.split(delimiter, -1)));
    if (expected.get(expected.size() - 1).isEmpty()) {
      expected.remove(expected.size() - 1);
    }

    assertThat(read(text, delimiter, chunk, 40)).isEqualTo(expected);
    assertThat(read(text, null, chunk, 40)).containsExactly(text);
  }

  @Example
  void readsLinesLongerThanItsBuffer() {
    List<String> lines = List.of("a", "0123456".repeat(50_000), "", "xyz".repeat(30_000));

    assertThat(read(String.join("--", lines), "--", 50_001, 350_000)).isEqualTo(lines);
  }

  @Example
  void rejectsLineAboveTheLimit() {
    assertThatThrownBy(() -> read("abc--abcd--", "--", 1, 3))
        .hasMessageContaining("line 2 is longer than 3 bytes");
  }

  @Example
  void propagatesReadErrors() {
    try (var reader = new DelimitedReader(new PipedInputStream(), null, 1)) {
      assertThatThrownBy(reader::next).hasRootCauseInstanceOf(IOException.class);
    }
  }
}
