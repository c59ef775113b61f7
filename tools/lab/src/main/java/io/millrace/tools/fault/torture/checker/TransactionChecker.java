package io.millrace.tools.fault.torture.checker;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.report.History;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Checks a history of transactions and committed reads, in the manner of Jepsen's Kafka workload.
 * Every write has a unique value, so a record that is read identifies its transaction.
 *
 * <p>A wrong read is reported as it arrives. A missing record can only be judged at the end, by
 * {@link #verify}. Transactions may interleave in any way, because Kafka allows write cycles (G0).
 * Thread-safe.
 */
public final class TransactionChecker {

  /** The reader that starts after the faults. What it finds counts as the content of the log. */
  public static final String FINAL_READER = "the final reader";

  private static final long NONE = -1;

  /** A record, as an ack or a read describes it. */
  public record Item(TopicPartition partition, long offset, int value) {
    @Override
    public String toString() {
      return "value " + value + " at offset " + offset + " of " + partition;
    }
  }

  /** What the client knows. A transaction with an unknown outcome stays {@code COMMITTING}. */
  private enum State {
    OPEN,
    COMMITTING,
    COMMITTED,
    ABORTED
  }

  /** One attempt. A retry is a new transaction with new values. */
  public static final class Transaction {
    private final String client;
    private final List<Write> writes = new ArrayList<>();
    private State state = State.OPEN;

    private Transaction(String client) {
      this.client = client;
    }

    @Override
    public String toString() {
      return client + " " + writes.stream().map(write -> write.value).toList();
    }
  }

  /** A long run has about a million of these, so they hold no collections. */
  private static final class Write {
    final Transaction transaction;
    final int value;
    final TopicPartition partition;
    final Write originalOrNull;
    long ackedOffset = NONE;
    long readOffset = NONE;

    /** One bit for each reader that has returned the record. */
    int readBy;

    Write(Transaction transaction, int value, TopicPartition partition, Write originalOrNull) {
      this.transaction = transaction;
      this.value = value;
      this.partition = partition;
      this.originalOrNull = originalOrNull;
    }

    boolean isInLog() {
      return (readBy & 1) != 0;
    }
  }

  private record Position(String reader, TopicPartition partition) {}

  private final Checker checker;
  private final String inputTopic;
  private final List<String> readers = new ArrayList<>(List.of(FINAL_READER));
  private final List<String> copiers = new ArrayList<>();
  private final List<Transaction> transactions = new ArrayList<>();
  private final List<Write> writes = new ArrayList<>();
  private final Map<Position, Long> lastOffsets = new HashMap<>();

  public TransactionChecker(Checker checker, String inputTopic) {
    this.checker = checker;
    this.inputTopic = inputTopic;
  }

  /** Registers a reader that must return every committed record once, in order. */
  public synchronized void addReader(String reader) {
    readers.add(reader);
  }

  /** Registers a client that must copy every committed record of the input topic once. */
  public synchronized void addCopier(String client) {
    copiers.add(client);
  }

  public synchronized Transaction begin(String client) {
    var transaction = new Transaction(client);
    transactions.add(transaction);
    return transaction;
  }

  /** Registers a record before it is sent, as a copy or an original, and returns its value. */
  public synchronized int write(
      Transaction transaction, TopicPartition partition, Item originalOrNull) {
    Write original = originalOrNull == null ? null : checkRead(transaction.client, originalOrNull);
    var write = new Write(transaction, writes.size(), partition, original);
    writes.add(write);
    transaction.writes.add(write);
    return write.value;
  }

  public synchronized void acked(Item item) {
    Write write = writes.get(item.value);
    write.ackedOffset = item.offset;
    checkPlace(write, item);
  }

  /** Notes that the client is about to commit. No reader may see the records before that. */
  public synchronized void committing(Transaction transaction) {
    transaction.state = State.COMMITTING;
  }

  /** Records the outcome that the client has reported. */
  public synchronized void ended(Transaction transaction, History.Status status) {
    boolean mayCommit = transaction.state == State.COMMITTING;
    if (status == History.Status.OK) {
      checker.check(mayCommit, Violation.UNFENCED, "%s committed after a takeover", transaction);
      transaction.state = State.COMMITTED;
    } else if (status == History.Status.FAIL || !mayCommit) {
      transaction.state = State.ABORTED;
      boolean unread = transaction.writes.stream().allMatch(write -> write.readOffset == NONE);
      checker.check(unread, Violation.ABORTED, "%s was read, and then aborted", transaction);
    }
  }

  public synchronized void read(String reader, Item item) {
    Long last = lastOffsets.put(new Position(reader, item.partition), item.offset);
    if (last != null && last >= item.offset) {
      checker.report(Violation.REREAD, reader + " got " + item + " after offset " + last);
    }
    Write write = checkRead(reader, item);
    if (write != null) {
      write.readBy |= 1 << readers.indexOf(reader);
    }
  }

  /** Returns the write that the record comes from, or null if there is none. */
  private Write checkRead(String reader, Item item) {
    if (item.value < 0 || item.value >= writes.size()) {
      checker.report(Violation.PHANTOM, reader + " got " + item);
      return null;
    }
    Write write = writes.get(item.value);
    State state = write.transaction.state;
    if (state == State.OPEN || state == State.ABORTED) {
      String details = "%s got %s, but %s is %s".formatted(reader, item, write.transaction, state);
      checker.report(Violation.ABORTED, details);
    }
    if (write.readOffset == NONE) {
      write.readOffset = item.offset;
    } else if (write.readOffset != item.offset) {
      checker.report(Violation.DUPLICATED, item + " is also at offset " + write.readOffset);
    }
    checkPlace(write, item);
    return write;
  }

  private void checkPlace(Write write, Item item) {
    checker.observed(item.partition, item.offset, String.valueOf(item.value).getBytes(UTF_8));
    boolean moved =
        write.ackedOffset != NONE
            && write.readOffset != NONE
            && write.ackedOffset != write.readOffset;
    checker.check(
        !moved && write.partition.equals(item.partition),
        Violation.MISPLACED,
        "value %d was acknowledged at offset %d of %s, but read at offset %d of %s",
        write.value,
        write.ackedOffset,
        write.partition,
        write.readOffset,
        item.partition);
  }

  /** Checks a last stable offset after every transaction has had the time to end. */
  public void settled(TopicPartition partition, long lastStableOffset, long highWatermark) {
    checker.check(
        lastStableOffset >= highWatermark,
        Violation.STUCK,
        "the last stable offset of %s stays at %d, below the high watermark %d",
        partition,
        lastStableOffset,
        highWatermark);
  }

  /**
   * Compares the history with what the final reader has found. It changes nothing, so a caller can
   * try it with a scratch checker while the readers and copiers are still catching up.
   */
  public synchronized void verify(Checker result) {
    for (Transaction transaction : transactions) {
      long found = transaction.writes.stream().filter(Write::isInLog).count();
      boolean wasRead = transaction.writes.stream().anyMatch(write -> write.readOffset != NONE);
      if (found == 0 && (transaction.state == State.COMMITTED || wasRead)) {
        result.report(Violation.LOST, transaction + " was committed or read, but is missing");
      } else if (found > 0 && found < transaction.writes.size()) {
        result.report(Violation.TORN, "the log has only " + found + " records of " + transaction);
      }
    }
    List<Write> log = writes.stream().filter(Write::isInLog).toList();
    for (Write write : log) {
      int missing = Integer.numberOfTrailingZeros(~write.readBy);
      if (missing < readers.size()) {
        result.report(Violation.GAP, readers.get(missing) + " did not get " + itemOf(write));
      }
    }
    copiers.forEach(copier -> verifyCopies(copier, log, result));
  }

  private void verifyCopies(String copier, List<Write> log, Checker result) {
    int[] copies = new int[writes.size()];
    for (Write write : log) {
      if (write.originalOrNull != null && write.transaction.client.equals(copier)) {
        copies[write.originalOrNull.value]++;
      }
    }
    for (Write write : log) {
      int count = copies[write.value];
      if (write.partition.topic().equals(inputTopic) && count != 1) {
        String details = "%s made %d copies of %s".formatted(copier, count, itemOf(write));
        result.report(count == 0 ? Violation.LOST : Violation.DUPLICATED, details);
      }
    }
  }

  private static Item itemOf(Write write) {
    return new Item(write.partition, write.readOffset, write.value);
  }

  /**
   * Requires that each client has committed the minimum, and a quarter of its transactions. A
   * broker that aborts everything would pass all the other checks.
   */
  public synchronized void verifyProgress(Collection<String> clients, long minimum) {
    for (String client : clients) {
      var own = transactions.stream().filter(each -> each.client.equals(client)).toList();
      long committed = own.stream().filter(each -> each.state == State.COMMITTED).count();
      checker.check(
          committed >= Math.max(minimum, own.size() / 4),
          Violation.UNAVAILABLE,
          "%s committed only %d of %d transactions",
          client,
          committed,
          own.size());
    }
  }
}
