package io.millrace.client.internal.group.source;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.Handler;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.engine.Stall;
import io.millrace.client.internal.engine.Workers;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.function.BiFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link Subscription} with one thread that queues fetched records, and {@link Workers}
 * that call the handler. State is guarded by the session lock.
 */
public class HandlerSubscription<K, V> extends AbstractGroupMember<K, V> implements Subscription {

  private static final Logger LOG = LoggerFactory.getLogger(HandlerSubscription.class);

  /** While all workers are busy, intake is batched to avoid a wakeup and a fetch per record. */
  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

  private static final long FETCH_WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long SLOW_HANDLER_NANOS = TimeUnit.SECONDS.toNanos(1);

  final Workers<PendingRecord, ?> workers;

  private final Condition workerIdle = lock.newCondition();
  private boolean busy;

  /** Null unless the application has paused the subscription. */
  private @Nullable Stall pause;

  private final class GroupWorkers<R> extends Workers<PendingRecord, R> {
    private final boolean takesBatches;
    private final BiFunction<PendingRecord, ConsumerRecord<K, V>, R> input;

    GroupWorkers(
        ClientContext context,
        Settings settings,
        BiFunction<PendingRecord, ConsumerRecord<K, V>, R> input,
        Handler<R> handler) {
      super(context, HandlerSubscription.this.session, source.engine, settings, handler);
      this.takesBatches = handler.takesBatches();
      this.input = input;
    }

    @Override
    protected @Nullable R decode(PendingRecord record) throws IOException {
      boolean acknowledged = config.ackMode() == AckMode.MANUAL && lock.get(record::isAcknowledged);
      return acknowledged ? null : input.apply(record, record.decode(decoder));
    }

    @Override
    protected void setIdleWorkers(int count) {
      // A worker that is between two records is not idle, but one that waits for a full batch is.
      if (busy != (count == 0 || (!takesBatches && source.hasNewRecords()))) {
        busy = !busy;
        session.fetcher().setWorkersBusy(busy);
        workerIdle.signal();
      }
    }

    @Override
    protected void onClosed() {
      releaseResources();
    }
  }

  public HandlerSubscription(
      ClientContext context,
      ConsumerConfig config,
      RecordDecoder<K, V> decoder,
      FailurePublisher publisher,
      Handler<ConsumerRecord<K, V>> handler) {
    this(
        context,
        config,
        decoder,
        publisher,
        handler.takesBatches() ? 2 * config.batchSize() * config.workers() : 0,
        (pending, record) -> record,
        handler);
  }

  /**
   * @param input makes what the handler gets for a record, without the lock
   */
  <R> HandlerSubscription(
      ClientContext context,
      ConsumerConfig config,
      RecordDecoder<K, V> decoder,
      FailurePublisher publisher,
      int defaultPrefetch,
      BiFunction<PendingRecord, ConsumerRecord<K, V>, R> input,
      Handler<R> handler) {
    super(context, config, decoder, publisher, defaultPrefetch);
    var settings =
        new Workers.Settings(
            config.group(),
            config.workers(),
            config.executor(),
            handler.takesBatches() ? config.batchSize() : 1,
            config.handlerTimeout(),
            config.failurePolicy().classifier());
    this.workers = new GroupWorkers<>(context, settings, input, handler);
  }

  @Override
  public void start(Runnable onStopped) {
    super.start(onStopped);
    workers.start(newThreads().toArray(Thread[]::new));
  }

  /** Returns the threads that run beside the workers. */
  List<Thread> newThreads() {
    return List.of(workers.newThread("intake", this::runIntake));
  }

  private void runIntake() {
    while (!lock.get(session::isStopped)) {
      lock.run(this::lingerWhileBusy);
      try {
        session.fetcher().await(FETCH_WAIT_NANOS);
        session.takeRecords(Integer.MAX_VALUE);
      } catch (InterruptedException e) {
        LOG.debug("Group {}: the intake thread was interrupted", config.group());
      }
    }
  }

  private void lingerWhileBusy() {
    if (busy) {
      lock.await(workerIdle, Ticks.now() + LINGER_NANOS);
    }
  }

  @Override
  public void enqueue(List<PendingRecord> records) {
    long now = Ticks.now();
    records.forEach(record -> source.add(record, now));
    onRecordsReady();
  }

  @Override
  public List<PendingRecord> withdraw(AssignedPartition partition) {
    return source.withdraw(partition);
  }

  @Override
  void onRecordsReady() {
    workers.signal();
  }

  @Override
  public void commit(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    lock.run(session::checkMayCommit);
    session.commit(timeoutMillis);
  }

  @Override
  public void pause() {
    lock.run(() -> pause = new Stall(Ticks.now(), "paused by the application"));
    workers.pause();
  }

  @Override
  public void resume() {
    lock.run(() -> pause = null);
    workers.resume();
  }

  @Override
  Stream<Stall> stalls() {
    return Stream.concat(super.stalls(), Stream.ofNullable(pause));
  }

  @Override
  public void addNotes(MemberNotes notes) {
    super.addNotes(notes);
    slowCalls()
        .forEach(call -> notes.add(call.records.get(0), call.sinceNanos(), "handling " + call));
  }

  @Override
  List<String> healthLines() {
    List<String> lines = super.healthLines();
    for (var call : slowCalls()) {
      long millis = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - call.sinceNanos());
      lines.add("handling " + call + " for " + millis + " ms");
    }
    return lines;
  }

  private List<? extends Workers<PendingRecord, ?>.Call> slowCalls() {
    long now = Ticks.now();
    return workers.calls().stream()
        .filter(call -> now - call.sinceNanos() >= SLOW_HANDLER_NANOS)
        .toList();
  }

  @Override
  public void awaitTermination() throws InterruptedException {
    workers.awaitTermination();
  }

  @Override
  public boolean awaitTermination(Duration timeout) throws InterruptedException {
    return workers.awaitTermination(timeout);
  }

  @Override
  public StagedClose closer() {
    return workers;
  }

  @Override
  public void close(Duration timeout) {
    workers.close(timeout);
  }
}
