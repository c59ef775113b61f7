package io.millrace.broker.api;

import io.millrace.protocol.message.RebuildReplicaRequest;
import io.millrace.protocol.message.RebuildReplicaResponse;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import java.util.concurrent.CompletableFuture;

/**
 * What an operator does to a replica by hand. Threads: any; nothing blocks. Futures fail with a
 * {@link io.millrace.common.MillraceException} when the request is refused.
 */
public interface ReplicaOperations {

  /** Throws away what the replica of this broker has, and fills it from the others. */
  CompletableFuture<RebuildReplicaResponse> rebuild(RebuildReplicaRequest request);

  /** Shows what is left of a group without a majority, or makes it go on with that. */
  CompletableFuture<RecoverGroupResponse> recover(RecoverGroupRequest request);
}
