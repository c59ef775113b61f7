package io.millrace.broker.replica.repair;

import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.protocol.message.ReplicaCheckpointRequest;
import io.millrace.protocol.message.ReplicaFetchRequest;
import io.millrace.protocol.message.ReplicaStateResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.TreeMap;

/** In-process peers backed by logs. Brokers that were not added are unreachable. */
final class LogPeers implements RepairPeers {

  private final TreeMap<Integer, ReplicaSource> sources = new TreeMap<>();
  private long fetchedBytes;

  LogPeers put(int broker, ReplicaSource source) {
    sources.put(broker, source);
    return this;
  }

  /** Returns the total size of the fetched entries. */
  long fetchedBytes() {
    return fetchedBytes;
  }

  @Override
  public Collection<Integer> connected() {
    return sources.keySet();
  }

  @Override
  public List<PeerLog> states(String group, Collection<Integer> brokers) {
    List<PeerLog> responses = new ArrayList<>();
    for (int broker : brokers) {
      ReplicaSource source = sources.get(broker);
      if (source != null) {
        try {
          ReplicaStateResponse state = source.state(group);
          responses.add(
              PeerLog.of(
                  broker, state == null ? ReplicaStateResponse.getDefaultInstance() : state));
        } catch (IOException e) {
          throw new AssertionError(e);
        }
      }
    }
    return responses;
  }

  @Override
  public Entries fetch(int broker, ReplicaFetchRequest request) throws IOException {
    ReplicaSource.Entries found = sources.get(broker).entries(request);
    if (found == null || found.changed()) {
      return new Entries(true, 0, ByteBuffer.allocate(0));
    }
    int bytes = found.batches().stream().mapToInt(ByteBuffer::remaining).sum();
    ByteBuffer all = ByteBuffer.allocate(bytes);
    found.batches().forEach(batch -> all.put(batch.duplicate()));
    fetchedBytes += bytes;
    return new Entries(false, found.batches().size(), all.flip());
  }

  @Override
  public Checkpoint checkpoint(int broker, String group, int partBytes) throws IOException {
    ReplicaSource.CheckpointPart part =
        sources
            .get(broker)
            .checkpoint(
                ReplicaCheckpointRequest.newBuilder()
                    .setGroup(group)
                    .setMaxBytes(Integer.MAX_VALUE)
                    .build());
    if (part == null || part.index() == 0) {
      return null;
    }
    try {
      return Checkpoint.parseFrom(part.bytes());
    } catch (InvalidProtocolBufferException e) {
      throw new IOException(e);
    }
  }

  @Override
  public void cancel() {
    sources.clear();
  }
}
