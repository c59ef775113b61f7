package io.millrace.client.internal.dispatch;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.Dispatcher;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.group.SessionLock;
import io.millrace.client.internal.group.TransactionAcks;
import io.millrace.client.internal.handle.Attempt;
import io.millrace.client.internal.handle.Handler;
import io.millrace.client.internal.handle.RecordDecoder;
import io.millrace.client.internal.handle.Stall;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Implements the {@link GroupMember} operations that do not depend on the delivery style. */
public abstract class AbstractGroupMember<K, V> implements GroupMember, Dispatcher, StagedClose {

  private static final Logger LOG = LoggerFactory.getLogger(AbstractGroupMember.class);

  final ConsumerConfig config;
  final GroupSession session;
  final SessionLock lock;
  final TaskScheduler scheduler;
  final RecordDecoder<K, V> decoder;

  private final ClientContext context;
  private final FailurePublisher publisher;
  private final FinalActions finalActions;
  private final StallMonitor monitor;
  private final RateLimitedLog batchLog;

  AbstractGroupMember(
      ClientContext context,
      ConsumerConfig config,
      RecordDecoder<K, V> decoder,
      FailurePublisher publisher,
      int batchSize) {
    this.context = context;
    this.config = Checks.notNull("config", config);
    this.decoder = decoder;
    this.publisher = publisher;
    this.session = new GroupSession(context, config, batchSize);
    this.lock = session.lock();
    this.finalActions = new FinalActions(session, publisher);
    this.scheduler = new TaskScheduler(session, finalActions, this::onTaskReady);
    this.monitor = new StallMonitor(session, scheduler, this::isPaused);
    this.batchLog = new RateLimitedLog(LOG, config.group(), Runnable::run);
  }

  /** Joins the group. {@code onStopped} runs once the member has been closed or has failed. */
  public void start(Runnable onStopped) {
    session.whenStopped().thenRun(onStopped);
    session.whenStopped().thenRunAsync(context.guard(this::releaseResources), context.callbacks());
    session.start(this);
    lock.run(monitor::check);
  }

  /** Frees the resources of a stopped member. Idempotent, and called without the lock. */
  void releaseResources() {
    publisher.close();
  }

  /** Called under the lock when the scheduler may have a task. */
  abstract void onTaskReady();

  /** Called under the lock. */
  boolean isPaused() {
    return false;
  }

  /** An attempt at the tasks that the scheduler has started together. */
  abstract class GroupAttempt extends Attempt<Task, ConsumerRecord<K, V>> {
    final long startedNanos = Ticks.now();

    /** Null until the batch is split. */
    private @Nullable List<AssignedPartition> partitions;

    GroupAttempt(List<Task> batch, Handler<ConsumerRecord<K, V>> handler) {
      super(batch, handler, config.failurePolicy().classifier(), batchLog);
    }

    /** Run late, the record of a lost partition could overwrite what the next owner has done. */
    @Override
    protected final List<Task> runnable(List<Task> part) {
      if (records.size() == 1 && config.executor().isEmpty()) {
        return part; // The scheduler has only just chosen it.
      }
      return lock.get(
          () -> {
            List<Task> held = part.stream().filter(task -> task.isIn(records)).toList();
            return held.stream().anyMatch(task -> task.pending.isStale()) ? List.of() : held;
          });
    }

    @Override
    protected final boolean maySplit() {
      if (partitions == null) {
        partitions = records.stream().map(Task::partition).distinct().toList();
      }
      return lock.get(
          () ->
              !scheduler.slowdown.isActive()
                  && !isPaused()
                  && requireNonNull(partitions).stream().allMatch(AssignedPartition::isActive));
    }

    @Override
    protected final @Nullable ConsumerRecord<K, V> decode(Task task) throws IOException {
      boolean acknowledged =
          config.ackMode() == AckMode.MANUAL && lock.get(task.pending::isSettled);
      return acknowledged ? null : task.pending.decode(decoder);
    }

    /** Called under the lock, after {@link #finish}. */
    final void end() {
      scheduler.end(records, Ticks.now() - startedNanos);
    }
  }

  @Override
  public final String group() {
    return config.group();
  }

  @Override
  public final boolean ack(ConsumerRecord<?, ?> record) {
    Checks.notNull("record", record);
    requireManualAcks();
    return lock.get(
        () -> {
          PendingRecord pending = session.findPending(record);
          if (pending != null) {
            acknowledge(pending);
          }
          return pending != null;
        });
  }

  /** Starts collecting the records that one transaction acknowledges. */
  public final TransactionAcks newTransactionAcks() {
    requireManualAcks();
    return new TransactionAcks(session);
  }

  private void requireManualAcks() {
    if (config.ackMode() != AckMode.MANUAL) {
      throw new IllegalStateException("ack requires AckMode.MANUAL, not " + config.ackMode());
    }
  }

  /** Called under the lock. */
  void acknowledge(PendingRecord record) {
    session.acknowledge(record);
  }

  @Override
  public final Set<TopicPartition> assignment() {
    return lock.get(session::assignment);
  }

  @Override
  public final void pause(Collection<TopicPartition> partitions) {
    lock.run(() -> session.setPaused(partitions, true));
  }

  @Override
  public final void resume(Collection<TopicPartition> partitions) {
    lock.run(() -> session.setPaused(partitions, false));
  }

  @Override
  public final void seek(TopicPartition partition, long offset) {
    Checks.notNull("partition", partition);
    Checks.atLeast("offset", offset, 0);
    lock.run(() -> session.seek(Map.of(partition, offset)));
  }

  @Override
  public final Map<TopicPartition, Long> seek(
      Collection<TopicPartition> partitions, OffsetSpec target) {
    Checks.notNull("target", target);
    lock.run(() -> session.checkAssigned(partitions));
    Map<TopicPartition, OffsetSpec> specs = new HashMap<>();
    partitions.forEach(partition -> specs.put(partition, target));
    Map<TopicPartition, Long> offsets = new HashMap<>();
    try {
      context
          .offsets()
          .lookUp(specs, context.config().requestTimeoutMillis())
          .get()
          .forEach((partition, found) -> offsets.put(partition, found.offset()));
    } catch (ExecutionException e) {
      throw e.getCause() instanceof MillraceException error ? error : new IllegalStateException(e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new MillraceException(ErrorCode.INTERRUPTED, "interrupted before the seek");
    }
    lock.run(() -> session.seek(offsets));
    return Map.copyOf(offsets);
  }

  @Override
  public final String health() {
    return String.join("\n", lock.get(this::healthLines));
  }

  @Override
  public final Optional<String> problem() {
    return lock.get(
        () ->
            session.problem().or(() -> finalActions.stall().or(monitor::stall).map(Stall::reason)));
  }

  List<String> healthLines() {
    List<String> lines = session.health();
    stalls().forEach(stall -> lines.add(stall.reason()));
    return lines;
  }

  @Override
  public void addNotes(MemberNotes notes) {
    stalls().forEach(stall -> notes.add(stall.sinceNanos(), stall.reason()));
  }

  /** Returns the conditions that currently delay records. Called under the lock. */
  Stream<Stall> stalls() {
    return Stream.concat(finalActions.stall().stream(), monitor.stall().stream());
  }

  @Override
  public final ConsumerStats stats() {
    return lock.get(
        () ->
            session
                .counters()
                .snapshot(
                    session.fetcher().recordsLost(),
                    session.unacknowledged(),
                    session.fetcher().maxUnacknowledged(),
                    scheduler.slowdown.count()));
  }
}
