package io.millrace.client.internal.view;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static java.util.concurrent.TimeUnit.NANOSECONDS;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Failure;
import io.millrace.client.internal.fetch.ReaderImpl;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.client.view.TableView;
import io.millrace.client.view.TableViewConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link TableView}. Its thread runs one {@link Replay} after another, until the view
 * stops. A query takes no lock unless it has to wait.
 */
public final class TableViewImpl<K, V> implements TableView<K, V> {

  private static final Logger LOG = LoggerFactory.getLogger(TableViewImpl.class);

  /** The errors after which the table may be wrong, but a new one would be right. */
  private static final Set<ErrorCode> LOAD_AGAIN =
      Set.of(
          ErrorCode.UNKNOWN_TOPIC,
          ErrorCode.UNKNOWN_PARTITION,
          ErrorCode.OFFSET_OUT_OF_RANGE,
          ErrorCode.LOG_TRUNCATED);

  private final ClientContext context;
  private final TableViewConfig config;
  private final Serde<K> keySerde;
  private final Serde<V> valueSerde;
  private final @Nullable Listener<K, V> listener;
  private final ReaderImpl<byte[], byte[]> reader;
  private final String name;
  private final RateLimitedLog log;
  private final long timeoutMillis;

  /** When {@link #awaitCaughtUp} was last called, in {@link Ticks}. */
  private final AtomicLong wantedNanos = new AtomicLong();

  /** Notified after every poll, and when the view stops. */
  private final Object progress = new Object();

  private volatile @Nullable Thread thread;
  private volatile @Nullable Replay replay;
  private volatile @Nullable MillraceException failure;
  private volatile boolean closed;

  public TableViewImpl(
      ClientContext context,
      TableViewConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      @Nullable Listener<K, V> listener) {
    this.context = context;
    this.config = Checks.notNull("config", config);
    this.keySerde = Checks.notNull("keySerde", keySerde);
    this.valueSerde = Checks.notNull("valueSerde", valueSerde);
    this.listener = listener;
    this.name = "the table view of '" + config.topic() + "'";
    this.log = new RateLimitedLog(LOG, "Table view of " + config.topic(), Runnable::run);
    this.timeoutMillis = context.config().requestTimeoutMillis();
    var bytes = Serdes.bytes();
    this.reader = new ReaderImpl<>(context, ReaderConfig.builder().build(), bytes, bytes, r -> {});
  }

  /** Starts the view's thread, which runs {@code onEnd} last. */
  public void start(Runnable onEnd) {
    var started = new Thread(context.guard(() -> run(onEnd)), "millrace-view-" + config.topic());
    started.setDaemon(true);
    thread = started;
    started.start();
  }

  private void run(Runnable onEnd) {
    try {
      while (true) {
        follow();
      }
    } catch (MillraceException e) {
      if (e.code() != ErrorCode.CLIENT_CLOSED) {
        var error = new MillraceException(e.code(), name + " has stopped: " + e.text(), e);
        failure = error;
        LOG.error("{}", error.getMessage());
        context.reportError(error);
      }
    } finally {
      replay = null;
    }
    close();
    onEnd.run();
  }

  /** Runs one replay. Returns if another one is needed, and throws if the view must stop. */
  private void follow() {
    var current = new Replay(context, config, reader, awaitTopic());
    replay = current;
    try {
      reader.assignAll(config.topic());
      while (true) {
        // Regular checks keep a healthy view well within the age that problem() reports.
        long regular = Ticks.now() - MILLISECONDS.toNanos(timeoutMillis) / 3;
        current.poll(Math.max(wantedNanos.get(), regular), this::report);
        signal();
      }
    } catch (MillraceException e) {
      if (!LOAD_AGAIN.contains(e.code()) && !e.retriable()) {
        throw e;
      }
      log.warn("loading again from the start after " + e.code(), null);
    }
    replay = null;
    reader.assign(List.of());
    current.table.values().forEach(record -> report(record.withKeyValue(record.key(), null)));
    pause(); // The error may repeat until the metadata has been refreshed.
  }

  private TopicView awaitTopic() {
    long since = Ticks.now();
    var metadata = context.metadata();
    TopicView topic;
    while ((topic = metadata.view().topic(config.topic())) == null) {
      MillraceException error = metadata.topicError(config.topic(), since);
      if (error != null && error.code() != ErrorCode.UNKNOWN_TOPIC) {
        throw error;
      }
      metadata.track(config.topic());
      metadata.refreshSoon();
      pause();
    }
    return topic;
  }

  private void pause() {
    reader.checkOpen();
    LockSupport.parkNanos(Replay.POLL.toNanos());
  }

  /** Calls the listener. Waits while a serde is unavailable, so that no change is missed. */
  private void report(ConsumerRecord<byte[], byte[]> record) {
    while (listener != null) {
      reader.checkOpen();
      K key;
      V value;
      try {
        key = readOrLog(keySerde, record, record.key());
        value = readOrLog(valueSerde, record, record.value());
      } catch (RuntimeException e) {
        log.warn("a serde is unavailable; will retry", e);
        pause();
        continue;
      }
      try {
        if (key != null) {
          listener.changed(key, value);
        }
      } catch (Exception e) { // Other JVM languages throw checked exceptions too.
        log.warn("the listener failed at " + Failure.describe(record), e);
      }
      Thread.interrupted(); // With the flag set, every later poll would return at once.
      return;
    }
  }

