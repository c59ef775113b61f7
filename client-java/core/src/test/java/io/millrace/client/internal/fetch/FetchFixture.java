package io.millrace.client.internal.fetch;

import com.google.protobuf.ByteString;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.FetchResult;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.TopicInfo;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** A fetcher's state and stages without a network. */
final class FetchFixture {

  final FetchState state;
  final FetchResponseHandler responses;
  private final FetchPlanner planner;
  private final ClusterView view;

  /** Assigns caught-up partitions, whose leaders are brokers 1 to {@code brokers} in rotation. */
  FetchFixture(Prefetch prefetch, int partitions, int brokers) {
    state = new FetchState(prefetch);
    FetchSizeLimit sizeLimit = new FetchSizeLimit(ReaderConfig.builder().maxBytes(8 << 20).build());
    planner =
        new FetchPlanner(state, sizeLimit, FetchRequest.newBuilder().setMaxWaitMillis(500).build());
    responses = new FetchResponseHandler(state, DataLossPolicy.FAIL, sizeLimit, null);
    TopicInfo.Builder topic =
        TopicInfo.newBuilder().setName("t").setId(ByteString.copyFromUtf8("id"));
    Map<Integer, BrokerAddress> addresses = new HashMap<>();
    for (int p = 0; p < partitions; p++) {
      int leader = 1 + p % brokers;
      topic.addPartitions(PartitionInfo.newBuilder().setPartition(p).setLeader(leader).setTerm(1));
      addresses.put(leader, new BrokerAddress("localhost", leader));
      Cursor cursor = new Cursor(new TopicPartition("t", p));
      cursor.topicId = topic.getId();
      state.cursors.put(cursor.partition, cursor);
    }
    view = new ClusterView(1, addresses, Map.of("t", TopicView.of(topic.build(), null)), 1);
  }

  Cursor cursor(int partition) {
    return state.cursors.get(new TopicPartition("t", partition));
  }

  FairCredit credit() {
    return new FairCredit(state);
  }

  List<InFlightFetch> plan() {
    return planner.plan(view, Ticks.now());
  }

  void respondEmpty(InFlightFetch fetch) {
    FetchResponse.Builder response = FetchResponse.newBuilder();
    fetch.cursors().forEach(cursor -> response.addResults(FetchResult.getDefaultInstance()));
    responses.onResponse(fetch, response.build(), Unpooled.EMPTY_BUFFER);
  }

  /** Returns a batch of which only the offsets, the record count and the size are valid. */
  static Cursor.Batch batch(long baseOffset, int records, int bytes) {
    ByteBuffer batch = ByteBuffer.allocate(bytes).putLong(0, baseOffset);
    batch.putInt(BatchHeader.BATCH_LENGTH_OFFSET, bytes - 12);
    batch.putInt(BatchHeader.RECORD_COUNT_OFFSET, records);
    return new Cursor.Batch(batch.putInt(BatchHeader.LAST_OFFSET_DELTA_OFFSET, records - 1));
  }
}
