package io.millrace.tools.fault;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.ProducerRecord;
import java.util.Arrays;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Generates records that can be verified without being stored. The key is the prefix and a key
 * index. The value is {@code NUMBER:BODY}, where the number counts the records of that key.
 *
 * @param keyPrefix distinguishes these records from others in the topic
 */
public record LoadRecords(String topic, String keyPrefix, Body body) {
  private static final Pattern KEY_AND_NUMBER = Pattern.compile("(\\d{1,9}) (\\d{1,18}):");
  private static final int LETTERS = 26;

  /** Computes a record's body. Equal arguments must give equal results. */
  public interface Body {
    String of(int key, long number);
  }

  /** Returns records with a unique key prefix, and values padded to {@code valueBytes}. */
  public static LoadRecords ofSize(String topic, int valueBytes) {
    String prefix = UUID.randomUUID().toString().substring(0, 8) + ":";
    return new LoadRecords(
        topic,
        prefix,
        (key, number) -> {
          var body = new StringBuilder(prefix + key + ":");
          int length = valueBytes - (number + ":").length();
          while (body.length() < length) {
            body.append((char) ('a' + (key * 31L + number + body.length()) % LETTERS));
          }
          return body.toString();
        });
  }

  public ProducerRecord<byte[], byte[]> record(int key, long number) {
    return ProducerRecord.of(topic, (keyPrefix + key).getBytes(UTF_8), value(key, number));
  }

  byte[] value(int key, long number) {
    return (number + ":" + body.of(key, number)).getBytes(UTF_8);
  }

  /** Checks every byte of a record that was read back, and reports it to the verifier. */
  public void verify(ConsumerRecord<byte[], byte[]> record, LoadVerifier verifier) {
    String keyText = text(record.key());
    if (!keyText.startsWith(keyPrefix)) {
      verifier.skipped(record.partition(), record.offset());
      return;
    }
    Matcher id =
        KEY_AND_NUMBER.matcher(keyText.substring(keyPrefix.length()) + " " + text(record.value()));
    if (id.lookingAt()) {
      int key = Integer.parseInt(id.group(1));
      long number = Long.parseLong(id.group(2));
      if (keyText.equals(keyPrefix + key) && Arrays.equals(record.value(), value(key, number))) {
        verifier.read(key, number, record.partition(), record.offset());
        return;
      }
    }
    verifier.changed(record.partition(), record.offset(), "key " + keyText);
  }

  private static String text(byte[] bytes) {
    return bytes == null ? "" : new String(bytes, UTF_8);
  }
}
