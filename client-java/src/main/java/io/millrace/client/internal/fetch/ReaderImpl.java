package io.millrace.client.internal.fetch;

import io.millrace.client.admin.Admin.OffsetAndTime;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.OffsetLookup;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * The application's side of a reader: assignment, positions and the wait in poll. {@link
 * FetchSender} brings the batches, {@link FetchCollector} decodes them.
 *
 * <p>Threads: see {@link Reader}.
 */
public final class ReaderImpl implements Reader {

  private final ClientContext context;
  private final ReaderConfig config;
  private final MetadataCache metadata;
  private final FetchState state = new FetchState();
  private final FetchSender fetches;
  private final FetchCollector handover;
  private final OffsetLookup offsets;
  private final Consumer<ReaderImpl> onClose;
  private final AtomicBoolean woken = new AtomicBoolean();

  public ReaderImpl(ClientContext context, ReaderConfig config, Consumer<ReaderImpl> onClose) {
    this.context = context;
    this.config = config;
    this.metadata = context.metadata();
    this.offsets = context.offsets();
    this.fetches = new FetchSender(context, config, state, offsets, GroupIdentity.NONE);
    this.handover = new FetchCollector(config, state, fetches::pump);
    this.onClose = onClose;
  }

  // ------------------------------------------------------------------------------ assignment

  @Override
  public void assign(Collection<TopicPartition> partitions) {
    Set<TopicPartition> wanted = new LinkedHashSet<>(Checks.notNull("partitions", partitions));
    locked(
        () -> {
          state.cursors.keySet().retainAll(wanted);
          for (TopicPartition tp : wanted) {
            Cursor before = state.cursors.get(tp);
            if (before == null || isGone(before)) {
              Cursor cursor = new Cursor(Checks.notNull("partition", tp));
              cursor.seek(config.start());
              state.cursors.put(tp, cursor);
            }
          }
        });
    wanted.forEach(tp -> metadata.want(tp.topic()));
  }

  /** It was not there, or it is of a topic in whose place there is another one by now. */
  private boolean isGone(Cursor cursor) {
    TopicView topic = metadata.view().topic(cursor.partition.topic());
    return cursor.failure instanceof UnknownTopicException
        || (topic != null && cursor.isOfOlder(topic));
  }

  @Override
  public List<TopicPartition> assignAll(String topic) {
    Checks.topicName(topic);
    checkOpen();
    TopicView view;
    try {
      view = metadata.awaitTopic(topic, context.config().requestTimeoutMillis());
    } catch (InterruptedException e) {
      throw interrupted("waiting for topic '" + topic + "'");
    }
    List<TopicPartition> all = new ArrayList<>();
    for (int p = 0; p < view.partitions(); p++) {
      all.add(new TopicPartition(topic, p));
    }
    assign(all);
    return all;
  }

  @Override
  public List<TopicPartition> assignment() {
    return state.all().stream().map(c -> c.partition).toList();
  }

  // ------------------------------------------------------------------------------ positions

  @Override
  public void seek(TopicPartition partition, long offset) {
    Checks.atLeast("offset", offset, 0);
    locked(() -> assigned(partition).seek(offset));
    metadata.want(partition.topic());
  }

  @Override
  public void seekToEarliest(Collection<TopicPartition> partitions) {
    seek(partitions, OffsetSpec.earliest());
  }

  @Override
  public void seekToLatest(Collection<TopicPartition> partitions) {
    seek(partitions, OffsetSpec.latest());
  }

  @Override
  public void seekToTime(Collection<TopicPartition> partitions, long timestampMillis) {
    seek(partitions, OffsetSpec.atTime(timestampMillis));
  }

  private void seek(Collection<TopicPartition> partitions, OffsetSpec spec) {
    locked(
        () -> {
          Collection<TopicPartition> wanted =
              Checks.notNull("partitions", partitions).isEmpty()
                  ? state.cursors.keySet()
                  : partitions;
          wanted.forEach(tp -> assigned(tp).seek(spec));
        });
    fetches.pump();
  }

  private Cursor assigned(TopicPartition partition) {
    Cursor cursor = state.cursors.get(partition);
    if (cursor == null) {
      throw new IllegalArgumentException(
          partition + " is not assigned to this reader; assigned are " + state.cursors.keySet());
    }
    return cursor;
  }

