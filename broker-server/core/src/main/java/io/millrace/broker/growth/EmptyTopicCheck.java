package io.millrace.broker.growth;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.broker.cluster.KeyCheck;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.BarrierProgressRequest;
import io.millrace.protocol.message.BarrierProgressResponse.Result;
import io.millrace.protocol.message.TopicChanges;
import java.util.Collection;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Lets a compacted topic grow while it is empty, and lets a grown topic become compacted once it
 * has no records from before the growth.
 *
 * <p>It is not enough to look before a growth:
 *
 * <pre>
 * check       partition 0 is empty
 * producer    stores k=1 in partition 0
 * growth      moves k to partition 1, where no later value or tombstone can remove k=1
 * </pre>
 *
 * <p>So each leader first appends a numbered <em>seal</em>, after which it and its successors
 * reject writes. The metadata accepts the growth only while that seal is in force, and lifts it
 * when the growth ends. If a seal holds up a producer before the growth has begun, {@link
 * GrowthDriver} lifts it, and the growth is rejected. Thread-safe and non-blocking.
 */
public record EmptyTopicCheck(BarrierProgress progress) implements KeyCheck {

  @Override
  public CompletableFuture<MetadataResult> check(
      TopicEntry topic, TopicChanges changes, boolean binding) {
    if (!topic.needsKeyCheck(changes)) {
      return completedFuture(MetadataResult.getDefaultInstance());
    }
    boolean grows = changes.getPartitions() > topic.partitions().size();
    // Look without a seal first, so that a rejected request does not pause a topic that is in use.
    return ask(topic, grows, 0)
        .thenCompose(
            result ->
                binding && grows && MetadataResults.isDone(result)
                    ? ask(topic, true, topic.nextSeal())
                    : completedFuture(result));
  }

  /**
   * Returns whether a topic never had a record, so that a restore may replace it. The future fails
   * with NOT_READY if an unavailable partition leaves that open.
   *
   * @param binding whether the answer must stay true until the topic's next seal is lifted
   */
  public CompletableFuture<Boolean> isUnused(TopicEntry topic, boolean binding) {
    return askLeaders(topic, binding ? topic.nextSeal() : 0)
        .thenApply(
            results -> {
              boolean used = results.stream().anyMatch(Result::getEverHadRecords);
              if (!used && results.stream().anyMatch(Result::hasError)) {
                throw new RejectedException(ErrorCode.NOT_READY, unavailable(topic.name()));
              }
              return !used;
            });
  }

  private CompletableFuture<MetadataResult> ask(TopicEntry topic, boolean grows, long seal) {
    return askLeaders(topic, seal).thenApply(results -> decide(topic.name(), grows, results));
  }

  private CompletableFuture<Collection<Result>> askLeaders(TopicEntry topic, long seal) {
    var request =
        BarrierProgressRequest.newBuilder().setTopicId(Uuids.toBytes(topic.id())).setSeal(seal);
    return progress
        .askLeaders(topic, request.build(), LeaderCaller.Policy.IDEMPOTENT)
        .thenApply(Map::values);
  }

  private static MetadataResult decide(String topic, boolean grows, Collection<Result> results) {
    if (results.stream()
        .anyMatch(grows ? Result::getHasRecords : Result::getHasRecordsBeforeBarrier)) {
      String problem =
          grows
              ? "cannot grow, because it is compacted and has records"
              : "cannot be compacted, because it has records from before it grew";
      return MetadataResults.error(
          ErrorCode.INVALID_SETTING,
          "topic %s %s. Moved keys would keep their old values; copy the records to a new topic"
              .formatted(topic, problem));
    }
    return results.stream().anyMatch(Result::hasError)
        ? MetadataResults.error(ErrorCode.NOT_READY, unavailable(topic))
        : MetadataResult.getDefaultInstance();
  }

  private static String unavailable(String topic) {
    return "a partition of %s is unavailable, and may have records; see `cluster status`"
        .formatted(topic);
  }
}
