package io.millrace.broker.growth;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.common.Futures;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.peer.PeerClient;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BarrierProgressRequest;
import io.millrace.protocol.message.BarrierProgressResponse;
import io.millrace.protocol.message.PeerChannel;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Both sides of BARRIER_PROGRESS, which finds the barriers that a group has reached. Thread-safe
 * and non-blocking.
 */
public record BarrierProgress(
    int brokerId, PartitionLookup partitions, LeaderDirectory leaders, PeerClient peers) {

  private static final Logger LOG = LoggerFactory.getLogger(BarrierProgress.class);

  private static final long TIMEOUT_MILLIS = 3000;

  /** Reports on the partitions that this broker leads. */
  public CompletableFuture<BarrierProgressResponse> read(BarrierProgressRequest request) {
    List<Partition> led =
        partitions.all().stream()
            .filter(partition -> partition.leaderTerm() != 0)
            .filter(partition -> partition.id().topicIdBytes().equals(request.getTopicId()))
            .toList();
    // A deposed leader could report the progress from before an offset reset.
    return Futures.inOrder(led.stream().map(Partition::confirmLeader).toList())
        .thenApply(
            statuses -> {
              var response = BarrierProgressResponse.newBuilder();
              for (int i = 0; i < led.size(); i++) {
                Partition partition = led.get(i);
                if (statuses.get(i).isOk()) {
                  int reached =
                      partition.holds().barriers().reachedAt(firstUnprocessed(partition, request));
                  response.putReached(partition.id().partition(), reached);
                }
              }
              return response.build();
            });
  }

  private long firstUnprocessed(Partition partition, BarrierProgressRequest request) {
    String group = request.getGroup();
    if (group.isEmpty()) {
      return Long.MAX_VALUE;
    }
    return request.getQueueId() == 0
        ? partition.groups().firstUnprocessed(group)
        : partition.extension().firstUnfinishedOffset(request.getQueueId());
  }

  /** Asks all leaders of a topic. The result omits the partitions whose leader did not respond. */
  CompletableFuture<Map<Integer, Integer>> collect(
      TopicEntry topic, BarrierProgressRequest request) {
    Map<Integer, Integer> reached = new ConcurrentHashMap<>();
    var local = read(request).thenAccept(response -> reached.putAll(response.getReachedMap()));
    CompletableFuture<?>[] calls =
        IntStream.range(0, topic.partitions().size())
            .map(partition -> leaders.leader(topic.id(), partition).broker())
            .filter(broker -> broker != 0 && broker != brokerId)
            .distinct()
            .mapToObj(broker -> ask(broker, request).thenAccept(reached::putAll))
            .toArray(CompletableFuture<?>[]::new);
    return CompletableFuture.allOf(calls).thenCombine(local, (remote, own) -> reached);
  }

  private CompletableFuture<Map<Integer, Integer>> ask(int broker, BarrierProgressRequest request) {
    return peers
        .call(
            broker,
            PeerChannel.PEER_CONTROL,
            ApiKind.BARRIER_PROGRESS,
            request,
            null,
            BarrierProgressResponse.parser(),
            TIMEOUT_MILLIS)
        .thenApply(response -> response.header().getReachedMap())
        .exceptionally(
            failure -> {
              LOG.debug("Broker {} did not report its barriers: {}", broker, failure.getMessage());
              return Map.of();
            });
  }
}
