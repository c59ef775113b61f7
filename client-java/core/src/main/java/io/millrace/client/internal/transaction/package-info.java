/**
 * The transactional producer. It sends records through the ordinary producer, and adds these steps:
 *
 * <pre>
 * INIT           to the coordinator, only at first and after an error: get an epoch
 * PRODUCE ...    to the leaders, which add their partitions to the transaction (KIP-890)
 * COMMIT ...     to the leaders of the consumed partitions, once all records are stored
 * END            to the coordinator, once all offsets are staged: commit, and get the next epoch
 * </pre>
 *
 * <p>The order matters when the response to END is lost. The client then does not know the outcome,
 * but it knows that the records and the offsets share it. Start with {@code
 * TransactionalProducerImpl}.
 */
package io.millrace.client.internal.transaction;
