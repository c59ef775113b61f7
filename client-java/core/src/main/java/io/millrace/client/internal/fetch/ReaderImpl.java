package io.millrace.client.internal.fetch;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.UnreadableBatchException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.serialization.Serde;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * Implements {@link Reader} on a {@link Fetcher}. Each poll releases the previous poll's credit.
 */
public final class ReaderImpl<K, V> implements Reader<K, V> {

  /** How often a waiting poll looks for added partitions in the cached metadata. */
  private static final long GROWTH_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  private final ClientContext context;
  private final ReaderConfig config;
  private final Serde<K> keySerde;
  private final Serde<V> valueSerde;
  private final Consumer<Reader<K, V>> onClose;
  private final Fetcher fetcher;
  private final AtomicBoolean woken = new AtomicBoolean();
  private final Map<TopicPartition, MillraceException> reportedFailures = new HashMap<>();

  /** Replaced rather than modified, because {@link #health} reads it from other threads. */
  private volatile Map<TopicPartition, Fetcher.Handle> handles = Map.of();

  /** The topic of {@link #assignAll}, or null if the partitions were listed explicitly. */
  private @Nullable TopicView wholeTopic;

  public ReaderImpl(
      ClientContext context,
      ReaderConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      Consumer<Reader<K, V>> onClose) {
    this.context = context;
    this.config = Checks.notNull("config", config);
    this.keySerde = Checks.notNull("keySerde", keySerde);
    this.valueSerde = Checks.notNull("valueSerde", valueSerde);
    this.onClose = onClose;
    this.fetcher = new Fetcher(context, config, "", "");
  }

  @Override
  public void assign(Collection<TopicPartition> partitions) {
    checkOpen();
    Set<TopicPartition> distinct = new LinkedHashSet<>(Checks.notNull("partitions", partitions));
    distinct.forEach(partition -> Checks.topicName(partition.topic()));
    Map<TopicPartition, Fetcher.Handle> previous = new HashMap<>(handles);
    Map<TopicPartition, Fetcher.Handle> assigned = new LinkedHashMap<>();
    for (TopicPartition partition : distinct) {
      Fetcher.Handle handle = previous.remove(partition);
      boolean keep = handle != null && !handle.isTopicGone();
      assigned.put(partition, keep ? handle : fetcher.add(partition, config.start()));
    }
    previous.values().forEach(Fetcher.Handle::remove);
    reportedFailures.clear();
    handles = assigned;
    wholeTopic = null;
  }

  @Override
  public List<TopicPartition> assignAll(String topic) {
    checkOpen();
    try {
      TopicView view = context.metadata().awaitTopic(Checks.topicName(topic), timeoutMillis());
      int count = view.partitions();
      assign(IntStream.range(0, count).mapToObj(p -> new TopicPartition(topic, p)).toList());
      wholeTopic = view;
      return assignment();
    } catch (InterruptedException e) {
      throw interrupted("the metadata of topic '" + topic + "'");
    }
  }

  private void assignAddedPartitions() {
    TopicView now = wholeTopic == null ? null : context.metadata().view().topic(wholeTopic.name());
    if (now == null
        || now.partitions() <= handles.size()
        || !now.id().equals(requireNonNull(wholeTopic).id())) {
      return;
    }
    Map<TopicPartition, Fetcher.Handle> assigned = new LinkedHashMap<>(handles);
    for (int p = handles.size(); p < now.partitions(); p++) {
      TopicPartition partition = new TopicPartition(now.name(), p);
      assigned.put(partition, fetcher.add(partition, OffsetSpec.earliest()));
    }
    handles = assigned;
  }

  @Override
  public List<TopicPartition> assignment() {
    return List.copyOf(handles.keySet());
  }

  @Override
  public void seek(TopicPartition partition, long offset) {
    Checks.atLeast("offset", offset, 0);
    handle(partition).seek(offset);
  }

  @Override
  public void seek(Collection<TopicPartition> partitions, OffsetSpec position) {
    Checks.notNull("position", position);
    partitions.forEach(partition -> handle(partition).seek(position));
    fetcher.sendRequests();
  }

  @Override
  public long position(TopicPartition partition) {
    Fetcher.Handle handle = handle(partition);
    try {
      if (handle.awaitPosition(TimeUnit.MILLISECONDS.toNanos(timeoutMillis()))) {
        return handle.status().position();
      }
    } catch (InterruptedException e) {
      throw interrupted("the position of " + partition);
    }
    checkOpen();
    String message = "no position after " + timeoutMillis() + " ms for " + handle.health();
    throw Objects.requireNonNullElse(
        handle.status().failure(), new MillraceException(ErrorCode.NOT_READY, message));
  }

