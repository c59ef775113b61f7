package io.millrace.client;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.network.ClientSettings;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Test helpers for records, futures and client internals. */
public final class Records {

  public static final int WAIT_SECONDS = 180;

  private Records() {}

  /** Gives tests of internal packages access to a client's internals. */
  public static ClientContext context(MillraceClient client) {
    return client.context();
  }

  public static ClientSettings settings(ClientConfig config) {
    return config.settings();
  }

  public static byte[] bytes(String text) {
    return text.getBytes(UTF_8);
  }

  public static ProducerRecord<byte[], byte[]> to(String topic, int partition, String value) {
    return ProducerRecord.of(topic, partition, null, bytes(value));
  }

  public static ProducerRecord<byte[], byte[]> keyed(String topic, String key, String value) {
    return ProducerRecord.of(topic, bytes(key), bytes(value));
  }

  public static <T> T get(CompletableFuture<T> future) {
    try {
      return future.get(WAIT_SECONDS, TimeUnit.SECONDS);
    } catch (ExecutionException e) {
      if (e.getCause() instanceof MillraceException failure) {
        throw failure;
      }
      throw new AssertionError(e);
    } catch (TimeoutException | InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  /** Waits for a future to fail and returns its error. */
  public static MillraceException failure(CompletableFuture<?> future) {
    try {
      Object value = future.get(WAIT_SECONDS, TimeUnit.SECONDS);
      throw new AssertionError("expected a failure, got " + value);
    } catch (ExecutionException e) {
      return (MillraceException) e.getCause();
    } catch (TimeoutException | InterruptedException e) {
      throw new AssertionError(e);
    }
  }

  /** Polls until at least {@code count} records have arrived. */
  public static List<ConsumerRecord<byte[], byte[]>> read(
      Reader<byte[], byte[]> reader, int count) {
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(WAIT_SECONDS);
    while (records.size() < count) {
      records.addAll(reader.poll(Duration.ofMillis(200)));
      if (System.nanoTime() - deadline > 0) {
        throw new AssertionError(
            records.size()
                + " of "
                + count
                + " records after "
                + WAIT_SECONDS
                + " s; "
                + reader.health());
      }
    }
    return records;
  }

  public static List<String> values(List<ConsumerRecord<byte[], byte[]>> records) {
    return records.stream().map(r -> new String(r.value(), UTF_8)).toList();
  }

  /** Drops all connections without leaving any group, as a crash would. */
  static void crash(MillraceClient client) {
    client.context().connections().close();
    client.context().requests().close();
  }
}
