package io.millrace.examples.lessons;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.util.List;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine.Command;

/**
 * A burst of orders hits a service that handles 400 per second and has memory for 50. Called
 * directly, it must reject most of them. Behind a log, it takes them at its own pace.
 */
@Command(
    name = "load-levelling",
    description = "A burst sent directly against one levelled by the log.")
public final class LoadLevelling implements Example {

  static final int ORDERS = 1_000;
  static final int MAX_IN_MEMORY = 50;
  private static final int WORKERS = 4;

  record Result(
      String delivery,
      long handled,
      int rejected,
      long peakInMemory,
      double burstSeconds,
      double totalSeconds) {}

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    return List.of(direct(sandbox), throughLog(sandbox));
  }

  private static Void handleOrder() throws InterruptedException {
    Thread.sleep(10);
    return null;
  }

  private Result direct(Sandbox sandbox) throws Exception {
    sandbox.say("Sending %,d orders directly to the service", ORDERS);
    BlockingQueue<Runnable> waiting = new ArrayBlockingQueue<>(MAX_IN_MEMORY - WORKERS);
    var service = new ThreadPoolExecutor(WORKERS, WORKERS, 0, TimeUnit.SECONDS, waiting);
    int rejected = 0;
    int peak = 0;
    long start = System.nanoTime();
    for (int i = 0; i < ORDERS; i++) {
      try {
        service.submit(LoadLevelling::handleOrder);
      } catch (RejectedExecutionException e) {
        rejected++; // An HTTP service would respond with 503.
      }
      peak = Math.max(peak, service.getActiveCount() + waiting.size());
    }
    double burst = secondsSince(start);
    service.shutdown();
    sandbox.await("the accepted orders", service::isTerminated);
    return new Result(
        "direct", service.getCompletedTaskCount(), rejected, peak, burst, secondsSince(start));
  }

  private Result throughLog(Sandbox sandbox) throws Exception {
    String topic = sandbox.createTopic("orders", 1);
    sandbox.say("Sending %,d orders through a topic", ORDERS);
    ConsumerConfig config =
        ConsumerConfig.builder(sandbox.uniqueName("service"), topic)
            .workers(WORKERS)
            .prefetch(MAX_IN_MEMORY)
            .build();
    try (Subscription service = sandbox.client().subscribe(config, order -> handleOrder())) {
      sandbox.await("the partition", () -> !service.assignment().isEmpty());
      long start = System.nanoTime();
      sandbox.produce(ORDERS, i -> ProducerRecord.of(topic, "order-" + i)); // Throws if one fails.
      double burst = secondsSince(start);
      sandbox.say("All orders are durable, and the lag is %,d", ORDERS - service.stats().handled());
      sandbox.await("all orders", () -> service.stats().handled() >= ORDERS);
      ConsumerStats stats = service.stats();
      return new Result(
          "log", stats.handled(), 0, stats.maxUnacknowledged(), burst, secondsSince(start));
    }
  }

  private static double secondsSince(long startNanos) {
    return (System.nanoTime() - startNanos) / 1e9;
  }
}