  /**
   * Returns the positions in the order of the assignment, without waiting. A new partition has the
   * position 0 until its start has been looked up.
   */
  public long[] positions() {
    return handles.values().stream().mapToLong(handle -> handle.status().position()).toArray();
  }

  @Override
  public Map<TopicPartition, Long> endOffsets() {
    checkOpen();
    var lookup =
        context.offsets().lookUp(handles.keySet(), OffsetSpec.latest(), context.newDeadline());
    Map<TopicPartition, Long> ends = new HashMap<>();
    Futures.await(lookup, "interrupted while waiting for the end offsets")
        .forEach((partition, end) -> ends.put(partition, end.offset()));
    return ends;
  }

  @Override
  public List<ConsumerRecord<K, V>> poll(Duration timeout) {
    long deadline =
        Ticks.now() + TimeUnit.MILLISECONDS.toNanos(Checks.millis("timeout", timeout, 0));
    fetcher.releaseAll();
    try {
      while (true) {
        checkOpen();
        assignAddedPartitions();
        throwFailure(false);
        List<Fetcher.Delivery> records = fetcher.take(config.prefetch().maxPollRecords());
        if (!records.isEmpty()) {
          return deserialize(records);
        }
        throwFailure(true);
        if (woken.getAndSet(false) || Ticks.now() >= deadline) {
          return List.of();
        }
        fetcher.await(Math.min(deadline - Ticks.now(), GROWTH_CHECK_NANOS));
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return List.of();
    } catch (Error e) {
      // Positions may have advanced past records that the application never received.
      context.fatal(e);
      throw e;
    }
  }

  /** A failure is thrown at once the first time, and repeated only when no records are ready. */
  private void throwFailure(boolean repeat) {
    for (Fetcher.Handle handle : handles.values()) {
      MillraceException failure = handle.status().failure();
      if (failure != null
          && (reportedFailures.put(handle.partition(), failure) != failure || repeat)) {
        throw failure;
      }
    }
  }

  /** Returns the records before the first malformed one. If there are none, throws for that one. */
  private List<ConsumerRecord<K, V>> deserialize(List<Fetcher.Delivery> deliveries) {
    List<ConsumerRecord<K, V>> records = new ArrayList<>(deliveries.size());
    for (Fetcher.Delivery delivery : deliveries) {
      ConsumerRecord<byte[], byte[]> raw = delivery.record();
      try {
        records.add(
            raw.withKeyValue(
                keySerde.deserialize(raw.topic(), raw.headers(), raw.key()),
                valueSerde.deserialize(raw.topic(), raw.headers(), raw.value())));
      } catch (RuntimeException e) {
        // Rewind in reverse order, so that each partition ends at its first unreturned record.
        for (int i = deliveries.size() - 1; i >= records.size(); i--) {
          deliveries.get(i).handle().seek(deliveries.get(i).record().offset());
        }
        if (FailureKind.of(e) != FailureKind.UNAVAILABLE) {
          delivery
              .handle()
              .fail(
                  new UnreadableBatchException(
                      raw.topicPartition(), raw.offset(), raw.offset() + 1, e));
          if (records.isEmpty()) {
            throwFailure(false);
          }
        } else if (records.isEmpty()) {
          throw e; // The next poll tries again. An application would skip an unreadable record.
        }
        break;
      }
    }
    return records;
  }

  @Override
  public void wakeup() {
    woken.set(true);
    fetcher.wakeup();
  }

  @Override
  public long recordsLost() {
    return fetcher.recordsLost();
  }

  @Override
  public String health() {
    List<String> lines = handles.values().stream().map(Fetcher.Handle::health).toList();
    return lines.isEmpty() ? "no partitions are assigned" : String.join("\n", lines);
  }

  @Override
  public void close() {
    fetcher.close();
    onClose.accept(this);
  }

  private Fetcher.Handle handle(TopicPartition partition) {
    checkOpen();
    Fetcher.Handle handle = handles.get(partition);
    if (handle == null) {
      throw new IllegalArgumentException(
          partition + " is not assigned; the assignment is " + handles.keySet());
    }
    return handle;
  }

  private long timeoutMillis() {
    return context.config().requestTimeoutMillis();
  }

  /** Throws if the reader or its client is closed. */
  public void checkOpen() {
    if (fetcher.isClosed() || context.errors().hasFailed()) {
      throw context.closedError("reader");
    }
  }

  private static MillraceException interrupted(String awaited) {
    Thread.currentThread().interrupt();
    return new MillraceException(ErrorCode.INTERRUPTED, "interrupted while waiting for " + awaited);
  }
}
