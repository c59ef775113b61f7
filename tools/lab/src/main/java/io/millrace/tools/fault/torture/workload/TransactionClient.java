package io.millrace.tools.fault.torture.workload;

import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.tools.fault.torture.checker.TransactionChecker.Item;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * A transactional producer and a committed consumer of one client library. A copier's consumer is a
 * group member on the input topic. Any other reads both topics from the start. Not thread-safe.
 */
interface TransactionClient {

  Duration TRANSACTION_TIMEOUT = Duration.ofSeconds(5);
  Duration REQUEST_TIMEOUT = Duration.ofSeconds(2);
  Duration DELIVERY_TIMEOUT = Duration.ofSeconds(5);
  Duration POLL_TIMEOUT = Duration.ofMillis(20);
  Duration CLOSE_TIMEOUT = Duration.ofSeconds(1);

  /** Writes to an open transaction. */
  interface Sender {
    /** Sends a value, and returns the offset of its ack. */
    CompletableFuture<Long> send(TopicPartition partition, int value);
  }

  List<Item> poll();

  /**
   * Runs a transaction, and returns once it is committed. A call from within the body takes the
   * transactional id over with a new producer, while the outer call goes on with the old one.
   *
   * @param acknowledge whether the transaction includes the offsets of the last poll
   * @throws MillraceException from the body, which aborts the transaction, or with the outcome
   */
  void transact(boolean acknowledge, Consumer<Sender> body);

  /** Replaces a copier's consumer, so that it continues at the group's committed offsets. */
  void rejoin();

  void close();
}
