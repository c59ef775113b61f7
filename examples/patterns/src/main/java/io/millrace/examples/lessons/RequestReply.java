package io.millrace.examples.lessons;

import static io.millrace.client.producer.StandardHeaders.CORRELATION_ID;
import static io.millrace.client.serialization.Serdes.string;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * A client asks a pricing service for quotes over two topics. The service works in parallel, so its
 * replies arrive in any order, and it never replies to one of the requests.
 */
@Command(
    name = "request-reply",
    description = "Replies matched by order against correlation ids and a timeout.")
public final class RequestReply implements Example {

  static final int REQUESTS = 20;
  private static final String REPLY_TO = "reply-to";

  @Option(
      names = "--timeout-ms",
      paramLabel = "MILLIS",
      description = "How long a caller waits for its reply. Default: ${DEFAULT-VALUE}.")
  int timeoutMillis = 2_000;

  record Result(String matchedBy, int correct, int wrong, int timedOut, int waitingForever) {}

  /** Hands each record of the reply topic to a waiting caller. */
  private interface PendingCalls extends RecordHandler<String, String> {
    CompletableFuture<String> register(String correlationId);
  }

  /** The bug: assumes that the next reply belongs to the oldest request. */
  private static final class ByOrder implements PendingCalls {
    private final Queue<CompletableFuture<String>> calls = new ConcurrentLinkedQueue<>();

    @Override
    public CompletableFuture<String> register(String correlationId) {
      CompletableFuture<String> call = new CompletableFuture<>();
      calls.add(call);
      return call;
    }

    @Override
    public void handle(ConsumerRecord<String, String> reply) {
      calls.remove().complete(reply.value());
    }
  }

  private final class ByCorrelationId implements PendingCalls {
    private final Map<String, CompletableFuture<String>> calls = new ConcurrentHashMap<>();

    @Override
    public CompletableFuture<String> register(String correlationId) {
      CompletableFuture<String> call = new CompletableFuture<>();
      calls.put(correlationId, call);
      call.whenComplete((reply, error) -> calls.remove(correlationId));
      return call.orTimeout(timeoutMillis, TimeUnit.MILLISECONDS);
    }

    @Override
    public void handle(ConsumerRecord<String, String> reply) {
      CompletableFuture<String> call = calls.get(reply.header(CORRELATION_ID));
      if (call != null) { // Otherwise the reply is late or a duplicate.
        call.complete(reply.value());
      }
    }
  }

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    MillraceClient client = sandbox.client();
    String requests = sandbox.createTopic("requests", 1);
    ConsumerConfig config =
        ConsumerConfig.builder(sandbox.uniqueName("pricing"), requests).workers(4).build();
    try (Producer<String, String> producer = client.producer(string(), string());
        Subscription service =
            client.subscribe(config, string(), string(), request -> serve(request, producer))) {
      sandbox.say("Matching replies by their order");
      Result naive = tally("order", ask(sandbox, requests, new ByOrder()));

      sandbox.say("Matching replies by correlation id, with a timeout of %,d ms", timeoutMillis);
      List<CompletableFuture<String>> calls = ask(sandbox, requests, new ByCorrelationId());
      sandbox.await("the timeout", () -> calls.stream().allMatch(CompletableFuture::isDone));
      return List.of(naive, tally("correlation id", calls));
    }
  }

  private static void serve(
      ConsumerRecord<String, String> request, Producer<String, String> producer)
      throws InterruptedException {
    int item = Integer.parseInt(request.value());
    if (item == 13) {
      return; // The service has a bug of its own.
    }
    Thread.sleep(item % 3 * 20L);
    ProducerRecord<String, String> reply = ProducerRecord.of(request.header(REPLY_TO), quote(item));
    producer.send(reply.withHeader(CORRELATION_ID, request.header(CORRELATION_ID))).join();
  }

  private static String quote(int item) {
    return "item " + item + " costs " + (100 + item);
  }

  /** Requests a quote for every item, and returns the calls once the last reply has arrived. */
  private List<CompletableFuture<String>> ask(
      Sandbox sandbox, String requests, PendingCalls pending) throws Exception {
    String replies = sandbox.createTopic("replies", 1);
    ConsumerConfig config = ConsumerConfig.builder(sandbox.uniqueName("caller"), replies).build();
    List<CompletableFuture<String>> calls = new ArrayList<>();
    try (Subscription inbox = sandbox.client().subscribe(config, string(), string(), pending)) {
      sandbox.await("the reply topic", () -> !inbox.assignment().isEmpty());
      sandbox.produce(
          REQUESTS,
          item -> {
            String id = UUID.randomUUID().toString();
            calls.add(pending.register(id)); // Before the send, because the reply may be quick.
            ProducerRecord<String, String> request = ProducerRecord.of(requests, "" + item);
            return request.withHeader(REPLY_TO, replies).withHeader(CORRELATION_ID, id);
          });
      sandbox.await("the replies", () -> inbox.stats().handled() >= REQUESTS - 1);
    }
    return calls;
  }

  private static Result tally(String variant, List<CompletableFuture<String>> calls) {
    int correct = 0;
    int timedOut = 0;
    int waiting = 0;
    for (int item = 0; item < REQUESTS; item++) {
      CompletableFuture<String> call = calls.get(item);
      if (!call.isDone()) {
        waiting++;
      } else if (call.isCompletedExceptionally()) {
        timedOut++;
      } else if (call.join().equals(quote(item))) {
        correct++;
      }
    }
    return new Result(variant, correct, REQUESTS - correct - timedOut - waiting, timedOut, waiting);
  }
}
