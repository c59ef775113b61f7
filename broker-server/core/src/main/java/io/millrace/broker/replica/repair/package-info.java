/**
 * Detects corrupt logs and restores missing entries from other replicas. A first reader can skip
 * this package.
 *
 * <p>Raft assumes that storage never loses acknowledged entries. A replica whose disk may have done
 * so runs no Raft node until its log is complete again, so it cannot help to elect a leader that
 * lacks those entries.
 *
 * <p>Start with {@link io.millrace.broker.replica.repair.RepairJob}. It uses {@code RangeRepair}
 * for corruption inside a log and {@code Resync} for everything else; {@code ResyncPlanner} holds
 * the safety argument. {@code ReplicaSource} is the serving side, and {@code Scrubber} finds
 * corruption in data that no client reads. See also {@code docs/inside/repair.md}.
 */
package io.millrace.broker.replica.repair;
