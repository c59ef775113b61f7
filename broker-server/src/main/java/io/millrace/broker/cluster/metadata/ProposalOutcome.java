package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.raft.ProposalFailure;

/** The outcome of proposing a metadata command. */
public sealed interface ProposalOutcome {

  /** The command has a final result. It was applied, or was rejected if the result is an error. */
  record Applied(MetadataResult result) implements ProposalOutcome {}

  record Failed(ProposalFailure failure) implements ProposalOutcome {}
}
