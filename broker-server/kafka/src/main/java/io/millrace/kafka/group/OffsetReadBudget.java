package io.millrace.kafka.group;

import io.millrace.broker.common.Account;
import io.millrace.broker.common.SharedBudget;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.apache.kafka.common.protocol.Errors;

/**
 * Limits the partitions whose committed offsets the coordinator is collecting at one time.
 *
 * <p>The request budget counts only what a client sends. An OffsetFetch for all topics has 20
 * bytes, but it collects a result from every partition, each with up to 4,096 characters of
 * metadata. One such request on each of a few hundred connections would fill the heap. Thread-safe.
 */
final class OffsetReadBudget {
  /** The most that one read is charged, so that a read of any size can run. */
  static final int MAX_CHARGE = 1024;

  private final SharedBudget partitionsInFlight = new SharedBudget(4 * MAX_CHARGE, MAX_CHARGE);

  /**
   * Starts an operation that reads offsets, and charges the account until the operation ends.
   *
   * @throws org.apache.kafka.common.errors.CoordinatorLoadInProgressException if the account has
   *     used up its share. Kafka's clients retry after this error.
   */
  <T> CompletableFuture<T> run(
      Account account, int partitions, Supplier<CompletableFuture<T>> operation) {
    int charge = Math.max(1, Math.min(partitions, MAX_CHARGE));
    if (!partitionsInFlight.tryAcquire(account, charge)) {
      throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
    }
    return CompletableFuture.completedFuture(operation)
        .thenCompose(Supplier::get)
        .whenComplete((result, failure) -> partitionsInFlight.release(account, charge));
  }
}
