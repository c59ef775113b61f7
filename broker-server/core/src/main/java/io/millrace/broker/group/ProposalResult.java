package io.millrace.broker.group;

import io.millrace.protocol.message.ErrorInfo;
import org.jspecify.annotations.Nullable;

/**
 * The result of a proposal to the metadata log.
 *
 * @param index the index of the applied entry, or 0
 * @param stale whether the entry was ignored because the group epoch had changed
 * @param error set if the proposal is neither applied nor stale
 */
public record ProposalResult(long index, boolean stale, @Nullable ErrorInfo error) {

  public static ProposalResult applied(long index) {
    return new ProposalResult(index, false, null);
  }

  public static ProposalResult outdated() {
    return new ProposalResult(0, true, null);
  }

  public static ProposalResult failed(ErrorInfo error) {
    return new ProposalResult(0, false, error);
  }

  boolean applied() {
    return index > 0;
  }
}
