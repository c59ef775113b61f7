package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.Timer;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.micrometer.observation.ObservationHandler.FirstMatchingCompositeObservationHandler;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.tracing.handler.PropagatingReceiverTracingObservationHandler;
import io.micrometer.tracing.handler.PropagatingSenderTracingObservationHandler;
import io.micrometer.tracing.otel.bridge.OtelCurrentTraceContext;
import io.micrometer.tracing.otel.bridge.OtelPropagator;
import io.micrometer.tracing.otel.bridge.OtelTracer;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.metrics.ClientTracing;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.groups.ConsumerTestBase;
import io.opentelemetry.api.trace.Span;
import io.opentelemetry.api.trace.SpanKind;
import io.opentelemetry.api.trace.StatusCode;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.sdk.common.CompletableResultCode;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.data.SpanData;
import io.opentelemetry.sdk.trace.export.SimpleSpanProcessor;
import io.opentelemetry.sdk.trace.export.SpanExporter;
import java.io.IOException;
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import org.junit.jupiter.api.Test;

/** Follows traces from a producer to handlers in the OpenTelemetry SDK. */
class TracingIT extends ConsumerTestBase {

  private final List<SpanData> spans = new CopyOnWriteArrayList<>();
  private final Tracer openTelemetry =
      SdkTracerProvider.builder()
          .addSpanProcessor(SimpleSpanProcessor.create(new Exporter()))
          .build()
          .get("test");
  private final ClientTracing tracing = new ClientTracing(registryFor(openTelemetry));

  private static ObservationRegistry registryFor(Tracer openTelemetry) {
    var tracer = new OtelTracer(openTelemetry, new OtelCurrentTraceContext(), event -> {});
    var propagator =
        new OtelPropagator(
            ContextPropagators.create(W3CTraceContextPropagator.getInstance()), openTelemetry);
    ObservationRegistry registry = ObservationRegistry.create();
    registry
        .observationConfig()
        .observationHandler(
            new FirstMatchingCompositeObservationHandler(
                new PropagatingSenderTracingObservationHandler<>(tracer, propagator),
                new PropagatingReceiverTracingObservationHandler<>(tracer, propagator)));
    return registry;
  }

  @Test
  void traceReachesEveryAttemptOfAQueueHandler() throws Exception {
    createTopic(1);
    var spec = QueueSpec.builder(group, topic).backoff(Duration.ZERO, Duration.ZERO);
    client.admin().queues().create(spec.build()).get();
    SpanData send = sendInARequest();

    client.subscribeQueue(
        QueueConsumerConfig.builder(group).observer(tracing).build(),
        job -> {
          seen.add(Span.current().getSpanContext().getSpanId());
          if (job.deliveryCount() == 1) {
            throw new IOException("try again");
          }
        });

    List<SpanData> attempts = awaitSpans(SpanKind.CONSUMER, 2);
    assertThat(attempts).allSatisfy(attempt -> assertChildOf(send, attempt));
    assertThat(attempts).extracting(SpanData::getName).containsOnly("process " + topic);
    assertThat(attempts.get(0).getAttributes().toString()).contains("subscription.name=" + group);
    assertThat(attempts).extracting(SpanData::getSpanId).isEqualTo(seen);
    assertThat(attempts)
        .extracting(attempt -> attempt.getStatus().getStatusCode() == StatusCode.ERROR)
        .containsExactly(true, false);
  }

  @Test
  void spanAndTimerOfAGroupHandlerLastUntilItsStageCompletes() throws Exception {
    createTopic(1);
    SpanData send = sendInARequest();
    tracing.producer(client.producer()).send(record("other", "traced alone")).get();
    var meters = new SimpleMeterRegistry();
    var stage = new CompletableFuture<Void>();

    client.subscribeAsync(
        config().workers(2).observer(tracing).observer(new ClientMetrics(meters, "test")).build(),
        Serdes.bytes(),
        Serdes.bytes(),
        record -> {
          seen.add(Span.current().getSpanContext().getTraceId());
          return record.offset() == 0 ? stage : new CompletableFuture<Void>();
        });

    // The same thread has started both calls, so the first has returned.
    await().until(() -> seen.size() == 2);
    assertThat(seen).startsWith(send.getTraceId()).doesNotHaveDuplicates();
    assertThat(spans).noneMatch(span -> span.getKind() == SpanKind.CONSUMER);
    assertThat(meters.getMeters()).isEmpty();

    stage.complete(null);
    assertChildOf(send, awaitSpans(SpanKind.CONSUMER, 1).get(0));
    Timer timer = meters.get("millrace.client.handler.duration").tag("error", "none").timer();
    assertThat(timer.count()).isEqualTo(1);
  }

  @Test
  void batchContinuesTheTraceOfItsFirstRecord() throws Exception {
    createTopic(1);
    SpanData send = sendInARequest();
    client.producer().send(record("ben", "salt")).get();

    client.subscribeBatch(
        config().batchSize(2).batchWait(Duration.ofSeconds(20)).observer(tracing).build(),
        Serdes.bytes(),
        Serdes.bytes(),
        batch -> {});

    SpanData batch = awaitSpans(SpanKind.CONSUMER, 1).get(0);
    assertChildOf(send, batch);
    assertThat(batch.getAttributes().toString()).contains("message_count=2", "group.name=" + group);
  }

  @Test
  void sendThatThrowsEndsItsSpan() {
    var producer = tracing.producer(client.producer());
    assertThatThrownBy(() -> producer.send(ProducerRecord.of("bad name", new byte[0])))
        .isInstanceOf(IllegalArgumentException.class);

    assertThat(awaitSpans(SpanKind.PRODUCER, 1).get(0).getStatus().getStatusCode())
        .isEqualTo(StatusCode.ERROR);
    assertThat(Span.current().getSpanContext().isValid()).isFalse();
  }

  /** Returns the span of the send. */
  private SpanData sendInARequest() throws Exception {
    Span request = openTelemetry.spanBuilder("request").startSpan();
    try (var scope = request.makeCurrent()) {
      tracing.producer(client.producer()).send(record("anna", "bread")).get();
    }
    request.end();
    SpanData send = awaitSpans(SpanKind.PRODUCER, 1).get(0);
    assertChildOf(awaitSpans(SpanKind.INTERNAL, 1).get(0), send);
    return send;
  }

  private List<SpanData> awaitSpans(SpanKind kind, int count) {
    return await()
        .until(
            () -> spans.stream().filter(span -> span.getKind() == kind).toList(),
            found -> found.size() >= count);
  }

  private static void assertChildOf(SpanData parent, SpanData child) {
    assertThat(child.getTraceId()).isEqualTo(parent.getTraceId());
    assertThat(child.getParentSpanId()).isEqualTo(parent.getSpanId());
  }

  private final class Exporter implements SpanExporter {
    @Override
    public CompletableResultCode export(Collection<SpanData> ended) {
      spans.addAll(ended);
      return CompletableResultCode.ofSuccess();
    }

    @Override
    public CompletableResultCode flush() {
      return CompletableResultCode.ofSuccess();
    }

    @Override
    public CompletableResultCode shutdown() {
      return CompletableResultCode.ofSuccess();
    }
  }
}
