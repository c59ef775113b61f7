package io.millrace.tools.fault;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.ProducerRecord;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class LoadRecordsTest {
  private static final String TOPIC = "t";

  private final LoadVerifier verifier = new LoadVerifier();
  private final LoadRecords records = LoadRecords.ofSize(TOPIC, 100);

  @BeforeEach
  void begin() {
    verifier.startsAt(0, 0);
    verifier.send(7);
  }

  private static ConsumerRecord<byte[], byte[]> received(byte[] key, byte[] value) {
    return new ConsumerRecord<>(TOPIC, 0, 0, 0, key, value, List.of());
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 10, 100, 5_000})
  void acceptsIntactRecord(int size) {
    var sized = LoadRecords.ofSize(TOPIC, size);
    ProducerRecord<byte[], byte[]> sent = sized.record(7, 0);

    sized.verify(received(sent.key(), sent.value()), verifier);

    assertThat(verifier.counts().read()).isEqualTo(1);
    assertThat(verifier.counts().violations()).isEmpty();
    assertThat(sent.value().length).isGreaterThanOrEqualTo(size);
  }

  @Test
  void detectsEveryFlippedByte() {
    ProducerRecord<byte[], byte[]> sent = records.record(7, 0);
    for (int i = 0; i < sent.value().length; i++) {
      var fresh = new LoadVerifier();
      fresh.startsAt(0, 0);
      fresh.send(7);
      byte[] value = sent.value().clone();
      value[i] ^= 1;

      records.verify(received(sent.key(), value), fresh);

      assertThat(
              fresh.counts().violations(Violation.CHANGED)
                  + fresh.counts().violations(Violation.PHANTOM))
          .as("byte %d", i)
          .isEqualTo(1);
    }
  }

  @Test
  void detectsValueUnderWrongKey() {
    records.verify(received(records.record(8, 0).key(), records.value(7, 0)), verifier);

    assertThat(verifier.counts().violations(Violation.CHANGED)).isEqualTo(1);
  }

  @Test
  void detectsNullValue() {
    records.verify(received(records.record(7, 0).key(), null), verifier);

    assertThat(verifier.counts().violations(Violation.CHANGED)).isEqualTo(1);
  }

  @Test
  void skipsRecordsOfOtherProducers() {
    records.verify(received("other:7".getBytes(), "x".getBytes()), verifier);
    records.verify(
        new ConsumerRecord<>(TOPIC, 0, 1, 0, null, "no key".getBytes(), List.of()), verifier);

    assertThat(verifier.counts().read()).isZero();
    assertThat(verifier.counts().violations()).isEmpty();
  }
}
