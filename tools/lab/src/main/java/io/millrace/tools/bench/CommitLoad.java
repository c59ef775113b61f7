package io.millrace.tools.bench;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Waits;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;

/**
 * The load generator for transactions. Each producer has a thread, and begins a transaction as soon
 * as its previous one is committed.
 *
 * <p>Latency covers the whole transaction rather than the commit call. Kafka answers a commit
 * before it has written the markers, and makes the next transaction wait for them.
 */
final class CommitLoad implements AutoCloseable {
  static final int RECORDS_PER_TRANSACTION = 2;

  private final List<Driver.Committer> committers = new ArrayList<>();
  private final Recorder latencyMicros = new Recorder(3);
  private final Scenario scenario;
  private final ProducerConfig config;
  private final Runnable checkSignal;
  private final byte[] value;

  CommitLoad(Scenario scenario, ProducerConfig config, Runnable checkSignal) {
    this.checkSignal = checkSignal;
    this.scenario = scenario;
    this.config = config;
    value = new byte[scenario.valueBytes()];
    new Random(0).nextBytes(value);
  }

  /** Creates the producers. Their transactional ids start with the name of the topic. */
  void prepare(Driver driver, String topic) {
    for (int i = 0; i < scenario.transactions(); i++) {
      committers.add(driver.committer(topic, topic + "-" + i, config));
    }
  }

  /** Returns the latency of each transaction. Throws if any of them fails. */
  Histogram run(Duration duration) throws InterruptedException {
    Stopwatch elapsed = Stopwatch.start();
    List<Future<Void>> threads = new ArrayList<>();
    for (Driver.Committer committer : committers) {
      threads.add(Threads.start("millrace-bench", () -> repeat(committer, elapsed, duration)));
    }
    Waits.until(
        duration,
        () -> {
          checkSignal.run();
          return threads.stream().anyMatch(Future::isDone);
        });
    for (Future<Void> thread : threads) {
      Calls.await(thread, config.deliveryTimeout());
    }
    return latencyMicros.getIntervalHistogram();
  }

  private Void repeat(Driver.Committer committer, Stopwatch elapsed, Duration duration) {
    do {
      int first = ThreadLocalRandom.current().nextInt(scenario.partitions());
      Stopwatch transaction = Stopwatch.start();
      committer.commit(List.of(first, (first + 1) % scenario.partitions()), value);
      latencyMicros.recordValue(transaction.nanos() / 1_000);
    } while (!elapsed.hasElapsed(duration));
    return null;
  }

  @Override
  public void close() {
    committers.forEach(Driver.Committer::close);
  }
}
