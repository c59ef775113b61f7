package io.millrace.client.internal.metadata;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.client.admin.Admin.OffsetAndTime;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ListOffsetsPartition;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.ListOffsetsResult;
import io.millrace.protocol.message.OffsetKind;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Looks up offsets at partition leaders. Futures complete on the event loop. */
public final class OffsetLookup {

  private static final PartitionCall.Format<
          ListOffsetsPartition, ListOffsetsResponse, ListOffsetsResult>
      FORMAT =
          new PartitionCall.Format<>(
              Api.LIST_OFFSETS,
              (context, entries) ->
                  ListOffsetsRequest.newBuilder()
                      .setContext(context)
                      .addAllPartitions(entries)
                      .build(),
              ListOffsetsResponse::getResultsList,
              ListOffsetsResult::getError);

  private final RequestDriver requests;

  public OffsetLookup(RequestDriver requests) {
    this.requests = requests;
  }

  public CompletableFuture<Map<TopicPartition, OffsetAndTime>> lookUp(
      Collection<TopicPartition> partitions, OffsetSpec spec, Deadline deadline) {
    Map<TopicPartition, OffsetSpec> specs = new LinkedHashMap<>();
    partitions.forEach(partition -> specs.put(partition, spec));
    return Futures.all(lookUpEach(specs, deadline));
  }

  /** Returns a future per partition, so that one without a leader does not delay the others. */
  public Map<TopicPartition, CompletableFuture<OffsetAndTime>> lookUpEach(
      Map<TopicPartition, OffsetSpec> specs, Deadline deadline) {
    Map<TopicPartition, CompletableFuture<OffsetAndTime>> offsets = new LinkedHashMap<>();
    requests
        .toLeaders(
            FORMAT,
            specs.keySet(),
            deadline,
            (partition, id) -> entry(partition, id, requireNonNull(specs.get(partition))))
        .forEach((partition, result) -> offsets.put(partition, result.thenApply(this::offset)));
    return offsets;
  }

  /** Returns each partition's high watermark, with its topic id and its barriers. */
  public CompletableFuture<Map<TopicPartition, ListOffsetsResult>> highWatermarks(
      Collection<TopicPartition> partitions, Deadline deadline) {
    return Futures.all(
        requests.toLeaders(
            FORMAT,
            partitions,
            deadline,
            (partition, id) ->
                ListOffsetsPartition.newBuilder()
                    .setTopicId(id)
                    .setPartition(partition.partition())
                    .setKind(OffsetKind.OFFSET_HIGH_WATERMARK)
                    .build()));
  }

  private OffsetAndTime offset(ListOffsetsResult result) {
    return new OffsetAndTime(result.getOffset(), result.getTimestamp(), result.getTerm());
  }

  private static ListOffsetsPartition entry(
      TopicPartition partition, ByteString topicId, OffsetSpec spec) {
    var entry =
        ListOffsetsPartition.newBuilder().setTopicId(topicId).setPartition(partition.partition());
    if (spec instanceof OffsetSpec.AtTime time) {
      entry.setKind(OffsetKind.OFFSET_TIMESTAMP).setTimestamp(time.timestampMillis());
    } else if (spec instanceof OffsetSpec.Latest) {
      entry.setKind(OffsetKind.OFFSET_LATEST);
    } else {
      entry.setKind(OffsetKind.OFFSET_EARLIEST);
    }
    return entry.build();
  }
}
