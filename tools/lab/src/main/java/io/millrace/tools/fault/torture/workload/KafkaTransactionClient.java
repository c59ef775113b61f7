package io.millrace.tools.fault.torture.workload;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.torture.checker.TransactionChecker.Item;
import io.millrace.tools.fault.torture.report.History;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.GroupMaxSizeReachedException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs transactions with Apache Kafka's Java client, in either version of the protocol. */
final class KafkaTransactionClient implements TransactionClient {

  private final History history;
  private final Map<String, Object> connection;
  private final int version;
  private final String id;

  /** The settings for joining a group, or null for a reader that is assigned its partitions. */
  private final Map<String, Object> memberOrNull;

  private KafkaConsumer<String, String> consumer;
  private ConsumerRecords<String, String> polled = ConsumerRecords.empty();

  /** The producer for the next transaction. Null while it is in use, and after a fatal error. */
  private KafkaProducer<String, String> idle;

  KafkaTransactionClient(
      History history,
      Map<String, Object> connection,
      int version,
      String id,
      Map<String, Object> memberOrNull) {
    this.history = history;
    this.connection = connection;
    this.version = version;
    this.id = id;
    this.memberOrNull = memberOrNull;
    openConsumer();
  }

  private void openConsumer() {
    var config = new HashMap<>(connection);
    config.putAll(Objects.requireNonNullElse(memberOrNull, Map.of()));
    config.put("isolation.level", "read_committed");
    config.put("auto.offset.reset", "earliest");
    config.put("enable.auto.commit", false);
    config.put("request.timeout.ms", 5000);
    // A member that stalls in a transaction loses its partitions, and commits as a zombie.
    config.put("max.poll.interval.ms", (int) TortureWorkload.SESSION_TIMEOUT.toMillis());
    consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    if (memberOrNull == null) {
      consumer.assign(
          TransactionWorkload.PARTITIONS.stream()
              .map(
                  each ->
                      new org.apache.kafka.common.TopicPartition(each.topic(), each.partition()))
              .toList());
    } else {
      consumer.subscribe(List.of(TransactionWorkload.INPUT));
    }
  }

  private KafkaProducer<String, String> newProducer() {
    var config = new HashMap<>(connection);
    config.put("transactional.id", id);
    config.put("transaction.timeout.ms", (int) TRANSACTION_TIMEOUT.toMillis());
    config.put("request.timeout.ms", (int) REQUEST_TIMEOUT.toMillis());
    config.put("delivery.timeout.ms", (int) DELIVERY_TIMEOUT.toMillis());
    config.put("max.block.ms", 10_000);
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    if (version == 1) {
      hideFeatures(producer);
    }
    return producer;
  }

  /**
   * Keeps a new producer on version 1, for which it has no setting. The producer believes that it
   * already knows the newest features, so it never reads {@code transaction.version}.
   */
  private static void hideFeatures(KafkaProducer<?, ?> producer) {
    try {
      Field manager = KafkaProducer.class.getDeclaredField("transactionManager");
      Field epoch = manager.getType().getDeclaredField("latestFinalizedFeaturesEpoch");
      manager.setAccessible(true);
      epoch.setAccessible(true);
      epoch.setLong(manager.get(producer), Long.MAX_VALUE);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("the internals of Kafka's producer have changed", e);
    }
  }

  @Override
  public List<Item> poll() {
    try {
      polled = consumer.poll(POLL_TIMEOUT);
    } catch (GroupMaxSizeReachedException e) {
      rejoin(); // The greedy client has filled the memory for groups.
      return List.of();
    } catch (IllegalStateException e) {
      KafkaWorkload.rethrowUnlessPositionRace(e);
      history.completed("kafka-poll", id, System.nanoTime(), e);
      rejoin();
      return List.of();
    }
    var items = new ArrayList<Item>();
    for (var record : polled) {
      var partition = new TopicPartition(record.topic(), record.partition());
      items.add(new Item(partition, record.offset(), Integer.parseInt(record.value())));
    }
    return items;
  }

  @Override
  public void transact(boolean acknowledge, Consumer<Sender> body) {
    boolean isNew = idle == null;
    KafkaProducer<String, String> producer = isNew ? newProducer() : idle;
    idle = null;
    boolean committing = false;
    boolean usable = true;
    try {
      if (isNew) {
        producer.initTransactions();
      }
      producer.beginTransaction();
      if (acknowledge) {
        producer.sendOffsetsToTransaction(polled.nextOffsets(), consumer.groupMetadata());
      }
      body.accept((partition, value) -> send(producer, partition, value));
      committing = true;
      producer.commitTransaction();
    } catch (MillraceException fromBody) {
      usable = abort(producer);
      throw fromBody;
    } catch (KafkaException | IllegalStateException e) {
      usable = abort(producer);
      // Kafka's errors do not state an outcome. Only a successful abort rules out the commit.
      ErrorCode code =
          committing && !usable ? ErrorCode.OUTCOME_UNKNOWN : ErrorCode.TRANSACTION_ABORTED;
      throw new MillraceException(code, Objects.requireNonNullElse(e.getCause(), e).toString(), e);
    } finally {
      if (usable && idle == null) {
        idle = producer;
      } else {
        producer.close(Duration.ZERO);
      }
    }
  }

  private static CompletableFuture<Long> send(
      KafkaProducer<String, String> producer, TopicPartition to, int value) {
    var offset = new CompletableFuture<Long>();
    producer.send(
        new ProducerRecord<>(to.topic(), to.partition(), null, String.valueOf(value)),
        (ack, error) -> {
          if (error == null) {
            offset.complete(ack.offset());
          } else {
            offset.completeExceptionally(error);
          }
        });
    return offset;
  }

  /** Returns false if the producer is fenced, or still waits for an earlier call's response. */
  private static boolean abort(KafkaProducer<String, String> producer) {
    try {
      producer.abortTransaction();
      return true;
    } catch (KafkaException | IllegalStateException e) {
      return false;
    }
  }

  @Override
  public void rejoin() {
    consumer.close(CloseOptions.timeout(CLOSE_TIMEOUT));
    openConsumer();
  }

  @Override
  public void close() {
    consumer.close(CloseOptions.timeout(Duration.ZERO));
    if (idle != null) {
      idle.close(Duration.ZERO);
    }
  }
}
