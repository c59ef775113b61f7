package io.millrace.broker.api;

import io.millrace.protocol.frame.Errors;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.group.GroupRetention;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionId;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.OffsetFetchPartition;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/**
 * What groups have processed, who holds what, and how far behind they are: of one group at many
 * partitions, or of all groups at one.
 */
public final class OffsetFetchHandler implements RequestHandler {

  /** Groups of one answer; with all the ranges that they may have that is some megabytes. */
  static final int PAGE_GROUPS = 200;

  private final GroupGate gate;
  private final GroupRetention retention;
  private final Supplier<List<LeaderDirectory.Key>> leaderless;
  private final Executor readers;
  private final DeduplicatingErrorLog errors;

  /**
   * @param leaderless partitions of this broker whose leader it does not know
   * @param readers runs what takes locks of logs
   */
  public OffsetFetchHandler(
      MetadataService metadata,
      PartitionLookup partitions,
      Supplier<List<LeaderDirectory.Key>> leaderless,
      Executor readers,
      RequestLimits limits,
      DeduplicatingErrorLog errors) {
    gate = new GroupGate(metadata, partitions, limits);
    retention = new GroupRetention(metadata, partitions);
    this.leaderless = leaderless;
    this.readers = readers;
    this.errors = errors;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.OFFSET_FETCH;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    OffsetFetchRequest header = request.header(OffsetFetchRequest.parser());
    boolean everyGroup = header.getGroup().isEmpty();
    if (everyGroup) {
      gate.checkFeatureLevel();
      if (header.getPartitionsCount() != 1) {
        throw RequestLimits.malformed(
            "offsets of every group at "
                + header.getPartitionsCount()
                + " partitions: without a group, exactly one partition is named");
      }
    } else {
      gate.check(header.getGroup(), header.getPartitionsCount());
    }
    List<OffsetFetchPartition> concerned =
        gate.concerned(header.getGroup(), header.getPartitionsList(), leaderless);
    FutureAnswers.answer(
        CompletableFuture.supplyAsync(
            () -> everyGroup ? everyGroup(header) : answer(header.getGroup(), concerned), readers),
        response -> response,
        responder,
        errors,
        everyGroup ? "offsets of all groups" : "offsets of group " + header.getGroup());
  }

  private OffsetFetchResponse everyGroup(OffsetFetchRequest header) {
    OffsetFetchResponse.Builder response = OffsetFetchResponse.newBuilder();
    OffsetFetchPartition wanted = header.getPartitions(0);
    GroupGate.Found found = gate.find(wanted.getTopicId(), wanted.getPartition());
    if (found.partition() == null) {
      return response.addResults(failed(wanted, found.missing())).build();
    }
    for (String group :
        found.partition().groups().namesAfter(header.getAfterGroup(), PAGE_GROUPS + 1)) {
      if (response.getResultsCount() == PAGE_GROUPS) {
        return response.setMore(true).build();
      }
      response.addResults(read(group, found.partition()));
    }
    // That there is none is told as carefully as what there is.
    ErrorInfo notFresh =
        response.getResultsCount() == 0
            ? PartitionMessages.toInfo(found.partition().confirmLeader())
            : null;
    return notFresh == null
        ? response.build()
        : response.addResults(failed(wanted, notFresh)).build();
  }

  private OffsetFetchResponse answer(String group, List<OffsetFetchPartition> partitions) {
    OffsetFetchResponse.Builder response = OffsetFetchResponse.newBuilder();
    for (OffsetFetchPartition wanted : partitions) {
      GroupGate.Found found = gate.find(wanted.getTopicId(), wanted.getPartition());
      response.addResults(
          found.partition() == null
              ? failed(wanted, found.missing())
              : read(group, found.partition()));
    }
    return response.build();
  }

  private OffsetFetchResult read(String group, Partition partition) {
    return PartitionMessages.readOffsets(partition, group, retention.millisOf(partition));
  }

  private OffsetFetchResult failed(OffsetFetchPartition wanted, ErrorInfo error) {
    UUID topicId = PartitionId.fromBytes(wanted.getTopicId());
    TopicEntry topic = topicId == null ? null : gate.metadata().state().topic(topicId);
    return OffsetFetchResult.newBuilder()
        .setTopic(topic == null ? "" : topic.name())
        .setTopicId(wanted.getTopicId())
        .setPartition(wanted.getPartition())
        .setError(error)
        .build();
  }
}
