package io.millrace.tools.records;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import java.util.List;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.constraints.LongRange;

class JsonRecordsProperties {
  @Provide
  Arbitrary<byte[]> bytes() {
    return Arbitraries.oneOf(
            Arbitraries.bytes().array(byte[].class).ofMaxSize(20),
            text().map(text -> text.getBytes(UTF_8)))
        .injectNull(0.1);
  }

  private static Arbitrary<String> text() {
    return Arbitraries.oneOf(
        Arbitraries.strings().ofMaxLength(10),
        Arbitraries.strings().ascii().ofMaxLength(10),
        Arbitraries.of("", "null", "\uFEFFa\r\n", "\uD83D\uDE00\u2028\uFFFD"));
  }

  @Provide
  Arbitrary<List<Header>> headers() {
    return Combinators.combine(text(), bytes()).as(Header::new).list().ofMaxSize(4);
  }

  @Property(tries = 500)
  void anyRecordSurvivesTheRoundTrip(
      @ForAll("bytes") byte[] key,
      @ForAll("bytes") byte[] value,
      @ForAll("headers") List<Header> headers,
      @ForAll @LongRange long timestamp) {
    byte[] line =
        JsonRecords.format(
            new ConsumerRecord<>("source", 3, 42, timestamp, key, value, headers), 2);

    assertThat(line).doesNotContain('\n');
    assertThat(JsonRecords.parse(line, "target", null))
        .usingRecursiveComparison()
        .isEqualTo(new ProducerRecord<>("target", null, key, value, headers, timestamp));
  }
}
