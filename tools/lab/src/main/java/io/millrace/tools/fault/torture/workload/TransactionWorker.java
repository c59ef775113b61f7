package io.millrace.tools.fault.torture.workload;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.torture.checker.TransactionChecker;
import io.millrace.tools.fault.torture.checker.TransactionChecker.Item;
import io.millrace.tools.fault.torture.checker.TransactionChecker.Transaction;
import io.millrace.tools.fault.torture.report.History;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;

/**
 * Runs one transaction after another under one transactional id, and tells the checker about them.
 * A <i>writer</i> sends new values to both topics, and reads both topics between its transactions.
 * A <i>copier</i> sends one record to the output topic for each record of the input topic.
 */
final class TransactionWorker {

  /** Something that happens while a transaction is open and its writes have been answered. */
  interface Interlude {
    void run() throws InterruptedException;
  }

  /** How a transaction ended, as far as a copier's next step depends on it. */
  private enum Ending {
    COMMITTED,
    ABORTED_ON_PURPOSE,
    FAILED
  }

  private static final String ON_PURPOSE = "aborted on purpose";
  private static final int ABORT_ONE_IN = 5;
  private static final int LATE_END_ONE_IN = 5;
  private static final int FENCE_ONE_IN = 100;

  /** Rare, because each abandoned transaction holds up all readers until its timeout. */
  private static final int ABANDON_ONE_IN = 1000;

  private final History history;
  private final Random random;
  private final TransactionChecker checker;
  private final TransactionClient client;
  private final String name;
  private final LateEnd lateEndOrNull;

  /** A copier's input that no transaction has committed yet. */
  private List<Item> input = List.of();

  /**
   * Creates a worker.
   *
   * @param name the name of its operations in the history; the copiers of a group share one
   */
  TransactionWorker(
      TortureWorkload.Context context,
      TransactionChecker checker,
      TransactionClient client,
      String name,
      LateEnd lateEndOrNull) {
    this.history = context.history();
    this.random = context.random();
    this.checker = checker;
    this.client = client;
    this.name = name;
    this.lateEndOrNull = lateEndOrNull;
  }

  synchronized void read() {
    client.poll().forEach(item -> checker.read(name, item));
  }

  /** Runs a transaction with new values, and returns whether it is known to be committed. */
  synchronized boolean write() {
    return run(List.of(), this::conclude) == Ending.COMMITTED;
  }

  /** Copies one poll. It retries the same input after its own abort, and else starts afresh. */
  synchronized void copy() {
    if (input.isEmpty()) {
      input = client.poll();
    }
    if (input.isEmpty()) {
      return;
    }
    Ending ending = run(input, this::conclude);
    if (ending != Ending.ABORTED_ON_PURPOSE) {
      input = List.of();
    }
    if (ending == Ending.FAILED) {
      client.rejoin();
    }
  }

  /** Keeps a transaction open and silent for as long as the action takes, and then aborts it. */
  synchronized void abandonDuring(Interlude action) {
    run(
        List.of(),
        (transaction, acks) -> {
          succeeded(acks);
          action.run();
          throw new MillraceException(ErrorCode.TRANSACTION_ABORTED, ON_PURPOSE);
        });
  }

  /** Chooses what happens after the sends. Most transactions end with their sends in flight. */
  private void conclude(Transaction transaction, CompletableFuture<Void> acks)
      throws InterruptedException {
    boolean commit = random.nextInt(ABORT_ONE_IN) > 0;
    boolean fenced = false;
    if (lateEndOrNull != null && random.nextInt(LATE_END_ONE_IN) == 0 && succeeded(acks)) {
      lateEndOrNull.deliverAndHold(commit);
    } else if (random.nextInt(FENCE_ONE_IN) == 0 && succeeded(acks)) {
      fenced = write();
    } else if (random.nextInt(ABANDON_ONE_IN) == 0 && succeeded(acks)) {
      Thread.sleep(TransactionClient.TRANSACTION_TIMEOUT.multipliedBy(2).toMillis());
    } else if (!commit && random.nextBoolean()) {
      succeeded(acks); // An immediate abort often discards the records before they are sent.
    }
    if (!commit) {
      throw new MillraceException(ErrorCode.TRANSACTION_ABORTED, ON_PURPOSE);
    }
    // A replaced producer tries to commit too, but the checker must not allow that.
    if (!fenced) {
      checker.committing(transaction);
    }
  }

  /** Waits for all sends. A failure is left to the client, which must then refuse to commit. */
  private static boolean succeeded(CompletableFuture<Void> acks) {
    return acks.handle((result, error) -> error == null).join();
  }

  private interface Conclusion {
    void run(Transaction transaction, CompletableFuture<Void> acks) throws InterruptedException;
  }

  private Ending run(List<Item> originals, Conclusion conclusion) {
    Transaction transaction = checker.begin(name);
    long invoked = System.nanoTime();
    MillraceException error = null;
    try {
      client.transact(
          !originals.isEmpty(),
          sender -> {
            try {
              conclusion.run(transaction, sendAll(transaction, originals, sender));
            } catch (InterruptedException e) {
              Thread.currentThread().interrupt();
              throw new MillraceException(ErrorCode.INTERRUPTED, "interrupted", e);
            }
          });
    } catch (MillraceException e) {
      error = e;
    }
    checker.ended(transaction, history.completed(name, transaction.toString(), invoked, error));
    if (error == null) {
      return Ending.COMMITTED;
    }
    return error.getMessage().contains(ON_PURPOSE) ? Ending.ABORTED_ON_PURPOSE : Ending.FAILED;
  }

  /** Sends a copy of each original or, if there is none, two to six new values. */
  private CompletableFuture<Void> sendAll(
      Transaction transaction, List<Item> originals, TransactionClient.Sender sender) {
    List<Item> sources =
        originals.isEmpty() ? Collections.nCopies(2 + random.nextInt(5), null) : originals;
    var acks = new ArrayList<CompletableFuture<Void>>();
    for (Item originalOrNull : sources) {
      boolean toInput = originalOrNull == null && acks.size() % 2 == 0;
      var partition =
          new TopicPartition(
              toInput ? TransactionWorkload.INPUT : TransactionWorkload.OUTPUT,
              random.nextInt(TransactionWorkload.PARTITIONS_PER_TOPIC));
      int value = checker.write(transaction, partition, originalOrNull);
      acks.add(
          sender
              .send(partition, value)
              .thenAccept(offset -> checker.acked(new Item(partition, offset, value))));
    }
    return CompletableFuture.allOf(acks.toArray(CompletableFuture[]::new));
  }

  /** Waits for a step that is still running, because Kafka's consumer is not thread-safe. */
  synchronized void close() {
    client.close();
  }
}
