package io.millrace.client.internal.group.source;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.consumer.GroupMember;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.engine.RecordDecoder;
import io.millrace.client.internal.engine.Stall;
import io.millrace.client.internal.engine.StallMonitor;
import io.millrace.client.internal.group.Dispatcher;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.group.TransactionAcks;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.common.TopicPartition;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/** Implements the {@link GroupMember} operations that do not depend on the delivery style. */
public abstract class AbstractGroupMember<K, V>
    implements GroupMember, Dispatcher, TransactionAcks.Source {

  final ConsumerConfig config;
  final GroupSession session;
  final SessionLock lock;
  final GroupSource source;
  final RecordDecoder<K, V> decoder;
  final FinalActions finalActions;

  final ClientContext context;

  private final FailurePublisher publisher;
  private final StallMonitor monitor;

  AbstractGroupMember(
      ClientContext context,
      ConsumerConfig config,
      RecordDecoder<K, V> decoder,
      FailurePublisher publisher,
      int defaultPrefetch) {
    this.context = context;
    this.config = Checks.notNull("config", config);
    this.decoder = decoder;
    this.publisher = publisher;
    this.session = new GroupSession(context, config, defaultPrefetch);
    this.lock = session.lock();
    this.finalActions = new FinalActions(session, publisher);
    this.source = new GroupSource(session, finalActions, this::onRecordsReady);
    this.monitor = new StallMonitor(source.engine, config.handlerTimeout(), session.newLog());
  }

  /** Joins the group. {@code onStopped} runs once the member has been closed or has failed. */
  public void start(Runnable onStopped) {
    session.whenStopped().thenRun(onStopped);
    session.whenStopped().thenRunAsync(context.guard(this::releaseResources), context.callbacks());
    session.start(this);
    lock.run(this::checkStalls);
  }

  /** Frees the resources of a stopped member. Idempotent, and called without the lock. */
  void releaseResources() {
    publisher.close();
  }

  /** Called under the lock when the source may have records. */
  abstract void onRecordsReady();

  /** Returns the steps in which the client closes this member. */
  public abstract StagedClose closer();

  private void checkStalls() {
    if (!session.isClosing()) {
      monitor.check();
      session.schedule(this::checkStalls, StallMonitor.CHECK_NANOS);
    }
  }

  @Override
  public final String group() {
    return config.group();
  }

  @Override
  public boolean ack(ConsumerRecord<?, ?> record) {
    Checks.notNull("record", record);
    requireManualAcks(config);
    return lock.get(
        () -> {
          PendingRecord pending = session.findPending(record);
          if (pending != null) {
            acknowledge(pending);
          }
          return pending != null;
        });
  }

  @Override
  public final TransactionAcks newTransactionAcks() {
    requireManualAcks(config);
    return new TransactionAcks(session);
  }

  static void requireManualAcks(ConsumerConfig config) {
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
    lock.run(() -> seekTo(Map.of(partition, offset)));
  }

  @Override
  public final Map<TopicPartition, Long> seek(
      Collection<TopicPartition> partitions, OffsetSpec target) {
    Checks.notNull("target", target);
    lock.run(() -> session.checkAssigned(partitions));
    var lookup = context.offsets().lookUp(partitions, target, context.newDeadline());
    Map<TopicPartition, Long> offsets = new HashMap<>();
    Futures.await(lookup, "interrupted before the seek")
        .forEach((partition, found) -> offsets.put(partition, found.offset()));
    lock.run(() -> seekTo(offsets));
    return Map.copyOf(offsets);
  }

  /** Called under the lock. */
  void seekTo(Map<TopicPartition, Long> offsets) {
    session.seek(offsets);
  }

  @Override
  public final String health() {
    return String.join("\n", lock.get(this::healthLines));
  }

  @Override
  public final Optional<String> problem() {
    return lock.get(() -> session.problem().or(() -> problems().findFirst().map(Stall::reason)));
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
    return problems();
  }

  /** Returns the stalls that need attention. Called under the lock. */
  Stream<Stall> problems() {
    return Stream.concat(finalActions.stall().stream(), monitor.stalls().stream());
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
                    session.fetcher().maxUnacknowledged()));
  }
}
