package io.millrace.tools.fault;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.inspect.Calls;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.records.Outcomes;
import java.time.Duration;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;

/**
 * Sends {@link LoadRecords} at a constant rate on a background thread, cycling through the keys. It
 * keeps going through broker failures and reports each outcome to a {@link LoadVerifier}.
 *
 * <p>One thread controls the workload; any thread may read its results. It owns the producer.
 */
public final class Workload implements AutoCloseable {
  private static final Duration CALLBACK_TIMEOUT = Duration.ofMillis(500);

  /** Called on the client's callback thread, with the {@link System#nanoTime} of the send. */
  public interface AckListener {
    AckListener NONE = (ack, sentNanos) -> {};

    void onAck(RecordMetadata ack, long sentNanos);

    default void onFailure(Throwable error, long sentNanos) {}
  }

  private final Producer<byte[], byte[]> producer;
  private final LoadRecords records;
  private final LoadVerifier verifier;
  private final AckRecorder acks = new AckRecorder();
  private final Outcomes outcomes = new Outcomes();
  private Future<Void> sender;
  private volatile boolean stopped;

  public Workload(Producer<byte[], byte[]> producer, LoadRecords records, LoadVerifier verifier) {
    this.producer = producer;
    this.records = records;
    this.verifier = verifier;
  }

  /**
   * Starts to send.
   *
   * @param keys the number of keys, which the records use in turn
   * @param rate records per second, or 0 for no limit
   * @param maxRecords the number of records after which it stops by itself
   */
  public void start(int keys, double rate, long maxRecords, AckListener listener) {
    sender = Threads.start("millrace-workload", () -> sendAll(keys, rate, maxRecords, listener));
  }

  private Void sendAll(int keys, double rate, long maxRecords, AckListener listener)
      throws InterruptedException {
    var throttler = new Throttler(rate);
    for (long i = 0; i < maxRecords && !stopped; i++) {
      send((int) (i % keys), listener);
      throttler.await();
    }
    acks.stillWaiting(System.nanoTime());
    producer.flush();
    return null;
  }

  private void send(int key, AckListener listener) {
    long number = verifier.send(key);
    long sentNanos = System.nanoTime();
    outcomes.track(
        producer.send(records.record(key, number)),
        (ack, error) -> {
          long now = System.nanoTime();
          if (error == null) {
            acks.acked(ack.partition(), sentNanos, now);
            verifier.acked(key, number, ack.partition(), ack.offset());
            listener.onAck(ack, sentNanos);
          } else {
            acks.stillWaiting(now);
            verifier.failed(key, number, Outcomes.outcomeOf(error));
            listener.onFailure(error, sentNanos);
          }
        });
  }

  /** Returns whether the sending thread has finished or failed. */
  public boolean isDone() {
    return sender.isDone();
  }

  /**
   * Stops sending and waits for the outstanding outcomes. On timeout or cancellation it closes the
   * producer, which fails the remaining records.
   */
  public void finish(Duration timeout, BooleanSupplier cancelled) throws InterruptedException {
    stopped = true;
    Waits.until(timeout, () -> (isDone() && outcomes.inFlight() == 0) || cancelled.getAsBoolean());
    if (isDone()) {
      Calls.await(sender, Duration.ZERO);
    }
    close();
    Waits.until(CALLBACK_TIMEOUT, () -> isDone() && outcomes.inFlight() == 0);
  }

  public AckRecorder acks() {
    return acks;
  }

  public Outcomes outcomes() {
    return outcomes;
  }

  @Override
  public void close() {
    stopped = true;
    producer.close(Duration.ZERO);
  }
}
