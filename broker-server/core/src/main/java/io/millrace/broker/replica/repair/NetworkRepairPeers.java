package io.millrace.broker.replica.repair;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.ReplicaCheckpointRequest;
import io.millrace.protocol.message.ReplicaCheckpointResponse;
import io.millrace.protocol.message.ReplicaFetchRequest;
import io.millrace.protocol.message.ReplicaFetchResponse;
import io.millrace.protocol.message.ReplicaStateRequest;
import io.millrace.protocol.message.ReplicaStateResponse;
import io.millrace.protocol.message.ResponseContext;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.ExecutionException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends the requests of one repair to other brokers. Entries and checkpoints use the repair
 * connection, so they delay neither heartbeats nor the responses of this broker's followers.
 */
public final class NetworkRepairPeers implements RepairPeers {

  private static final Logger LOG = LoggerFactory.getLogger(NetworkRepairPeers.class);

  private static final long STATE_TIMEOUT_MILLIS = 3000;

  private final PeerNetwork network;
  private final PeerClient client;
  private final Runnable onFetch;
  private volatile CompletableFuture<?> inFlight = new CompletableFuture<>();
  private volatile boolean cancelled;

  /** {@code onFetch} runs before each request for entries. */
  public NetworkRepairPeers(PeerNetwork network, Runnable onFetch) {
    this.network = network;
    this.client = new PeerClient(network);
    this.onFetch = onFetch;
  }

  /**
   * Asks brokers in parallel for the state of their replica of a Raft group.
   *
   * @return the responses by broker id, omitting brokers that time out or return an error
   */
  public static CompletableFuture<Map<Integer, ReplicaStateResponse>> queryStates(
      PeerClient client, String raftGroup, Collection<Integer> brokers) {
    ReplicaStateRequest request = ReplicaStateRequest.newBuilder().setGroup(raftGroup).build();
    Map<Integer, ReplicaStateResponse> states = new ConcurrentSkipListMap<>();
    List<CompletableFuture<?>> calls = new ArrayList<>();
    for (int broker : brokers) {
      var call =
          client.call(
              broker,
              PeerChannel.PEER_CONTROL,
              ApiKind.REPLICA_STATE,
              request,
              null,
              ReplicaStateResponse.parser(),
              STATE_TIMEOUT_MILLIS);
      calls.add(
          call.handle(
              (response, failure) -> {
                if (failure != null) {
                  FatalErrorHandler.reportIfError(failure);
                  LOG.debug("Replica state request to broker {} failed", broker, failure);
                } else if (!response.header().getContext().hasError()) {
                  states.put(broker, response.header());
                }
                return null;
              }));
    }
    return CompletableFuture.allOf(calls.toArray(CompletableFuture<?>[]::new))
        .thenApply(done -> states);
  }

  @Override
  public Collection<Integer> connected() {
    return network.connectedPeers();
  }

  @Override
  public List<PeerLog> states(String raftGroup, Collection<Integer> brokers)
      throws IOException, InterruptedException {
    return await(queryStates(client, raftGroup, brokers)).entrySet().stream()
        .map(state -> PeerLog.of(state.getKey(), state.getValue()))
        .toList();
  }

  @Override
  public Entries fetch(int broker, ReplicaFetchRequest request)
      throws IOException, InterruptedException {
    onFetch.run();
    var response = call(broker, ApiKind.REPLICA_FETCH, request, ReplicaFetchResponse.parser());
    ReplicaFetchResponse header = response.header();
    throwIfError(header.getContext());
    return new Entries(
        header.getChanged(), header.getEntries(), ByteBuffer.wrap(response.payload()));
  }

  @Override
  public @Nullable Checkpoint checkpoint(int broker, String raftGroup, int partBytes)
      throws IOException, InterruptedException {
    var request = ReplicaCheckpointRequest.newBuilder().setGroup(raftGroup).setMaxBytes(partBytes);
    ByteString received = ByteString.EMPTY;
    while (true) {
      var part =
          call(
              broker,
              ApiKind.REPLICA_CHECKPOINT,
              request.build(),
              ReplicaCheckpointResponse.parser());
      ReplicaCheckpointResponse header = part.header();
      throwIfError(header.getContext());
      if (header.getIndex() != 0) {
        received = received.concat(ByteString.copyFrom(part.payload()));
        if (received.size() == header.getTotalBytes()) {
          return Checkpoint.parseFrom(received);
        }
        if (part.payload().length == 0 || received.size() > header.getTotalBytes()) {
          throw new IOException("broker " + broker + " sent a checkpoint of the wrong length");
        }
      } else if (request.getIndex() != 0) {
        received = ByteString.EMPTY; // A newer checkpoint replaced this one. Start again.
      } else {
        return null;
      }
      request.setIndex(header.getIndex()).setPosition(received.size());
    }
  }

  @Override
  public void cancel() {
    cancelled = true;
    inFlight.completeExceptionally(new IOException("the repair was cancelled"));
  }

  private <M extends Message> PeerClient.Response<M> call(
      int broker, ApiKind kind, Message request, Parser<M> parser)
      throws IOException, InterruptedException {
    return await(
        client.call(
            broker, PeerChannel.PEER_REPAIR, kind, request, null, parser, /* timeoutMillis= */ 0));
  }

  private <T> T await(CompletableFuture<T> response) throws IOException, InterruptedException {
    inFlight = response;
    if (cancelled) {
      throw new IOException("the repair was cancelled");
    }
    try {
      return Platform.current().get(response);
    } catch (ExecutionException e) {
      throw new IOException(requireNonNull(e.getCause()).getMessage(), e.getCause());
    }
  }

  private static void throwIfError(ResponseContext context) throws IOException {
    if (context.hasError()) {
      throw new IOException(context.getError().getText());
    }
  }
}
