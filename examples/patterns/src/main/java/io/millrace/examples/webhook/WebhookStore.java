package io.millrace.examples.webhook;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.serialization.JsonSerde;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.examples.webhook.WebhookSender.Result;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** The topic of events and the delivery log. Both are keyed by endpoint. Thread-safe. */
final class WebhookStore implements AutoCloseable {

  /** An entry of the delivery log. It contains the event, so that it suffices for a redelivery. */
  record Attempt(Event event, int number, long timestampMillis, Result result) {}

  static final Serde<Event> EVENT = JsonSerde.of(Event.class);
  private static final Serde<Attempt> ATTEMPT = JsonSerde.of(Attempt.class);

  /** Keeps log entries well below a topic's default record size limit. */
  private static final int MAX_EVENT_BYTES = 256 << 10;

  private final MillraceClient client;
  private final String eventTopic;
  private final String logTopic;
  private final Producer<String, byte[]> producer;

  WebhookStore(MillraceClient client, String eventTopic, String logTopic) {
    this.client = client;
    this.eventTopic = eventTopic;
    this.logTopic = logTopic;
    producer = client.producer(Serdes.string(), Serdes.bytes());
  }

  /** Enqueues an event. To redeliver one, publish the event of a logged attempt. */
  CompletableFuture<RecordMetadata> publish(Event event) {
    byte[] value = EVENT.serialize(event);
    if (value.length > MAX_EVENT_BYTES) {
      throw new IllegalArgumentException(
          "The event has %d bytes, the limit is %d. Send a link to the data instead"
              .formatted(value.length, MAX_EVENT_BYTES));
    }
    return producer.send(ProducerRecord.of(eventTopic, event.endpointId(), value));
  }

  CompletableFuture<RecordMetadata> log(Attempt attempt) {
    String key = attempt.event().endpointId();
    return producer.send(ProducerRecord.of(logTopic, key, ATTEMPT.serialize(attempt)));
  }

  /** Scans the log for an endpoint's latest attempts, and returns them oldest first. */
  List<Attempt> attempts(String endpointId, int limit) {
    Deque<Attempt> latest = new ArrayDeque<>();
    try (Reader<String, Attempt> reader = client.reader(Serdes.string(), ATTEMPT)) {
      List<TopicPartition> partitions = reader.assignAll(logTopic);
      Map<TopicPartition, Long> ends = reader.endOffsets();
      while (partitions.stream().anyMatch(each -> reader.position(each) < ends.get(each))) {
        for (var record : reader.poll(Duration.ofSeconds(1))) {
          if (record.key().equals(endpointId)) {
            latest.addLast(record.value());
          }
          if (latest.size() > limit) {
            latest.removeFirst();
          }
        }
      }
    }
    return List.copyOf(latest);
  }

  @Override
  public void close() {
    producer.close();
  }
}
