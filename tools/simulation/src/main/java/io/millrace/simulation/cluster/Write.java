package io.millrace.simulation.cluster;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import io.millrace.common.QueueHeaders;
import io.millrace.protocol.batch.RecordView;
import io.millrace.simulation.Feature;
import io.millrace.tools.fault.Violation;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;

/** One record that a client has sent, and what is known of its fate. Times are in seconds. */
final class Write {

  static final double NEVER = Double.POSITIVE_INFINITY;
  static final int TOMBSTONE = -1;

  /** Identifies the record wherever it turns up, even without a value. */
  private static final String ID_HEADER = "id";

  private final Run run;
  final int id;

  final int key;
  final int valueBytes;
  final double sent;

  /** A record outside a transaction has one of its own, which commits when it is stored. */
  final Transaction transaction;

  /** The last acknowledged record of this producer and key, or null. */
  Write predecessor;

  PartitionModel partition;

  /** Whether its producer may send it to another partition, because the topic has grown. */
  boolean mayBeRerouted;

  /** The partition count with which its key was routed, or 0 if that is unknown. */
  int routedWith;

  int delayMillis;
  double acknowledged = NEVER;

  /** From an ack or a read, or -1 before those. */
  long offset = -1;

  Write(Run run, PartitionModel partition, int key, int valueBytes, Transaction transaction) {
    this.partition = partition;
    this.run = run;
    this.key = key;
    this.valueBytes = valueBytes;
    this.transaction = transaction;
    id = run.writes.size();
    sent = run.history.seconds();
    run.writes.add(this);
    partition.writes.add(this);
  }

  /** Returns a record of a random size. A few are too large for the journal. */
  static Write random(Run run, PartitionModel partition, int key, Transaction transaction) {
    int bytes = run.random.nextInt(run.random.nextInt(40) == 0 ? 48 << 10 : 400);
    boolean deletes = run.random.nextInt(5) == 0;
    var write = new Write(run, partition, key, deletes ? Write.TOMBSTONE : bytes, transaction);
    if (partition.topic.has(Feature.QUEUES) && run.random.nextInt(20) == 0) {
      write.delayMillis = run.random.nextInt(6000);
    }
    return write;
  }

  static Write of(Run run, RecordView record) {
    return run.writes.get(numberIn(record, ID_HEADER));
  }

  static int numberIn(RecordView record, String headerName) {
    Header header =
        record.headers().stream()
            .filter(each -> each.key().equals(headerName))
            .findFirst()
            .orElseThrow();
    return Integer.parseInt(new String(header.value(), StandardCharsets.US_ASCII));
  }

  /** Returns a record of the Java client in the form that the checks take. */
  static RecordView viewOf(ConsumerRecord<byte[], byte[]> record) {
    return new RecordView(
        record.offset(), record.timestampMillis(), record.key(), record.value(), record.headers());
  }

  static byte[] keyBytes(int key) {
    return new byte[] {(byte) key};
  }

  /** Checks that this record is stored after an earlier one, which may be null. */
  void checkFollows(Write earlier) {
    run.checker.check(
        earlier == null || earlier.partition != partition || earlier.offset < offset,
        Violation.REORDERED,
        "%s has overtaken %s",
        this,
        earlier);
  }

  byte[] value() {
    if (valueBytes == TOMBSTONE) {
      return null;
    }
    byte[] value = new byte[valueBytes];
    Arrays.fill(value, (byte) id);
    return value;
  }

  /** Gives a record of the Java client the headers of this one, and a timestamp. */
  ProducerRecord<byte[], byte[]> complete(ProducerRecord<byte[], byte[]> record) {
    // Brokers whose clocks are slow would reject the current time as too far ahead.
    return record.withTimestamp(0).withHeaders(headers());
  }

  List<Header> headers() {
    return delayMillis == 0
        ? List.of(header(ID_HEADER, id))
        : List.of(header(ID_HEADER, id), header(QueueHeaders.DELAY, delayMillis));
  }

  private static Header header(String name, int value) {
    return new Header(name, String.valueOf(value).getBytes(StandardCharsets.US_ASCII));
  }

  @Override
  public String toString() {
    return "record %s (key %s, offset %s of %s)".formatted(id, key, offset, partition);
  }
}
