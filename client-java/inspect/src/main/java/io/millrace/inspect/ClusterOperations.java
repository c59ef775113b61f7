package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.admin.AdminImpl;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.network.Connections;
import io.millrace.client.internal.network.ResponseHandler;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.ClientListRequest;
import io.millrace.protocol.message.ClientListResponse;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.DecommissionAction;
import io.millrace.protocol.message.DecommissionRequest;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.DemoteRequest;
import io.millrace.protocol.message.FaultsAction;
import io.millrace.protocol.message.LogLevelRequest;
import io.millrace.protocol.message.LogLevelResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.NetworkFaultsRequest;
import io.millrace.protocol.message.NetworkFaultsResponse;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.protocol.message.ReassignAction;
import io.millrace.protocol.message.ReassignRequest;
import io.millrace.protocol.message.ReassignResponse;
import io.millrace.protocol.message.RebuildReplicaRequest;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.TopicSettings;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Diagnosis, reassignment, repair and fault injection for the command-line tools. These operations
 * use protobuf messages directly and are not part of the public API. Threading and errors are as in
 * {@link Admin}. A request to a specific broker is not retried.
 */
public final class ClusterOperations {

  private final AdminImpl admin;
  private final ClientContext context;

  private ClusterOperations(AdminImpl admin) {
    this.admin = admin;
    this.context = admin.context();
  }

  /** Returns the operations for the client that {@code admin} belongs to. */
  public static ClusterOperations of(Admin admin) {
    return new ClusterOperations((AdminImpl) admin);
  }

  /** Returns the client's connections, for requests that the client itself would never send. */
  public Connections connections() {
    return context.connections();
  }

  public CompletableFuture<BrokerStatusResponse> brokerStatus(int brokerId) {
    return brokerStatus(brokerId, "");
  }

  /** Returns a broker's status, including the segments of its replicas of one topic. */
  public CompletableFuture<BrokerStatusResponse> brokerStatus(int brokerId, String topic) {
    var request = BrokerStatusRequest.newBuilder().setSegmentsOf(topic);
    return toBroker(brokerId, Api.BROKER_STATUS, ctx -> request.setContext(ctx).build());
  }

  /** Like {@link #brokerStatus(int)}, with the sizes of all files in the data directory. */
  public CompletableFuture<BrokerStatusResponse> measureDirectory(int brokerId) {
    var request = BrokerStatusRequest.newBuilder().setMeasureDirectory(true);
    return toBroker(brokerId, Api.BROKER_STATUS, ctx -> request.setContext(ctx).build());
  }

  /** Returns a broker's busiest clients, or those of one topic unless that is empty. */
  public CompletableFuture<ClientListResponse> listClients(int brokerId, String topic) {
    var request = ClientListRequest.newBuilder().setTopic(topic);
    return toBroker(brokerId, Api.CLIENT_LIST, ctx -> request.setContext(ctx).build());
  }

  /** Changes or reports a broker's log levels. */
  public CompletableFuture<LogLevelResponse> logLevel(int brokerId, LogLevelRequest request) {
    return toBroker(brokerId, Api.LOG_LEVEL, ctx -> request.toBuilder().setContext(ctx).build());
  }

  /** Returns a broker's status, with what other retention limits would do to a topic. */
  public CompletableFuture<BrokerStatusResponse> planRetention(
      int brokerId, String topic, TopicSettings settings) {
    var request =
        BrokerStatusRequest.newBuilder().setSegmentsOf(topic).setPlannedSettings(settings);
    return toBroker(brokerId, Api.BROKER_STATUS, ctx -> request.setContext(ctx).build());
  }

  /**
   * Returns the status of one replica, including its recent terms and elections. The response lists
   * no replica if the broker has none in that Raft group, or the user may not describe its topic.
   */
  public CompletableFuture<BrokerStatusResponse> replicaHistory(int brokerId, String raftGroup) {
    var request = BrokerStatusRequest.newBuilder().setHistoryOf(raftGroup);
    return toBroker(brokerId, Api.BROKER_STATUS, ctx -> request.setContext(ctx).build());
  }

