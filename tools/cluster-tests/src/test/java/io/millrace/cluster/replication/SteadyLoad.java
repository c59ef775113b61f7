package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.embedded.ClusterFixture;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;

/**
 * Sends a few hundred numbered records per second to one partition while a test injects faults, and
 * tracks their acks. Sends from its own thread. Thread-safe.
 */
public final class SteadyLoad implements AutoCloseable {

  private static final long PAUSE_NANOS = TimeUnit.MILLISECONDS.toNanos(4);

  private final String topic;
  private final Producer<byte[], byte[]> producer;
  private final Thread sender;
  private final AtomicInteger sent = new AtomicInteger();
  private final AtomicInteger decided = new AtomicInteger();
  private final Map<Integer, Long> offsets = new ConcurrentHashMap<>();
  private final Map<Integer, Outcome> failures = new ConcurrentHashMap<>();
  private volatile long longestGapNanos;
  private volatile long lastAckNanos = System.nanoTime();
  private volatile int lastAcked = -1;
  private volatile boolean stopping;

  public SteadyLoad(MillraceClient client, String topic) {
    this.topic = topic;
    this.producer = client.producer();
    this.sender = new Thread(this::send, "steady-load");
    sender.start();
  }

  private void send() {
    while (!stopping) {
      int number = sent.getAndIncrement();
      producer
          .send(ProducerRecord.of(topic, null, value(number)))
          .whenComplete(
              (ack, failure) -> {
                if (failure == null) {
                  acked(number, ack.offset());
                } else {
                  failures.put(
                      number,
                      failure instanceof MillraceException known
                          ? known.outcome()
                          : Outcome.UNKNOWN);
                }
                decided.incrementAndGet();
              });
      LockSupport.parkNanos(PAUSE_NANOS);
    }
  }

  /** Runs only on the client's callback thread. */
  private void acked(int number, long offset) {
    offsets.put(number, offset);
    long now = System.nanoTime();
    longestGapNanos = Math.max(longestGapNanos, now - lastAckNanos);
    lastAckNanos = now;
    lastAcked = Math.max(lastAcked, number);
  }

  private static byte[] value(int number) {
    return ("#" + number).getBytes(StandardCharsets.UTF_8);
  }

  /** Number of the next record. */
  public int next() {
    return sent.get();
  }

  /** True if a record with this number or a later one was acknowledged. */
  public boolean hasAcked(int number) {
    return lastAcked >= number;
  }

  /** Returns the longest gap between acks since the last call, including the current gap. */
  long takeLongestGapMillis() {
    long gap = Math.max(longestGapNanos, System.nanoTime() - lastAckNanos);
    longestGapNanos = 0;
    return TimeUnit.NANOSECONDS.toMillis(gap);
  }

  /** Stops sending and waits until every send has completed. */
  public void stop(ClusterFixture cluster) throws InterruptedException {
    stopping = true;
    sender.join();
    cluster.await("all sends to complete", () -> decided.get() == sent.get());
  }

  public Map<Integer, Outcome> failures() {
    return failures;
  }

  public int acked() {
    return offsets.size();
  }

  /** Checks that each acknowledged record is stored once, in order, at its acknowledged offset. */
  public void verify(MillraceClient client) {
    List<Integer> log = new ArrayList<>();
    try (Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(topic);
      long end = reader.endOffsets().values().iterator().next();
      long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(ClusterFixture.WAIT_MILLIS);
      while (log.size() < end) {
        assertThat(System.nanoTime()).as("read deadline").isLessThan(deadline);
        for (ConsumerRecord<byte[], byte[]> record : reader.poll(Duration.ofMillis(1000))) {
          assertThat(record.offset()).as("offsets are dense").isEqualTo(log.size());
          String text = new String(record.value(), StandardCharsets.UTF_8);
          log.add(Integer.parseInt(text.substring(1)));
        }
      }
    }
    List<Integer> ours = log.stream().filter(number -> number >= 0).toList();
    assertThat(ours).as("send order without duplicates").isSorted().doesNotHaveDuplicates();
    offsets.forEach(
        (number, offset) ->
            assertThat(offset < log.size() ? log.get(offset.intValue()) : null)
                .as("acknowledged record %d at offset %d", number, offset)
                .isEqualTo(number));
    failures.forEach(
        (number, outcome) -> {
          if (outcome == Outcome.NOT_DONE) {
            assertThat(ours).as("not done: %d", number).doesNotContain(number);
          }
        });
  }

  @Override
  public void close() {
    stopping = true;
    LockSupport.unpark(sender);
    producer.close();
  }
}
