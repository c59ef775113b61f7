package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import java.util.concurrent.CompletableFuture;

/** Sends a command to {@link MetadataService#submitForwarded} on the metadata leader. */
public interface MetadataForwarder {

  /**
   * Forwards a command without blocking.
   *
   * @return the leader's result. A {@code MillraceException} with outcome {@code NOT_DONE} means
   *     that the command was not received. After any other failure the outcome is unknown.
   */
  CompletableFuture<MetadataResult> forward(
      int leaderBrokerId, MetadataCommand command, long timeoutMillis);
}