  @Override
  public long position(TopicPartition partition) {
    fetches.pump();
    long deadline =
        Ticks.now() + TimeUnit.MILLISECONDS.toNanos(context.config().requestTimeoutMillis());
    state.lock.lock();
    try {
      while (true) {
        checkOpen();
        Cursor cursor = assigned(partition);
        if (cursor.hasPosition()) {
          return cursor.position;
        }
        if (cursor.failure != null) {
          throw cursor.failure;
        }
        long left = deadline - Ticks.now();
        if (left <= 0) {
          throw new MillraceException(
              ErrorCode.NOT_READY,
              "the position of "
                  + partition
                  + " is not known after "
                  + context.config().requestTimeoutMillis()
                  + " ms: "
                  + cursor.lastError);
        }
        state.changed.awaitNanos(left);
      }
    } catch (InterruptedException e) {
      throw interrupted("waiting for the position of " + partition);
    } finally {
      state.lock.unlock();
    }
  }

  @Override
  public Map<TopicPartition, Long> endOffsets() {
    checkOpen();
    Map<TopicPartition, OffsetSpec> wanted = new LinkedHashMap<>();
    assignment().forEach(tp -> wanted.put(tp, OffsetSpec.latest()));
    try {
      Map<TopicPartition, OffsetAndTime> found =
          offsets.lookUp(wanted, context.config().requestTimeoutMillis()).get();
      Map<TopicPartition, Long> ends = new HashMap<>();
      found.forEach((tp, o) -> ends.put(tp, o.offset()));
      return ends;
    } catch (InterruptedException e) {
      throw interrupted("waiting for the ends of " + wanted.keySet());
    } catch (ExecutionException e) {
      if (e.getCause() instanceof MillraceException failure) {
        throw failure;
      }
      throw new IllegalStateException(e.getCause());
    }
  }

  // ------------------------------------------------------------------------------ reading

  @Override
  public List<ConsumerRecord<byte[], byte[]>> poll(long timeoutMillis) {
    Checks.atLeast("timeoutMillis", timeoutMillis, 0);
    locked(
        () ->
            state
                .cursors
                .values()
                .forEach(
                    c -> {
                      c.processed = c.position;
                      c.unacknowledged = 0;
                    }));
    fetches.pump();
    long deadline = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    while (true) {
      List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
      handover.collect(config.maxPollRecords(), (cursor, record) -> records.add(record));
      if (!records.isEmpty()) {
        fetches.pump();
        return records;
      }
      if (!await(deadline)) {
        return List.of();
      }
    }
  }

  /** False when the poll is over; throws what needs a decision. */
  private boolean await(long deadlineNanos) {
    state.lock.lock();
    try {
      while (true) {
        checkOpen();
        boolean something = false;
        for (Cursor cursor : state.cursors.values()) {
          if (cursor.failure != null) {
            throw cursor.failure;
          }
          something |= cursor.isReady(Ticks.now());
        }
        if (something) {
          return true;
        }
        if (woken.getAndSet(false)) {
          return false;
        }
        long left = deadlineNanos - Ticks.now();
        if (left <= 0) {
          return false;
        }
        state.changed.awaitNanos(left);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    } finally {
      state.lock.unlock();
    }
  }

  // ------------------------------------------------------------------------------ the rest

  @Override
  public void wakeup() {
    woken.set(true);
    state.lock.lock();
    try {
      state.changed.signalAll();
    } finally {
      state.lock.unlock();
    }
  }

  @Override
  public long recordsLost() {
    state.lock.lock();
    try {
      return state.recordsLost;
    } finally {
      state.lock.unlock();
    }
  }

  @Override
  public String health() {
    StringBuilder text = new StringBuilder();
    state.lock.lock();
    try {
      if (state.cursors.isEmpty()) {
        return "nothing is assigned";
      }
      long now = Ticks.now();
      for (Cursor cursor : state.cursors.values()) {
        if (text.length() > 0) {
          text.append('\n');
        }
        text.append(HealthText.of(cursor, now));
      }
    } finally {
      state.lock.unlock();
    }
    return text.toString();
  }

  private void locked(Runnable action) {
    state.lock.lock();
    try {
      checkOpen();
      action.run();
    } finally {
      state.lock.unlock();
    }
  }

  private void checkOpen() {
    if (state.isClosed()) {
      throw new ClientClosedException("the reader is closed", Outcome.NOT_DONE);
    }
  }

  private static MillraceException interrupted(String what) {
    Thread.currentThread().interrupt();
    return new MillraceException(ErrorCode.INTERRUPTED, "interrupted while " + what);
  }

  @Override
  public void close() {
    fetches.close();
    onClose.accept(this);
  }
}
