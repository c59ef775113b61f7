/**
 * Decides when a replica campaigns or steps down. Raft's votes decide who wins, so a wrong decision
 * here costs time, but never data.
 *
 * <p>{@link io.millrace.broker.raft.election.ElectionPolicy} is the state machine of one replica.
 * {@code ElectionDriver} passes a broker's events to all of them.
 */
package io.millrace.broker.raft.election;