  /** Returns one broker's view of all brokers and topics, even if it is older than the client's. */
  public CompletableFuture<MetadataResponse> brokerMetadata(int brokerId) {
    var request = MetadataRequest.newBuilder();
    return toBroker(
        brokerId,
        Api.METADATA,
        ctx -> request.setContext(ctx.toBuilder().clearMetadataIndex()).build());
  }

  /** Returns a consumer group's members, their notes and the state of its partitions. */
  public CompletableFuture<GroupDetails> describeGroup(String group) {
    return context.callbacks().deliver(admin.groups().details(group));
  }

  /** Returns a group's state in each partition, also where it has no offset. */
  public CompletableFuture<Map<TopicPartition, OffsetFetchResult>> groupOffsets(
      String group, List<TopicPartition> partitions) {
    return admin.groups().offsets(Checks.anyGroupName(group), partitions, context.newDeadline());
  }

  CompletableFuture<ClaimResult> claim(String group, TopicPartition partition, long epoch) {
    String member = UUID.randomUUID().toString();
    return admin.groups().claim(group, member, partition, epoch, context.newDeadline());
  }

  /** Sends a commit, in which only the partition is missing. */
  CompletableFuture<Void> commit(String group, TopicPartition partition, CommitPartition commit) {
    return admin
        .groups()
        .commit(group, Map.of(partition, commit.getOffset()), commit, context.newDeadline());
  }

  /**
   * Deletes a group, or fails with GROUP_ACTIVE if it had a member or a commit within this time.
   */
  public CompletableFuture<Integer> deleteGroupIfIdle(String group, Duration idle) {
    return admin.groups().delete(group, false, idle);
  }

  /** Returns the state of every consumer group in one partition, sorted by group name. */
  public CompletableFuture<List<OffsetFetchResult>> groupsAt(TopicPartition partition) {
    return groupsAt(partition, 0);
  }

  /**
   * Like {@link #groupsAt(TopicPartition)}, with the first 1,000 processed ranges from an offset
   * on.
   */
  public CompletableFuture<List<OffsetFetchResult>> groupsAt(
      TopicPartition partition, long processedFrom) {
    var groups =
        admin.groups().groupsAt(partition, processedFrom, new ArrayList<>(), context.newDeadline());
    return context.callbacks().deliver(groups);
  }

  /** Makes every partition of a topic forget the producers that have been idle for this long. */
  public CompletableFuture<Void> expireProducers(TopicDescription topic, Duration idle) {
    var template =
        DeleteRecordsPartition.newBuilder().setProducersIdleMillis(idle.toMillis()).build();
    var results =
        context
            .requests()
            .toLeaders(
                AdminImpl.DELETE_RECORDS,
                Offsets.partitions(topic),
                context.newDeadline(),
                (tp, id) ->
                    template.toBuilder().setTopicId(id).setPartition(tp.partition()).build());
    return context.callbacks().deliver(Futures.all(results).thenApply(all -> null));
  }

  /** Asks a broker to read its replica and return digests for comparison with other replicas. */
  public CompletableFuture<PartitionDigestsResponse> digests(
      int brokerId, PartitionDigestsRequest request) {
    return toBroker(
        brokerId, Api.PARTITION_DIGESTS, ctx -> request.toBuilder().setContext(ctx).build());
  }

  /** Reports how much of a corrupt replica is intact, or discards the rest. */
  public CompletableFuture<PartitionSalvageResponse> salvage(
      int brokerId, PartitionSalvageRequest request) {
    return toBroker(
        brokerId, Api.PARTITION_SALVAGE, ctx -> request.toBuilder().setContext(ctx).build());
  }

