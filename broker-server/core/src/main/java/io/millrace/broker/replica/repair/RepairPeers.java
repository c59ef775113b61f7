package io.millrace.broker.replica.repair;

import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.protocol.message.ReplicaFetchRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The requests that a repair sends to other brokers. Calls block until a response or timeout. Only
 * {@link #cancel} may be called concurrently.
 */
interface RepairPeers {

  /**
   * A fetch response.
   *
   * @param changed whether the source's log or leadership no longer matches the request
   * @param batches {@code entries} concatenated record batches
   */
  record Entries(boolean changed, int entries, ByteBuffer batches) {}

  /** Returns the brokers that this one is connected to. */
  Collection<Integer> connected();

  /** Queries the brokers in parallel and returns the state of those that respond. */
  List<PeerLog> states(String raftGroup, Collection<Integer> brokers)
      throws IOException, InterruptedException;

  Entries fetch(int broker, ReplicaFetchRequest request) throws IOException, InterruptedException;

  /** Fetches a broker's newest checkpoint, or returns null if it has none. */
  @Nullable Checkpoint checkpoint(int broker, String raftGroup, int partBytes)
      throws IOException, InterruptedException;

  /** Fails the current call and all later calls. */
  void cancel();
}
