package io.millrace.cluster.groups;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.net.RawClient;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ClaimPartition;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CommitResult;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.ProduceBatch;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.ProduceResult;
import io.millrace.protocol.message.RequestContext;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;

/** Sends consumer group requests one at a time, and reconnects after a failure. Not thread-safe. */
public final class GroupWire implements AutoCloseable {

  private static final long PAUSE_NANOS = 20_000_000;

  private final ClusterFixture cluster;
  private final Map<Integer, RawClient> clients = new HashMap<>();
  private int correlation;

  public GroupWire(ClusterFixture cluster) {
    this.cluster = cluster;
  }

  /** Returns null if no response arrived, in which case the outcome is unknown. */
  public RawClient.Response call(int broker, ApiKind kind, Message request, byte... payload) {
    try {
      RawClient client = clients.get(broker);
      if (client == null) {
        InetSocketAddress address = cluster.broker(broker).address();
        client = new RawClient(new InetSocketAddress(address.getHostString(), address.getPort()));
        clients.put(broker, client);
        client.hello();
      }
      client.send(kind, ++correlation, request, payload);
      return client.read();
    } catch (IOException | IllegalStateException e) {
      drop(broker);
      // The caller retries immediately.
      LockSupport.parkNanos(PAUSE_NANOS);
      return null;
    }
  }

  private void drop(int broker) {
    RawClient broken = clients.remove(broker);
    if (broken != null) {
      try {
        broken.close();
      } catch (IOException e) {
        throw new AssertionError(e);
      }
    }
  }

  public static ErrorCode code(ErrorInfo error) {
    return ErrorCode.of(error.getCode());
  }

  /** Parses a response. Returns null if it is missing or the whole request failed. */
  private <M extends Message> M parse(RawClient.Response rawResponse, Parser<M> parser) {
    try {
      return rawResponse == null || rawResponse.error().getCode() != 0
          ? null
          : rawResponse.header(parser);
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  private static RequestContext context() {
    return RequestContext.newBuilder().setClientId("test").setDeadlineMillis(5000).build();
  }

  public ByteString topicId(String topic) {
    TopicEntry entry = cluster.broker(anyRunning()).metadata().state().topic(topic);
    return Uuids.toBytes(entry.id());
  }

  private int anyRunning() {
    return cluster.ids().stream().filter(cluster::isRunning).findFirst().orElseThrow();
  }

  /** Returns null if the outcome is unknown. */
  public ClaimResult claim(
      String topic, String group, String member, ClaimPartition.Builder claim) {
    int leader = cluster.leaderOf(topic, claim.getPartition());
    ClaimRequest request =
        ClaimRequest.newBuilder()
            .setContext(context())
            .setGroup(group)
            .setMember(member)
            .addPartitions(claim.setTopicId(topicId(topic)))
            .build();
    ClaimResponse response = parse(call(leader, ApiKind.CLAIM, request), ClaimResponse.parser());
    return response == null ? null : response.getResults(0);
  }

  /** As {@link #claim}. */
  public CommitResult commit(
      String topic, String group, String member, CommitPartition.Builder commit) {
    int leader = cluster.leaderOf(topic, commit.getPartition());
    CommitRequest request =
        CommitRequest.newBuilder()
            .setContext(context())
            .setGroup(group)
            .setMember(member)
            .addPartitions(commit.setTopicId(topicId(topic)))
            .build();
    CommitResponse response = parse(call(leader, ApiKind.COMMIT, request), CommitResponse.parser());
    return response == null ? null : response.getResults(0);
  }

  /** As {@link #claim}; the result can be an error. */
  public OffsetFetchResult offsets(String topic, String group, int partition) {
    int leader = cluster.leaderOf(topic, partition);
    OffsetFetchRequest request =
        OffsetFetchRequest.newBuilder()
            .setContext(context())
            .setGroup(group)
            .addPartitions(
                OffsetFetchPartition.newBuilder()
                    .setTopicId(topicId(topic))
                    .setPartition(partition))
            .build();
    OffsetFetchResponse response =
        parse(call(leader, ApiKind.OFFSET_FETCH, request), OffsetFetchResponse.parser());
    return response == null ? null : response.getResults(0);
  }

  /** As {@link #claim}, for one batch to the only partition. */
  public ProduceResult produce(String topic, byte[] batch, int crc) {
    ProduceRequest request =
        ProduceRequest.newBuilder()
            .setContext(context())
            .addBatches(
                ProduceBatch.newBuilder()
                    .setTopicId(topicId(topic))
                    .setSize(batch.length)
                    .setCrc(crc))
            .build();
    ProduceResponse response =
        parse(
            call(cluster.leaderOf(topic, 0), ApiKind.PRODUCE, request, batch),
            ProduceResponse.parser());
    return response == null ? null : response.getResults(0);
  }

  @Override
  public void close() throws IOException {
    for (RawClient client : clients.values()) {
      client.close();
    }
  }
}
