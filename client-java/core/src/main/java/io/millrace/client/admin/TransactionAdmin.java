package io.millrace.client.admin;

import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Finds and aborts transactions. An open transaction holds back the readers of its partitions.
 *
 * <pre>{@code
 * for (var transaction : client.admin().transactions().list().join()) {
 *   System.out.println(transaction.id() + " has been open for " + transaction.age());
 * }
 * }</pre>
 *
 * <p>Threading, timeouts and errors are as in {@link Admin}. The lists are sorted by id, and
 * contain only the ids that the caller may describe.
 */
public interface TransactionAdmin {

  /** Lists the transactional ids whose transaction is open, committing or aborting. */
  CompletableFuture<List<Description>> list();

  /** Lists all transactional ids, including idle ones. */
  CompletableFuture<List<Description>> listAll();

  /**
   * Aborts an id's open transaction, as its timeout would. The producer's commit fails, but the
   * producer stays usable. Fails with the code UNKNOWN_TRANSACTIONAL_ID, or with
   * INVALID_TRANSACTION_STATE if no transaction is open.
   */
  CompletableFuture<@Nullable Void> abort(String transactionalId);

  /** The state of an id's latest transaction. */
  enum State {
    /** The producer has not begun a transaction yet. */
    EMPTY,
    OPEN,
    /** The outcome is decided, but some partition may not know it yet. */
    COMMITTING,
    ABORTING,
    COMMITTED,
    ABORTED
  }

  /**
   * A transactional id.
   *
   * @param owner the user; empty in a cluster without logins
   * @param age the age of the unfinished transaction; zero if there is none
   * @param partitions the partitions that the unfinished transaction writes to or has consumed
   */
  record Description(
      String id,
      State state,
      String owner,
      long producerId,
      int epoch,
      Duration age,
      Duration timeout,
      List<TopicPartition> partitions) {}
}
