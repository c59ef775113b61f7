package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.raft.ProposalFailure;

/** The outcome of proposing a metadata command. */
public sealed interface ProposalOutcome {

  /**
   * The command has a final result. An error means that it changed nothing, because it was too
   * large to propose or the state machine rejected it.
   */
  record Decided(MetadataResult result) implements ProposalOutcome {}

  /** Raft did not report a commit. The failure says whether the command may still take effect. */
  record Failed(ProposalFailure failure) implements ProposalOutcome {}
}
