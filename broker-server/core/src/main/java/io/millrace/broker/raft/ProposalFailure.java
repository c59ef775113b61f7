package io.millrace.broker.raft;

/**
 * The reason a proposal failed.
 *
 * @param certainlyNotAppended true if the entry never reached the log; false if the outcome is
 *     unknown because a later leader may still commit it
 */
public record ProposalFailure(boolean certainlyNotAppended, String reason) {}