  /** Returns null for a malformed record. Throws only if the serde is unavailable. */
  private <T> @Nullable T readOrLog(
      Serde<T> serde, ConsumerRecord<?, ?> record, byte @Nullable [] bytes) {
    try {
      return read(serde, record, bytes);
    } catch (RuntimeException e) {
      if (FailureKind.of(e) == FailureKind.UNAVAILABLE) {
        throw e;
      }
      log.warn("cannot deserialize " + Failure.describe(record), e);
      return null;
    }
  }

  /** The serde gets a copy, because it may change the array or hand it to the application. */
  private static <T> @Nullable T read(
      Serde<T> serde, ConsumerRecord<?, ?> record, byte @Nullable [] bytes) {
    return bytes == null
        ? null
        : serde.deserialize(record.topic(), record.headers(), bytes.clone());
  }

  @Override
  public @Nullable V get(K key) {
    byte[] bytes =
        keySerde.serialize(config.topic(), new ArrayList<>(), Checks.notNull("key", key));
    Table table = table();
    var record = table == null || bytes == null ? null : table.get(bytes);
    return record == null ? null : read(valueSerde, record, record.value());
  }

  @Override
  public void forEach(BiConsumer<? super K, ? super V> action) {
    Table table = table();
    if (table != null) {
      table
          .values()
          .forEach(
              record -> {
                K key = readOrLog(keySerde, record, record.key());
                V value = readOrLog(valueSerde, record, record.value());
                if (key != null && value != null) {
                  action.accept(key, value);
                }
              });
    }
  }

  /** Returns the loaded table. The listener gets the one that is being built, if there is any. */
  private @Nullable Table table() {
    checkRunning();
    Replay current = replay;
    if (Thread.currentThread() == thread || (current != null && current.currentAsOf() >= 0)) {
      return current == null ? null : current.table;
    }
    return await(timeoutMillis, loaded -> true).table;
  }

  @Override
  public void awaitCaughtUp(Duration timeout) {
    long now = Ticks.now();
    wantedNanos.accumulateAndGet(now, Math::max);
    reader.wakeup();
    await(Checks.millis("timeout", timeout, 0), loaded -> loaded.currentAsOf() >= now);
  }

  @Override
  public void awaitApplied(RecordMetadata write, Duration timeout) {
    if (!write.topic().equals(config.topic())) {
      throw new IllegalArgumentException(name + " cannot see a write to '" + write.topic() + "'");
    }
    // The offsets of a deleted topic say nothing about a write to its successor.
    await(
        Checks.millis("timeout", timeout, 0),
        loaded ->
            loaded.isOf(context.metadata().view().topic(config.topic()))
                && loaded.hasApplied(write.partition(), write.offset()));
  }

  /** Waits for a replay that has loaded and meets the condition. */
  private Replay await(long millis, Predicate<Replay> condition) {
    if (Thread.currentThread() == thread) {
      throw new IllegalStateException("a listener cannot wait for its own view");
    }
    Deadline deadline = Deadline.after(millis);
    synchronized (progress) {
      while (true) {
        checkRunning();
        Replay current = replay;
        if (current != null && current.currentAsOf() >= 0 && condition.test(current)) {
          return current;
        }
        long left = deadline.remainingMillis();
        if (left == 0) {
          throw new MillraceException(ErrorCode.NOT_READY, "after " + millis + " ms, " + lag());
        }
        try {
          progress.wait(left);
        } catch (InterruptedException e) {
          Thread.currentThread().interrupt();
          throw new MillraceException(ErrorCode.INTERRUPTED, "interrupted waiting for " + name);
        }
      }
    }
  }

  private void checkRunning() {
    boolean stopped = closed || context.errors().hasFailed();
    MillraceException error = failure;
    if (error != null) {
      throw new MillraceException(error.code(), error.text(), error);
    } else if (stopped) {
      throw context.closedError("table view of '" + config.topic() + "'");
    }
  }

  @Override
  public Optional<String> problem() {
    try {
      checkRunning();
    } catch (MillraceException e) {
      return Optional.of(e.text());
    }
    Replay current = replay;
    long asOf = current == null ? -1 : current.currentAsOf();
    boolean healthy = asOf >= 0 && NANOSECONDS.toMillis(Ticks.now() - asOf) <= timeoutMillis;
    return healthy ? Optional.empty() : Optional.of(lag());
  }

  private String lag() {
    if (replay != null) {
      return name
          + " has not caught up. It may be waiting for a leader, an open transaction or its"
          + " listener.\n"
          + reader.health();
    }
    return context.metadata().reportedUnknownNanos(config.topic()) >= 0
        ? name + " waits for its topic, which does not exist"
        : name + " waits for metadata; brokers: " + context.metadata().failures();
  }

  private void signal() {
    synchronized (progress) {
      progress.notifyAll();
    }
  }

  @Override
  public void close() {
    closed = true;
    reader.close();
    signal();
  }
}
