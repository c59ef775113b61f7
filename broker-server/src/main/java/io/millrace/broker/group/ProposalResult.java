package io.millrace.broker.group;

import io.millrace.protocol.message.ErrorInfo;

/**
 * How a proposal to the metadata log ended.
 *
 * @param index of the entry that took effect, 0 = none did, as far as is known
 * @param stale the entry is in the log and changed nothing: another one came before it
 * @param error with neither
 */
public record ProposalResult(long index, boolean stale, ErrorInfo error) {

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
