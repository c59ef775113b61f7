/**
 * Transactions (KIP-98, KIP-447 and KIP-890): records in any partitions, and the offsets of the
 * records that caused them, take effect together or not at all.
 *
 * <p>A transaction is a two-phase commit in which every participant is a Raft group. A partition
 * never has to vote, because its ack has already promised that the record is stored. So only the
 * decision remains, and that is one entry in the metadata log:
 *
 * <pre>
 * producer            partition leader             coordinator (the metadata leader)
 * batch        -&gt;     defers it, and enlists  -&gt;    logs OPEN: number 812, orders-0
 *                     logs BEGIN 812         &lt;-
 *              &lt;-     logs the batch; readers stop before it
 * commit       ------------------------------&gt;     logs COMMITTING   &lt;- the commit point
 *                     logs the marker of 812 &lt;-
 *                     readers continue       -&gt;
 *              &lt;------------------------------     later, logs COMMITTED
 * </pre>
 *
 * <p>Three rules make that atomic, whatever is lost, delayed or repeated:
 *
 * <ol>
 *   <li><b>The coordinator logs before it acts.</b> It knows every partition that has a record of
 *       the transaction, and its successor finds the decision and sends the markers again.
 *   <li><b>Messages to partitions carry the transaction's number.</b> A late one cannot affect
 *       another transaction.
 *   <li><b>Requests from producers carry an epoch,</b> which changes with every transaction. Older
 *       Kafka clients keep theirs, and {@link io.millrace.transaction.ConnectionOrder} stands in.
 * </ol>
 *
 * <p>Read {@link io.millrace.transaction.TransactionCoordinator} and {@code TransactionTable}
 * first. They do no I/O, and {@code TransactionSimulationTest} runs them under random faults.
 * {@code Participant} and {@link io.millrace.transaction.TransactionService} connect them to a
 * broker. {@code docs/inside/transactions.md} has the longer story.
 */
package io.millrace.transaction;
