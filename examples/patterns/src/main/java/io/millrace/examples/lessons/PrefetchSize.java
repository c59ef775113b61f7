package io.millrace.examples.lessons;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueAdmin;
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
 * A slow and a fast worker share a queue. A prefetched job is leased to one worker, so with a large
 * prefetch the first worker to connect takes the whole backlog.
 */
@Command(
    name = "prefetch",
    description = "Prefetch 1,000 against 1, with a slow and a fast worker.")
public final class PrefetchSize implements Example {

  static final int JOBS = 20;

  record Result(int prefetch, int bySlowWorker, int byFastWorker, double seconds) {}

  @Override
  public List<Result> run(Sandbox sandbox) throws Exception {
    String topic = sandbox.createTopic("images", 1);
    sandbox.produce(JOBS, i -> ProducerRecord.of(topic, "image-" + i));
    return List.of(drain(sandbox, topic, 1_000), drain(sandbox, topic, 1));
  }

  private Result drain(Sandbox sandbox, String topic, int prefetch) throws Exception {
    sandbox.say("Resizing %d images with prefetch %,d", JOBS, prefetch);
    MillraceClient client = sandbox.client();
    String queue = sandbox.uniqueName("resize");
    QueueAdmin queues = client.admin().queues();
    queues.create(QueueSpec.of(queue, topic)).join();
    QueueConsumerConfig config = QueueConsumerConfig.builder(queue).prefetch(prefetch).build();
    AtomicInteger bySlow = new AtomicInteger();
    AtomicInteger byFast = new AtomicInteger();

    try (QueueSubscription slow = client.subscribeQueue(config, job -> resize(250, bySlow))) {
      sandbox.await(
          "the slow worker to fill its prefetch",
          () -> {
            QueueAdmin.Counts counts = queues.describe(queue).join().counts();
            return counts.inFlight() + counts.acked() >= Math.min(prefetch, JOBS);
          });
      long start = System.nanoTime();
      try (QueueSubscription fast = client.subscribeQueue(config, job -> resize(10, byFast))) {
        sandbox.await("all jobs", () -> bySlow.get() + byFast.get() >= JOBS);
        return new Result(prefetch, bySlow.get(), byFast.get(), (System.nanoTime() - start) / 1e9);
      }
    }
  }

  private static void resize(long millis, AtomicInteger done) throws InterruptedException {
    Thread.sleep(millis);
    done.incrementAndGet();
  }
}
