package io.millrace.transaction;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.transaction.message.Begin;
import io.millrace.transaction.message.StagedCommit;
import java.util.HashMap;
import java.util.Map;

/**
 * Charges the state of one {@link TransactionTable} to the users whose transactions have created
 * it. If the topic paid, a user could fill the share of every topic that it may read, and leave
 * nothing for anybody else. The topic pays only when there is no user to tell apart.
 *
 * <p>Thread-safe.
 */
final class TableMemory {

  private static final long OPEN_BYTES = 400;
  private static final long STAGED_BYTES = 400;

  private record Payer(Quota quota, String name) {}

  private final Quota transactions;
  private final Quota offsets;
  private final String topicAccount;

  @GuardedBy("this")
  private final Map<Payer, Long> charged = new HashMap<>();

  @GuardedBy("this")
  private boolean closed;

  TableMemory(Quota transactions, Quota offsets, String topic) {
    this.transactions = transactions;
    this.offsets = offsets;
    this.topicAccount = "topic " + topic; // A user may have the name of a topic.
  }

  /** Returns the approximate heap usage of an open transaction, without its offset ranges. */
  static long bytes(Begin begin) {
    return OPEN_BYTES + 2L * (begin.getId().length() + begin.getOwner().length());
  }

  /** Returns the most heap that a staged commit uses. One byte of a range can become a long. */
  static long bytes(GroupCommand staged) {
    return STAGED_BYTES + (long) Long.BYTES * staged.getSerializedSize();
  }

  /**
   * Reserves bytes for a proposal until the result is run, or throws {@link
   * LimitExceededException}.
   */
  Runnable reserve(String owner, long bytes) {
    Quota.Charge reserved = transactions.open(account(owner));
    reserved.resize(bytes);
    return () -> reserved.set(0);
  }

  /** Throws {@link LimitExceededException} unless the offset range of one more batch fits. */
  void checkRange(String owner) {
    transactions.open(account(owner)).check(2L * Long.BYTES);
  }

  /** Counts applied state, even above the limit. A negative number releases bytes. */
  void charge(String owner, long bytes) {
    add(new Payer(transactions, account(owner)), bytes);
  }

  /**
   * Counts a staged commit, and also the offset memory that storing it will take. The marker cannot
   * be rejected, so many staged commits must not all count on the same free offset memory.
   */
  void charge(StagedCommit staged) {
    charge(staged.getOwner(), bytes(staged.getCommand()));
    add(new Payer(offsets, staged.getGroupOwner()), staged.getGrowthBytes());
  }

  void release(StagedCommit staged) {
    charge(staged.getOwner(), -bytes(staged.getCommand()));
    add(new Payer(offsets, staged.getGroupOwner()), -staged.getGrowthBytes());
  }

  /** Releases everything when the replica stops, and ignores later charges. */
  synchronized void close() {
    Map.copyOf(charged).forEach((payer, bytes) -> add(payer, -bytes));
    closed = true;
  }

  private synchronized void add(Payer payer, long bytes) {
    if (!closed && bytes != 0) {
      payer.quota.charge(payer.name, bytes);
      charged.merge(payer, bytes, Long::sum);
      charged.remove(payer, 0L);
    }
  }

  private String account(String owner) {
    return owner.equals(Quota.ANONYMOUS) ? topicAccount : owner;
  }
}
