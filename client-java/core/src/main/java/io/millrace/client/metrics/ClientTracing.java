package io.millrace.client.metrics;

import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.Kind;
import io.micrometer.observation.transport.ReceiverContext;
import io.micrometer.observation.transport.SenderContext;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.producer.ProducerRecord;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * Continues a trace from a producer to the handlers of groups and queues, through Micrometer
 * Observation. The application supplies Micrometer Tracing with its bridge to OpenTelemetry or
 * Brave, and registers its propagating sender and receiver handlers. Thread-safe.
 *
 * <pre>{@code
 * ClientTracing tracing = new ClientTracing(observationRegistry);
 * Producer<byte[], byte[]> producer = tracing.producer(client.producer());
 * QueueConsumerConfig config = QueueConsumerConfig.builder("mail").observer(tracing).build();
 * client.subscribeQueue(config, this::process);
 * }</pre>
 *
 * <p>A send is the observation {@code millrace.send}, which lasts until its future completes. The
 * tracer's headers, such as {@code traceparent}, replace any of the same name in the record. Each
 * attempt of a handler is an observation {@code millrace.process}, whose parent is that send. It is
 * current while the handler runs, but not in the callbacks of a stage that the handler returns. A
 * batch continues the trace of its first record. Span names and attributes follow OpenTelemetry's
 * conventions for messaging.
 */
public final class ClientTracing extends Instrumentation {

  private final ObservationRegistry registry;

  public ClientTracing(ObservationRegistry registry) {
    this.registry = Checks.notNull("registry", registry);
  }

  @Override
  <K, V> Send<K, V> beginSend(ProducerRecord<K, V> record) {
    Map<String, String> headers = new LinkedHashMap<>();
    SenderContext<Map<String, String>> context =
        new SenderContext<>((carrier, key, value) -> headers.put(key, value), Kind.PRODUCER);
    context.setCarrier(headers);
    Observation send = create("send", record.topic(), context).start();
    ProducerRecord<K, V> traced = record;
    for (var header : headers.entrySet()) {
      traced = traced.withHeader(header.getKey(), header.getValue());
    }
    return new Send<>(traced, measure(send));
  }

  @Override
  public Measurement begin(Call call) {
    Owner owner = Owner.of(call);
    List<ConsumerRecord<?, ?>> records = call.records();
    ConsumerRecord<?, ?> record = records.get(0);
    ReceiverContext<ConsumerRecord<?, ?>> context =
        new ReceiverContext<>(ConsumerRecord::header, Kind.CONSUMER);
    context.setCarrier(record);
    return measure(
        create("process", topicOf(records), context)
            .lowCardinalityKeyValue("messaging.consumer.group.name", owner.group())
            .lowCardinalityKeyValue("messaging.destination.subscription.name", owner.queue())
            .highCardinalityKeyValue(
                "messaging.batch.message_count", String.valueOf(records.size()))
            .highCardinalityKeyValue(
                "messaging.destination.partition.id", String.valueOf(record.partition()))
            .highCardinalityKeyValue("messaging.millrace.offset", String.valueOf(record.offset()))
            .start());
  }

  private Observation create(String operation, String topic, Observation.Context context) {
    return Observation.createNotStarted("millrace." + operation, () -> context, registry)
        .contextualName(operation + " " + topic)
        .lowCardinalityKeyValue("messaging.system", "millrace")
        .lowCardinalityKeyValue("messaging.operation.name", operation)
        .lowCardinalityKeyValue("messaging.destination.name", topic);
  }

  /** Makes the observation the thread's current one, until the call leaves the thread. */
  private static Measurement measure(Observation observation) {
    Observation.Scope scope = observation.openScope();
    return new Measurement() {
      @Override
      public void leaveThread() {
        scope.close();
      }

      @Override
      public void end(@Nullable Throwable failure) {
        if (failure != null) {
          observation.error(failure);
        }
        observation.stop();
      }
    };
  }
}