  /**
   * Reports on a Raft group that has lost its majority or, if the request names the cluster id,
   * restarts it from this broker's replica. Records stored only on the failed brokers are lost.
   */
  public CompletableFuture<RecoverGroupResponse> recoverGroup(
      int brokerId, RecoverGroupRequest request) {
    RequestDriver.Request withContext = ctx -> request.toBuilder().setContext(ctx).build();
    // A broker whose metadata replica is damaged lists no brokers, not even itself.
    return viewWith(brokerId)
        .thenCompose(
            known ->
                known.brokers().isEmpty()
                    ? changeMetadata(Api.RECOVER_GROUP, withContext)
                    : toBroker(brokerId, Api.RECOVER_GROUP, withContext));
  }

  /** Quarantines a replica's data and starts a resync. The other replicas must form a majority. */
  public CompletableFuture<Void> rebuildReplica(TopicPartition tp, int brokerId) {
    var request =
        RebuildReplicaRequest.newBuilder().setTopic(tp.topic()).setPartition(tp.partition());
    return toBroker(brokerId, Api.REBUILD_REPLICA, ctx -> request.setContext(ctx).build())
        .thenApply(response -> null);
  }

  /** Returns the faults that a broker injects into peer traffic. Needs {@code faults.allowed}. */
  public CompletableFuture<List<PeerFaults>> networkFaults(int brokerId) {
    return networkFaults(brokerId, NetworkFaultsRequest.newBuilder());
  }

  /** Replaces a broker's injected faults until it restarts. An empty collection removes them. */
  public CompletableFuture<List<PeerFaults>> setNetworkFaults(
      int brokerId, Collection<PeerFaults> faults) {
    var request = NetworkFaultsRequest.newBuilder().setAction(FaultsAction.FAULTS_REPLACE);
    return networkFaults(brokerId, request.addAllFaults(faults));
  }

  public CompletableFuture<List<PeerFaults>> networkFaults(
      int brokerId, NetworkFaultsRequest.Builder request) {
    return toBroker(brokerId, Api.NETWORK_FAULTS, ctx -> request.setContext(ctx).build())
        .thenApply(NetworkFaultsResponse::getFaultsList);
  }

  /** Sends any request to a partition's leader. {@code entry} receives the topic id. */
  public <E, T> CompletableFuture<T> toLeader(
      TopicPartition partition,
      PartitionCall.Format<E, ?, T> format,
      Function<ByteString, E> entry) {
    var result = context.requests().toLeader(format, partition, context.newDeadline(), entry);
    return context.callbacks().deliver(result);
  }

  /** Sends any request to the coordinator. */
  public <R extends Message> CompletableFuture<R> toCoordinator(
      Api<R> api, RequestDriver.Request request) {
    var response = context.requests().toCoordinator(api, context.newDeadline(), request);
    return context.callbacks().deliver(response);
  }

  /**
   * Sends a request with a payload, and returns the payload of the response. The future completes
   * on the event loop.
   */
  public CompletableFuture<ByteBuffer> exchange(
      int brokerId,
      Api<BareResponse> api,
      RequestDriver.Request request,
      ByteBuffer payload,
      Duration timeout) {
    CompletableFuture<ByteBuffer> result = new CompletableFuture<>();
    var handler =
        new ResponseHandler<BareResponse>() {
          @Override
          public void onResponse(BareResponse response, ByteBuf bytes) {
            context.metadata().advanceIndex(response.getContext().getMetadataIndex());
            result.complete(ByteBuffer.wrap(ByteBufUtil.getBytes(bytes)));
          }

          @Override
          public void onFailure(MillraceException failure) {
            result.completeExceptionally(failure);
          }
        };
    long millis = timeout.toMillis();
    return viewWith(brokerId)
        .thenCompose(
            view -> {
              Message header = request.apply(context.metadata().context(millis));
              ByteBuf bytes = Unpooled.wrappedBuffer(payload);
              connections()
                  .send(address(view, brokerId), brokerId, api, header, bytes, millis, handler);
              return result;
            });
  }

