package io.millrace.broker.cluster;

import static java.util.concurrent.CompletableFuture.completedFuture;
import static java.util.concurrent.CompletableFuture.failedFuture;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import io.millrace.broker.cluster.LeaderCaller.Policy;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Futures;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.TransactionMarkerRequest;
import io.millrace.protocol.message.TransactionMarkerResponse;
import io.netty.buffer.ByteBuf;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LeaderCallerTest {
  private static final UUID TOPIC = new UUID(1, 1);
  private static final int SELF = 1;

  private final ManualScheduler scheduler = new ManualScheduler();
  private final LeaderDirectory leaders = new LeaderDirectory(SELF);
  private final LeaderCaller caller =
      new LeaderCaller(SELF, leaders, () -> 0, broker -> true, this::send, scheduler);

  /** Each request, as its broker and its number of partitions. */
  private final List<String> requests = new ArrayList<>();

  private final Map<Integer, ErrorCode> partitionErrors = new HashMap<>();
  private final Deque<PeerRequestException> linkFailures = new ArrayDeque<>();
  private long term;

  @Test
  void batchesByLeaderAndCallsThisBrokerForAnUnknownOne() {
    IntStream.range(0, 70).forEach(partition -> elect(partition, 2));
    elect(70, 3);

    assertThat(call(72, Policy.AT_MOST_ONCE)).isDone();
    assertThat(requests).containsExactlyInAnyOrder("2: 64", "2: 6", "3: 1", "1: 1");
  }

  /** While leaders are balanced, there may never be a moment at which all partitions have one. */
  @Test
  void retriesOnlyTheFailedPartitionAtItsNewLeader() {
    elect(0, 2);
    elect(1, 2);
    partitionErrors.put(0, ErrorCode.NOT_LEADER);
    var results = call(2, Policy.AT_MOST_ONCE);

    elect(0, 3);
    partitionErrors.clear();
    partitionErrors.put(1, ErrorCode.NOT_LEADER);
    scheduler.advance(LeaderCaller.BACKOFF_MILLIS);

    assertThat(results).isCompletedWithValue(List.of(ErrorCode.NONE, ErrorCode.NONE));
    assertThat(requests).containsExactly("2: 2", "3: 1");
  }

  @ParameterizedTest
  @CsvSource({"false, OUTCOME_UNKNOWN", "true, NONE"})
  void repeatsARequestThatMayHaveArrivedOnlyIfItIsIdempotent(boolean idempotent, ErrorCode end) {
    elect(0, 2);
    linkFailures.add(PeerRequestException.notSent("not connected"));
    linkFailures.add(PeerRequestException.lost("closed"));

    var results = call(1, idempotent ? Policy.IDEMPOTENT : Policy.AT_MOST_ONCE);
    scheduler.advance(1000);

    assertThat(results).isCompletedWithValue(List.of(end));
  }

  @Test
  void reportsTheLastErrorWhenTheTimeIsUp() {
    partitionErrors.put(0, ErrorCode.NOT_READY);
    var results = call(1, new Policy(1000, 300, true));

    scheduler.advance(299);
    assertThat(results).isNotDone();
    scheduler.advance(1);
    assertThat(results).isCompletedWithValue(List.of(ErrorCode.NOT_READY));
  }

  private void elect(int partition, int broker) {
    var led = LeaderDirectory.toMessage(new RaftGroupId(TOPIC, partition), ++term);
    leaders.announced(LeaderAnnouncement.newBuilder().setBrokerId(broker).addLed(led).build());
  }

  private CompletableFuture<List<ErrorCode>> call(int partitions, Policy policy) {
    var keys = IntStream.range(0, partitions).mapToObj(i -> new PartitionKey(TOPIC, i)).toList();
    var kind =
        new LeaderCaller.Batched<>(
            this::request,
            TransactionMarkerResponse::getResultsList,
            error -> error,
            error -> error);
    return Futures.byKey(caller.callEach(keys, kind, policy))
        .thenApply(all -> all.values().stream().map(e -> ErrorCode.of(e.getCode())).toList());
  }

  private LeaderCaller.Request<TransactionMarkerResponse> request(List<PartitionKey> batch) {
    var header = TransactionMarkerRequest.newBuilder();
    batch.forEach(key -> header.addPartitions(key.toWire()));
    return LeaderCaller.Request.of(
        ApiKind.TRANSACTION_MARKER, header.build(), same -> completedFuture(handle(SELF, same)));
  }

  private CompletableFuture<Message> send(
      int broker, ApiKind kind, Message header, ByteBuf payload, long timeoutMillis) {
    assertThat(broker).isNotIn(0, SELF);
    return linkFailures.isEmpty()
        ? completedFuture(handle(broker, (TransactionMarkerRequest) header))
        : failedFuture(linkFailures.remove());
  }

  private TransactionMarkerResponse handle(int broker, TransactionMarkerRequest request) {
    requests.add(broker + ": " + request.getPartitionsCount());
    var response = TransactionMarkerResponse.newBuilder();
    for (var each : request.getPartitionsList()) {
      response.addResults(
          Errors.info(partitionErrors.getOrDefault(each.getPartition(), ErrorCode.NONE), ""));
    }
    return response.build();
  }
}
