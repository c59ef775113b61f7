package io.millrace.examples.lessons;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.examples.harness.Example;
import io.millrace.examples.harness.Sandbox;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import picocli.CommandLine.Command;

/**
 * Compares two prefetch limits. A large one saves round trips for quick jobs. It does not let a
 * slow worker hoard jobs, because a consumer leases ahead only what it can start soon.
 */
@Command(
    name = "prefetch",
    description = "Prefetch 1,000 against 1, for quick jobs and for slow ones.")
public final class PrefetchSize implements Example {

  static final int JOBS = 20;
  private static final int QUICK_JOBS = 300;

  record Result(int prefetch, long quickJobsPerSecond, int bySlowWorker, int byFastWorker) {}

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    String clicks = sandbox.createTopic("clicks", 1);
    sandbox.produce(QUICK_JOBS, i -> ProducerRecord.of(clicks, "click-" + i));
    String images = sandbox.createTopic("images", 1);
    sandbox.produce(JOBS, i -> ProducerRecord.of(images, "image-" + i));
    return List.of(compare(sandbox, clicks, images, 1), compare(sandbox, clicks, images, 1_000));
  }

  private Result compare(Sandbox sandbox, String clicks, String images, int prefetch)
      throws Exception {
    sandbox.say(
        "Counting %d clicks and resizing %d images with prefetch %,d", QUICK_JOBS, JOBS, prefetch);
    MillraceClient client = sandbox.client();
    QueueConsumerConfig counting = createQueue(sandbox, clicks, prefetch);
    AtomicInteger counted = new AtomicInteger();
    long start = System.nanoTime();
    long perSecond;
    try (QueueSubscription worker =
        client.subscribeQueue(counting, job -> counted.incrementAndGet())) {
      sandbox.await("all clicks", () -> counted.get() >= QUICK_JOBS);
      perSecond = Math.round(QUICK_JOBS * 1e9 / (System.nanoTime() - start));
    }

    QueueConsumerConfig resizing = createQueue(sandbox, images, prefetch);
    AtomicInteger bySlow = new AtomicInteger();
    AtomicInteger byFast = new AtomicInteger();
    try (QueueSubscription slow = client.subscribeQueue(resizing, job -> resize(300, bySlow))) {
      sandbox.await("the slow worker's first image", () -> bySlow.get() > 0);
      try (QueueSubscription fast = client.subscribeQueue(resizing, job -> resize(10, byFast))) {
        sandbox.await("all images", () -> bySlow.get() + byFast.get() >= JOBS);
      }
    }
    return new Result(prefetch, perSecond, bySlow.get(), byFast.get());
  }

  private static QueueConsumerConfig createQueue(Sandbox sandbox, String topic, int prefetch) {
    String queue = sandbox.uniqueName("workers");
    sandbox.client().admin().queues().create(QueueSpec.of(queue, topic)).join();
    return QueueConsumerConfig.builder(queue).prefetch(prefetch).build();
  }

  private static void resize(long millis, AtomicInteger done) throws InterruptedException {
    Thread.sleep(millis);
    done.incrementAndGet();
  }
}
