package io.millrace.broker.api;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.group.GroupRetention;
import io.millrace.broker.group.GroupRuntime;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupListing;
import io.millrace.protocol.message.OffsetFetchResult;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;

/** Groups that this broker knows: of the partitions that it leads, and as the coordinator. */
public final class GroupListHandler implements RequestHandler {

  private static final long NEVER = -1;

  private final int self;
  private final GroupRuntime groups;
  private final PartitionLookup partitions;
  private final GroupRetention retention;
  private final Executor readers;
  private final DeduplicatingErrorLog errors;

  /**
   * @param readers runs what takes locks of logs
   */
  public GroupListHandler(
      int localBrokerId,
      GroupRuntime groups,
      MetadataService metadata,
      PartitionLookup partitions,
      Executor readers,
      DeduplicatingErrorLog errors) {
    self = localBrokerId;
    this.groups = groups;
    this.partitions = partitions;
    this.retention = new GroupRetention(metadata, partitions);
    this.readers = readers;
    this.errors = errors;
  }

  @Override
  public ApiKind kind() {
    return ApiKind.GROUP_LIST;
  }

  @Override
  public void handle(RequestContext request, Responder responder) {
    groups.list(
        coordinated -> {
          try {
            readers.execute(() -> answer(coordinated, responder));
          } catch (RejectedExecutionException stopped) {
            responder.fail(ErrorCode.SHUTTING_DOWN, "this broker stops; ask another one");
          }
        });
  }

  private void answer(List<GroupListing> coordinated, Responder responder) {
    GroupListResponse response;
    try {
      response = list(coordinated);
    } catch (RuntimeException fault) {
      errors.record("list of groups", fault);
      responder.fail(ErrorCode.SERVER_ERROR, "list of groups failed: " + fault);
      return;
    }
    responder.respond(response);
  }

  private GroupListResponse list(List<GroupListing> coordinated) {
    Map<String, GroupListing.Builder> groupsByName = new TreeMap<>();
    if (coordinated != null) {
      coordinated.forEach(
          group ->
              groupsByName.put(group.getGroup(), group.toBuilder().setRetentionLeftMillis(NEVER)));
    }
    for (Partition partition : partitions.all()) {
      if (partition.leaderTerm() == 0) {
        continue;
      }
      for (String name : partition.groups().names()) {
        GroupListing.Builder group =
            groupsByName.computeIfAbsent(
                name, n -> GroupListing.newBuilder().setGroup(n).setRetentionLeftMillis(NEVER));
        OffsetFetchResult offsets =
            PartitionMessages.readOffsets(partition, name, retention.millisOf(partition));
        if (offsets.getCommitted()) {
          group
              .setPartitions(group.getPartitions() + 1)
              .setLagRecords(group.getLagRecords() + offsets.getLagRecords())
              .setLagMillis(Math.max(group.getLagMillis(), offsets.getLagMillis()))
              .setRetentionLeftMillis(
                  sooner(group.getRetentionLeftMillis(), offsets.getRetentionLeftMillis()));
        }
      }
    }
    GroupListResponse.Builder response =
        GroupListResponse.newBuilder().setBrokerId(self).setCoordinator(coordinated != null);
    groupsByName.values().forEach(response::addGroups);
    return response.build();
  }

  private static long sooner(long one, long other) {
    return one == NEVER ? other : other == NEVER ? one : Math.min(one, other);
  }
}
