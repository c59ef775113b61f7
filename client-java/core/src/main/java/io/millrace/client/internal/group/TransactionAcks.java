package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.TransactionRef;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The records of one consumer that one transaction acknowledges. They stay pending in the session
 * until the transaction has committed, so that no ordinary commit includes them before that.
 *
 * <p>Just before the transaction commits, {@link #stage} sends each partition's leader the progress
 * that the partition will have with these records. The leader checks the claim at once, and applies
 * the progress only if the transaction commits. Until then, it answers no claim. Whoever consumes
 * the partition next therefore starts from the outcome, even if the producer never learns it.
 *
 * <p>Used by the thread that runs the transaction, without the session lock.
 */
public final class TransactionAcks {

  /** A consumer whose records a transaction can acknowledge. */
  public interface Source {
    TransactionAcks newTransactionAcks();
  }

  private final GroupSession session;
  private final Map<AssignedPartition, List<PendingRecord>> records = new LinkedHashMap<>();

  private final Set<TopicPartition> unstaged = new HashSet<>();

  /** A record that was not pending when it was added, or null. */
  private @Nullable ConsumerRecord<?, ?> notPending;

  public TransactionAcks(GroupSession session) {
    this.session = session;
  }

  /** Adds records. One that is not pending makes {@link #stage} fail. */
  public void add(Collection<? extends ConsumerRecord<?, ?>> added) {
    List<ConsumerRecord<?, ?>> copy = new ArrayList<>(added);
    session.lock.run(() -> copy.forEach(this::addOne));
  }

  private void addOne(ConsumerRecord<?, ?> record) {
    String topic = Checks.notNull("record", record).topic();
    if (session.config.patterns().isEmpty() && !session.config.topics().contains(topic)) {
      throw new IllegalArgumentException(
          "the record is from topic '%s', but the consumer subscribes to %s"
              .formatted(topic, session.config.topics()));
    }
    PendingRecord pending = session.findPending(record);
    if (pending == null) {
      notPending = record;
    } else if (pending.transaction == null) {
      addPending(pending);
    } else if (pending.transaction != this) {
      throw new IllegalStateException(pending + " is already part of another transaction");
    }
  }

  /** Adds a record that is in no other transaction. Requires the session lock. */
  public void addPending(PendingRecord pending) {
    pending.transaction = this;
    records.computeIfAbsent(pending.partition(), p -> new ArrayList<>()).add(pending);
  }

  public boolean isEmpty() {
    return records.isEmpty() && notPending == null;
  }

  /**
   * Stages the progress of all partitions, and waits for their leaders.
   *
   * @throws MillraceException with the code CLAIM_FENCED if a record is no longer pending
   */
  public void stage(TransactionRef transaction, Deadline deadline) {
    session.lock.get(() -> rounds(transaction, deadline)).forEach(round -> send(round, deadline));
  }

  private void send(Map<TopicPartition, CommitPartition> entries, Deadline deadline) {
    var results =
        session
            .context
            .requests()
            .toLeaders(
                session.commits.newFormat(), entries.keySet(), deadline, (p, id) -> entries.get(p));
    try {
      results.values().forEach(Futures::await);
    } catch (MillraceException e) {
      results.forEach(
          (partition, result) -> {
            if (!result.isDone() || result.isCompletedExceptionally()) {
              unstaged.add(partition);
            }
          });
      throw GroupErrors.requiresNewClaim(e)
          ? new MillraceException(ErrorCode.CLAIM_FENCED, "the consumer has lost a partition", e)
          : e;
    } finally {
      // A seek or a repeated claim may have overtaken the requests. The consumer would then deliver
      // the records again, although the transaction acknowledges them.
      session.lock.run(this::checkPending);
    }
  }

  /**
   * Returns the commits to stage, in rounds that are sent one after the other. A round has at most
   * one commit for each partition. A partition whose ranges exceed one commit is in several rounds.
   */
  private List<Map<TopicPartition, CommitPartition>> rounds(
      TransactionRef transaction, Deadline deadline) {
    // The commit of a seek replaces all progress, so it must not arrive after the staged one.
    if (!session.await(
        () -> records.keySet().stream().noneMatch(p -> p.rewind && p.isClaimed()),
        deadline.remainingMillis())) {
      boolean interrupted = Thread.currentThread().isInterrupted();
      throw new MillraceException(
          interrupted ? ErrorCode.INTERRUPTED : ErrorCode.REQUEST_TIMEOUT,
          "the consumer's last seek is not committed yet");
    }
    checkPending();
    List<Map<TopicPartition, CommitPartition>> rounds = new ArrayList<>();
    records.forEach(
        (partition, pending) -> {
          // Stage the whole progress. The records' own ranges would leave gaps for the leader to
          // keep.
          List<Long> offsets = pending.stream().map(each -> each.record().offset()).toList();
          var parts = partition.progress().currentWith(offsets).commitsAfter(partition.stored);
          for (int i = 0; i < parts.size(); i++) {
            if (i == rounds.size()) {
              rounds.add(new HashMap<>());
            }
            var commit = partition.commitOf(parts.get(i)).setTransaction(transaction);
            rounds.get(i).put(partition.name, commit.build());
          }
        });
    return rounds;
  }

  private void checkPending() {
    ConsumerRecord<?, ?> stale =
        all().stream()
            .filter(record -> record.isSettled() || record.isStale())
            .<ConsumerRecord<?, ?>>map(PendingRecord::record)
            .findFirst()
            .orElse(notPending);
    if (stale != null) {
      throw new MillraceException(
          ErrorCode.CLAIM_FENCED,
          ("offset %s of %s is not pending in this consumer: it has lost the partition or sought in"
                  + " it, has acknowledged the record, or never delivered it")
              .formatted(stale.offset(), stale.topicPartition()));
    }
  }

  /** After a failed staging, returns the partitions whose leaders did not confirm the acks. */
  public Set<TopicPartition> unstaged() {
    return unstaged;
  }

  /** Acknowledges the records in the session, after the transaction has committed. */
  public void committed() {
    session.lock.run(() -> records.forEach(this::acknowledge));
  }

  private void acknowledge(AssignedPartition partition, List<PendingRecord> committed) {
    session.counters().handled += committed.size();
    if (partition.isClaimed()) {
      // These acks are stored already, so losing the partition must not report them as lost.
      long acknowledgedVersion = partition.acknowledgedVersion;
      session.acknowledge(committed);
      partition.acknowledgedVersion = acknowledgedVersion;
    }
  }

  /** Leaves the records pending, so that another transaction can acknowledge them. */
  public void aborted() {
    session.lock.run(() -> all().forEach(record -> record.transaction = null));
  }

  /** Drops the partitions and claims them again, so that their leaders decide what is processed. */
  public void reclaim(MillraceException reason) {
    session.lock.run(
        () -> records.keySet().forEach(partition -> session.reclaimIfClaimed(partition, reason)));
  }

  private List<PendingRecord> all() {
    return records.values().stream().flatMap(List::stream).toList();
  }
}
