package io.millrace.tools.fault.torture.workload;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Reader;
import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.tools.fault.torture.checker.TransactionChecker.Item;
import java.util.List;

/** Runs transactions with Millrace's own client. */
final class NativeTransactionClient implements TransactionClient {

  private static final Serde<byte[]> BYTES = Serdes.bytes();
  private static final ProducerConfig CONFIG =
      ProducerConfig.builder()
          .transactionTimeout(TRANSACTION_TIMEOUT)
          .requestTimeout(REQUEST_TIMEOUT)
          .deliveryTimeout(DELIVERY_TIMEOUT)
          .build();

  private final MillraceClient client;
  private final String id;
  private final String groupOrNull;
  private Reader<byte[], byte[]> reader;
  private Consumer<byte[], byte[]> member;
  private List<ConsumerRecord<byte[], byte[]>> polled = List.of();

  /** The producer for the next transaction. Null while it is in use, and once it is fenced. */
  private TransactionalProducer<byte[], byte[]> idle;

  NativeTransactionClient(MillraceClient client, String id, String groupOrNull) {
    this.client = client;
    this.id = id;
    this.groupOrNull = groupOrNull;
    if (groupOrNull == null) {
      reader = client.reader();
      reader.assign(TransactionWorkload.PARTITIONS);
    } else {
      member = join();
    }
  }

  static Item itemOf(ConsumerRecord<byte[], byte[]> record) {
    int value = Integer.parseInt(new String(record.value(), UTF_8));
    return new Item(record.topicPartition(), record.offset(), value);
  }

  private Consumer<byte[], byte[]> join() {
    return client.consumer(
        ConsumerConfig.builder(groupOrNull, TransactionWorkload.INPUT)
            .start(OffsetSpec.earliest())
            .ackMode(AckMode.MANUAL)
            .dataLossPolicy(DataLossPolicy.FAIL)
            .sessionTimeout(TortureWorkload.SESSION_TIMEOUT)
            .build());
  }

  @Override
  public List<Item> poll() {
    try {
      polled = member == null ? reader.poll(POLL_TIMEOUT) : member.poll(POLL_TIMEOUT);
      return polled.stream().map(NativeTransactionClient::itemOf).toList();
    } catch (MillraceException e) {
      if (member == null || e.code() != ErrorCode.LIMIT_EXCEEDED) {
        throw e;
      }
      rejoin(); // The greedy client has filled the memory for groups.
      return List.of();
    }
  }

  @Override
  public void transact(boolean acknowledge, java.util.function.Consumer<Sender> body) {
    var producer = idle != null ? idle : client.transactionalProducer(id, CONFIG, BYTES, BYTES);
    idle = null;
    boolean fenced = false;
    try {
      producer.transact(
          tx -> {
            if (acknowledge) {
              tx.ack(member, polled);
            }
            body.accept(
                (to, value) -> {
                  byte[] bytes = String.valueOf(value).getBytes(UTF_8);
                  return tx.send(ProducerRecord.of(to.topic(), to.partition(), null, bytes))
                      .thenApply(RecordMetadata::offset);
                });
          });
    } catch (ProducerFencedException e) {
      fenced = true;
      throw e;
    } finally {
      if (fenced || idle != null) {
        producer.close();
      } else {
        idle = producer;
      }
    }
  }

  @Override
  public void rejoin() {
    member.close(CLOSE_TIMEOUT);
    member = join();
  }

  /** Does nothing, because the run closes the {@link MillraceClient} with all its parts. */
  @Override
  public void close() {}
}
