package io.millrace.broker.group;

import io.millrace.broker.common.Status;

/**
 * The result of a proposal to the metadata log.
 *
 * @param index the index of the applied entry, or 0
 * @param stale whether the entry was ignored because the group epoch had changed
 * @param status a failure if the proposal is neither applied nor stale
 */
public record ProposalResult(long index, boolean stale, Status status) {

  public static ProposalResult applied(long index) {
    return new ProposalResult(index, false, Status.OK);
  }

  public static ProposalResult outdated() {
    return new ProposalResult(0, true, Status.OK);
  }

  public static ProposalResult failed(Status error) {
    return new ProposalResult(0, false, error);
  }

  boolean applied() {
    return index > 0;
  }
}
