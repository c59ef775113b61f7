package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.engine.Counters;
import io.millrace.client.internal.engine.Engine;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.engine.HeldRecord;
import io.millrace.client.internal.engine.RecordSource;
import io.millrace.client.internal.group.source.KeyQueues.KeyQueue;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.RateLimitedLog;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.slf4j.helpers.NOPLogger;

/** A backlog in a group's key queues, with the default failure policy and without a cluster. */
public final class ModelSource implements RecordSource<ModelSource.Item> {

  /** A record that is known by its offset. */
  public static final class Item extends HeldRecord {
    public final int id;
    private final int key;
    private final ConsumerRecord<byte[], byte[]> record;
    private KeyQueue<Item> queue;

    Item(int id, int key) {
      this.id = id;
      this.key = key;
      this.record = new ConsumerRecord<>("t", 0, id, 0, null, null, List.of());
    }

    @Override
    public ConsumerRecord<byte[], byte[]> record() {
      return record;
    }
  }

  public final Engine<Item> engine;
  public final List<Integer> stored = new ArrayList<>();
  public final List<Integer> dead = new ArrayList<>();
  public long attemptsUsed;
  public int maxAttempts = 16;
  public boolean lastAttemptAlone;
  public Backoff backoff = new Backoff(100, 5_000);

  private final FairQueue<KeyQueue<Item>> ready = new FairQueue<>();
  private final KeyQueues<Item> queues = new KeyQueues<>(ready, item -> "t-0");
  private final Map<Integer, Integer> lastOfKey = new HashMap<>();

  public ModelSource(int records, int keys, LongSupplier clock, long seed) {
    var log = new RateLimitedLog(NOPLogger.NOP_LOGGER, "model", Runnable::run);
    engine = new Engine<>(this, new Counters(), log, backoff, clock, new SplittableRandom(seed));
    for (int id = 0; id < records; id++) {
      var item = new Item(id, id % keys);
      byte[] key = ByteBuffer.allocate(Integer.BYTES).putInt(item.key).array();
      item.queue = queues.add(new OrderingKey("t", key), item);
      item.orderingKey = item.queue;
    }
  }

  @Override
  public List<Item> take(int max) {
    long now = engine.clock.getAsLong();
    List<Item> batch = queues.takeBatch(max, engine::startNanos, now);
    batch.sort(Comparator.comparingInt(item -> item.id));
    if (lastAttemptAlone && batch.size() > 1) {
      for (Item item : batch) {
        if (item.failures == maxAttempts - 1) {
          release(batch.stream().filter(other -> other != item).toList());
          return List.of(item);
        }
      }
    }
    return batch;
  }

  @Override
  public long nextTakeNanos(int max) {
    return queues.nextBatchNanos(engine::startNanos);
  }

  @Override
  public boolean mayRun(Item item) {
    return true;
  }

  @Override
  public int maxAttempts() {
    return maxAttempts;
  }

  @Override
  public void succeeded(List<Item> items) {
    for (Item item : items) {
      stored.add(item.id);
      finish(item);
    }
  }

  private void finish(Item item) {
    Integer previous = lastOfKey.put(item.key, item.id);
    if (item.queue.first() != item || (previous != null && previous > item.id)) {
      throw new AssertionError("record " + item.id + " has finished out of order");
    }
    queues.done(item.queue);
  }

  @Override
  public void retry(List<Item> items, Failure failure) {
    attemptsUsed += items.size();
    int failures = items.stream().mapToInt(item -> item.failures).max().orElseThrow();
    defer(items, failure, backoff.nanos(failures - 1, engine.random));
  }

  @Override
  public void defer(List<Item> items, Failure failure, long delayNanos) {
    for (Item item : items) {
      item.queue.runOnlyHead();
      queues.retryAt(item.queue, item.lane, engine.clock.getAsLong() + delayNanos);
    }
  }

  @Override
  public void giveUp(Item item, Failure failure) {
    dead.add(item.id);
    item.queue.runOnlyHead();
    finish(item);
  }

  @Override
  public void release(List<Item> items) {
    for (Item item : items) {
      item.queue.runOnlyHead();
      if (item.isRetry()) {
        queues.retryAt(item.queue, item.lane, engine.clock.getAsLong());
      } else {
        queues.putBack(item.queue);
      }
    }
  }

  @Override
  public Stream<Unfinished> unfinished() {
    return Stream.empty();
  }
}