  /** Repeats idempotent requests after retriable errors, until the request timeout. */
  public <T> CompletableFuture<T> repeat(String description, Supplier<CompletableFuture<T>> steps) {
    return context.requests().repeat(description, context.newDeadline(), steps);
  }

  /** Computes moves that would balance the given topics, or all topics if none is given. */
  public CompletableFuture<List<PartitionMove>> planReassignment(Collection<String> topics) {
    return reassign(
        ReassignRequest.newBuilder().setAction(ReassignAction.REASSIGN_PLAN).addAllTopics(topics));
  }

  /** Records new target brokers for partitions. The replicas move in the background. */
  public CompletableFuture<List<PartitionMove>> reassign(Collection<PartitionMove> moves) {
    var request = ReassignRequest.newBuilder().setAction(ReassignAction.REASSIGN_APPLY);
    return reassign(request.addAllPartitions(moves));
  }

  /** Cancels the unfinished moves of the given partitions, or all moves if none is given. */
  public CompletableFuture<Void> cancelReassignment(Collection<TopicPartition> partitions) {
    var request = ReassignRequest.newBuilder().setAction(ReassignAction.REASSIGN_CANCEL);
    for (TopicPartition tp : partitions) {
      request.addPartitionsBuilder().setTopic(tp.topic()).setPartition(tp.partition());
    }
    return reassign(request).thenApply(moves -> null);
  }

  private CompletableFuture<List<PartitionMove>> reassign(ReassignRequest.Builder request) {
    return changeMetadata(Api.REASSIGN, ctx -> request.setContext(ctx).build())
        .thenApply(ReassignResponse::getPartitionsList);
  }

  /** Starts draining a broker, cancels the drain, or removes a drained, stopped broker. */
  public CompletableFuture<Void> decommission(int brokerId, DecommissionAction action) {
    Checks.atLeast("brokerId", brokerId, 1);
    var request = DecommissionRequest.newBuilder().setBroker(brokerId).setAction(action);
    return changeMetadata(Api.DECOMMISSION, ctx -> request.setContext(ctx).build())
        .thenApply(response -> null);
  }

  /** Records that a broker should lead nothing, or may lead again. The leaders move afterwards. */
  public CompletableFuture<Void> demote(int brokerId, boolean demoted) {
    var request = DemoteRequest.newBuilder().setBroker(brokerId).setDemoted(demoted);
    return changeMetadata(Api.DEMOTE, ctx -> request.setContext(ctx).build())
        .thenApply(response -> null);
  }

  private <R extends Message> CompletableFuture<R> changeMetadata(
      Api<R> api, RequestDriver.Request request) {
    return context.callbacks().deliver(admin.toAnyBroker(api, context.newDeadline(), request));
  }

  private <R extends Message> CompletableFuture<R> toBroker(
      int id, Api<R> api, RequestDriver.Request request) {
    Checks.atLeast("brokerId", id, 1);
    Deadline deadline = context.newDeadline();
    CompletableFuture<R> result =
        viewWith(id)
            .thenCompose(
                known ->
                    context.requests().toBroker(id, address(known, id), api, deadline, request));
    return context.callbacks().deliver(result);
  }

  private CompletableFuture<ClusterView> viewWith(int brokerId) {
    ClusterView cached = context.metadata().view();
    return cached.broker(brokerId) != null
        ? CompletableFuture.completedFuture(cached)
        : context.metadata().refresh();
  }

  private static BrokerAddress address(ClusterView view, int id) {
    if (view.broker(id) == null) {
      // Not necessarily misuse: the broker may still be registering.
      throw new MillraceException(
          ErrorCode.UNREACHABLE,
          "no broker has id " + id + "; the ids are " + new TreeSet<>(view.brokers().keySet()));
    }
    return requireNonNull(view.broker(id));
  }
}
