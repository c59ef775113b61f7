package io.millrace.simulation.cluster;

import io.millrace.common.Compression;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.InitProducerIdRequest;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.TransactionRef;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** An idempotent producer with one record in flight. A record's key and value are numbers. */
final class Producer {

  private record Sent(TopicPartition partition, ProduceRequest.Builder request, ByteBuffer batch) {}

  private final Topic topic;
  private final int valueBytes;
  private final Map<Integer, Integer> sequences = new HashMap<>();
  private TransactionRef identity;
  private int partitionCount;
  private Sent last;

  /** Values are padded to the given size. */
  Producer(Topic topic, int valueBytes, Client client) {
    this.topic = topic;
    this.valueBytes = valueBytes;
    InitProducerIdResponse response =
        client.askCoordinator(
            ApiKind.INIT_PRODUCER_ID, InitProducerIdRequest.newBuilder().setProducerId(-1));
    identity = TransactionRef.newBuilder().setProducerId(response.getProducerId()).build();
  }

  /** Writes the following records in a transaction. */
  void begin(TransactionRef transaction) {
    identity = transaction;
    sequences.clear();
  }

  /** Tells the brokers with which partition count the keys are routed. */
  void routeWith(int count) {
    partitionCount = count;
  }

  /** Sends a record until it is acknowledged, and returns its offset. */
  long send(Client client, int partition, int key, long value) {
    last = prepare(partition, key, value, sequences.merge(partition, 1, Integer::sum) - 1);
    last.request.getBatchesBuilder(0).setResume(true);
    return sendAgain(client);
  }

  /**
   * Sends one batch out of sequence, like a pipelining producer whose earlier batches were lost.
   * The gap is so wide that this producer never closes it, however late the batch arrives.
   */
  boolean isGapAccepted(Client client) {
    int partition = last.partition.partition();
    try {
      attempt(
          client,
          client.leaderOf(last.partition),
          prepare(partition, 0, 0, sequences.get(partition) + 1_000_000));
      return true;
    } catch (MillraceException expected) {
      return false;
    }
  }

  private Sent prepare(int partition, int key, long value, int sequence) {
    var writer = new BatchWriter(Compression.NONE, valueBytes + 200);
    String text = String.valueOf(value);
    text += " ".repeat(Math.max(0, valueBytes - text.length()));
    writer.tryAppend(
        0, new byte[] {(byte) key}, text.getBytes(StandardCharsets.US_ASCII), List.of());
    short epoch = (short) identity.getEpoch();
    ByteBuffer batch =
        identity.getId().isEmpty()
            ? writer.build(identity.getProducerId(), epoch, sequence)
            : writer.buildTransactional(identity.getProducerId(), epoch, sequence);

    var request = ProduceRequest.newBuilder().setTransactionalId(identity.getId());
    request
        .addBatchesBuilder()
        .setTopicId(topic.id())
        .setPartition(partition)
        .setSize(batch.remaining())
        .setCrc(BatchHeader.crc(batch, 0))
        .setPartitionCount(partitionCount);
    return new Sent(topic.partition(partition), request, batch);
  }

  /** Sends the last record again, as after a lost ack, and returns its offset. */
  long sendAgain(Client client) {
    return client.retry("produce", last.partition, broker -> attempt(client, broker, last));
  }

  private static long attempt(Client client, int broker, Sent sent) {
    var response =
        (ProduceResponse)
            client.exchange(broker, ApiKind.PRODUCE, sent.request, sent.batch).header();
    Client.check(response.getResults(0).getError());
    return response.getResults(0).getBaseOffset();
  }

  static int keyOf(RecordView record) {
    return record.key()[0];
  }

  static int valueOf(RecordView record) {
    return Integer.parseInt(new String(record.value(), StandardCharsets.US_ASCII).strip());
  }
}
