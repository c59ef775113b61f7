package io.millrace.client.producer;

import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.errors.TransactionUnknownException;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * Writes records and acknowledges consumed ones atomically, across partitions and topics. Readers,
 * consumer groups and queues see the records of a transaction only if it commits.
 *
 * <pre>{@code
 * try (TransactionalProducer<String, String> producer =
 *     client.transactionalProducer("bank-1", Serdes.string(), Serdes.string())) {
 *   producer.transact(
 *       tx -> {
 *         tx.send(ProducerRecord.of("debits", "anna", "30"));
 *         tx.send(ProducerRecord.of("credits", "bert", "30"));
 *       });
 * }
 * }</pre>
 *
 * <p><b>The transactional id</b> names one instance of an application, and should stay the same
 * when that instance restarts. The first call of {@link #transact} takes the id over. That aborts
 * the transaction which a crashed predecessor has left open, and fences a predecessor that is still
 * running.
 *
 * <p><b>Threads.</b> A producer is thread-safe, but runs one transaction at a time. Other callers
 * wait for their turn. To run transactions in parallel, use producers with different ids.
 *
 * @param <K> the key type
 * @param <V> the value type
 */
public interface TransactionalProducer<K, V> extends AutoCloseable {

  /**
   * Runs the body on the calling thread, and commits what it has sent and acknowledged. A normal
   * return means that the transaction is committed. An exception from the body aborts the
   * transaction and is rethrown unchanged. The body is never run twice.
   *
   * <p>A body that does nothing costs no request, unless the producer first has to take over its id
   * or to resolve the previous transaction.
   *
   * @throws TransactionAbortedException if the transaction has not taken effect and never will
   * @throws TransactionUnknownException if the transaction may have committed, or may still do so
   * @throws ProducerFencedException if a newer producer has taken over the id
   * @throws ClientClosedException if the producer was closed before the call
   * @throws IllegalStateException if called from a body, or from a callback of the same client
   */
  void transact(Consumer<Transaction<K, V>> body);

  /**
   * Closes the producer. If a body is running, tries to abort its transaction for up to the request
   * timeout. Closing twice is harmless.
   */
  @Override
  void close();

  /** Like {@link #close()}, but waits at most {@code timeout} for the coordinator. */
  void close(Duration timeout);
}
