package io.millrace.broker.cluster;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.AlterTopicResponse;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * Reads and changes the cluster metadata. Reads are local. Changes are forwarded to the metadata
 * leader.
 *
 * <p>Thread-safe and non-blocking. Futures never complete exceptionally: errors are part of the
 * result. Callbacks run on internal threads and must not block.
 */
public interface MetadataService {

  /** Returns the local state, which is committed but may be stale. */
  MetadataState state();

  /** Describes the brokers, topics and leaders known to this broker. */
  MetadataResponse describe(MetadataRequest request);

  /**
   * Commits a command and returns its result.
   *
   * @param timeoutMillis limit for all attempts. The outcome of the resulting error tells whether
   *     the command may still be applied.
   */
  CompletableFuture<MetadataResult> submit(MetadataCommand command, long timeoutMillis);

  /** A blocking form of {@link #submit}. */
  default Status submitAndWait(MetadataCommand command, long timeoutMillis)
      throws InterruptedException {
    try {
      return MetadataResults.status(Platform.current().get(submit(command, timeoutMillis)));
    } catch (ExecutionException e) {
      throw new IllegalStateException("submit must not fail exceptionally", e.getCause());
    }
  }

  /** Commits a command forwarded by another broker, or returns {@code NOT_LEADER}. */
  CompletableFuture<MetadataResult> submitForwarded(MetadataCommand command, long timeoutMillis);

  /**
   * Creates a topic and waits until all partitions have a leader. Returns {@code IN_PROGRESS} if
   * that wait times out.
   */
  CompletableFuture<CreateTopicResponse> createTopic(CreateTopicRequest request);

  /**
   * Commits new topic settings. Brokers apply them asynchronously. Waits until added partitions are
   * usable, and returns {@code IN_PROGRESS} if that wait times out.
   */
  CompletableFuture<AlterTopicResponse> alterTopic(AlterTopicRequest request);

  /** Commits the deletion of a topic. Brokers remove its replicas asynchronously. */
  CompletableFuture<DeleteTopicResponse> deleteTopic(DeleteTopicRequest request);
}
