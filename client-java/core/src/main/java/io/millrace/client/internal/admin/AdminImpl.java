package io.millrace.client.internal.admin;

import com.google.protobuf.Message;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.SecurityAdmin;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.admin.TransactionAdmin;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.PartitionCall;
import io.millrace.client.internal.metadata.RequestDriver;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.DeleteRecordsPartition;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.DeleteRecordsResult;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.OffsetRange;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.protocol.message.TopicSettings;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Implements {@link Admin} on top of the {@link RequestDriver}. */
public final class AdminImpl implements Admin {

  public static final PartitionCall.Format<DeleteRecordsPartition, ?, DeleteRecordsResult>
      DELETE_RECORDS =
          new PartitionCall.Format<>(
              Api.DELETE_RECORDS,
              (ctx, entries) ->
                  DeleteRecordsRequest.newBuilder()
                      .setContext(ctx)
                      .addAllPartitions(entries)
                      .build(),
              DeleteRecordsResponse::getResultsList,
              DeleteRecordsResult::getError);

  final ClientContext context;
  private final RequestDriver requests;
  private final GroupAdminImpl groups;
  private final TopicLookups topics;

  public AdminImpl(ClientContext context) {
    this.context = context;
    this.requests = context.requests();
    this.groups = new GroupAdminImpl(context);
    this.topics = new TopicLookups(context);
  }

  /** Returns the threads and connections of the client, for the diagnosis module. */
  public ClientContext context() {
    return context;
  }

  @Override
  public CompletableFuture<TopicDescription> createTopic(TopicSpec spec) {
    TopicSettings settings = Conversions.settings(Checks.notNull("spec", spec));
    return deliver(
        create(spec.name(), settings, context.newDeadline()).thenApply(Conversions::topic));
  }

  private CompletableFuture<TopicInfo> create(
      String name, TopicSettings settings, Deadline deadline) {
    var request = CreateTopicRequest.newBuilder().setName(name).setSettings(settings);
    return requests.toAnyBroker(
        Api.CREATE_TOPIC,
        deadline,
        ctx -> request.setContext(ctx).build(),
        response -> cacheTopic(response.getTopic()));
  }

  @Override
  public CompletableFuture<TopicDescription> declareTopic(TopicSpec spec) {
    TopicSettings settings = Conversions.settings(Checks.notNull("spec", spec));
    Deadline deadline = context.newDeadline();
    CompletableFuture<TopicInfo> found =
        Declarations.findOrCreate(
            requests,
            deadline,
            () -> findTopic(spec.name(), deadline),
            () -> create(spec.name(), settings, deadline));
    return deliver(
        found.thenApply(
            topic -> {
              Declarations.check(settings, topic);
              return Conversions.topic(topic);
            }));
  }

  @Override
  public CompletableFuture<QueueAdmin.Description> declareQueue(QueueSpec spec) {
    return new QueueAdminImpl(this).declare(spec);
  }

  @Override
  public CompletableFuture<Void> deleteTopic(String name) {
    Deadline deadline = context.newDeadline();
    return deliver(findTopic(name, deadline).thenCompose(topic -> delete(topic, deadline)));
  }

  /**
   * Names the topic by id, so that a delayed request cannot delete a later topic of the same name.
   */
  private CompletableFuture<Void> delete(TopicInfo topic, Deadline deadline) {
    var request =
        DeleteTopicRequest.newBuilder().setName(topic.getName()).setTopicId(topic.getId());
    return toAnyBroker(Api.DELETE_TOPIC, deadline, ctx -> request.setContext(ctx).build())
        .thenAccept(response -> {});
  }

  @Override
  public CompletableFuture<TopicDescription> alterTopic(String name, TopicChange change) {
    TopicChanges changes = Conversions.changes(Checks.notNull("change", change));
    Deadline deadline = context.newDeadline();
    return deliver(findTopic(name, deadline).thenCompose(topic -> alter(topic, changes, deadline)));
  }

  private CompletableFuture<TopicDescription> alter(
      TopicInfo topic, TopicChanges changes, Deadline deadline) {
    var request = AlterTopicRequest.newBuilder().setName(topic.getName()).setTopicId(topic.getId());
    return requests.toAnyBroker(
        Api.ALTER_TOPIC,
        deadline,
        ctx -> request.setChanges(changes).setContext(ctx).build(),
        response -> Conversions.topic(cacheTopic(response.getTopic())));
  }

  private TopicInfo cacheTopic(TopicInfo topic) {
    context.metadata().updateTopic(topic);
    return topic;
  }

  @Override
  public CompletableFuture<List<String>> listTopics() {
    return deliver(
        requests.toAnyBroker(
            Api.METADATA,
            context.newDeadline(),
            ctx -> MetadataRequest.newBuilder().setContext(ctx).build(),
            all -> all.getTopicsList().stream().map(TopicInfo::getName).sorted().toList()));
  }

  @Override
  public CompletableFuture<TopicDescription> describeTopic(String name) {
    return deliver(findTopic(name, context.newDeadline()).thenApply(Conversions::topic));
  }

  CompletableFuture<TopicInfo> findTopic(String name, Deadline deadline) {
    return topics.find(Checks.topicName(name), deadline);
  }

  @Override
  public CompletableFuture<ClusterDescription> describeCluster() {
    return deliver(groups.describeCluster(context.newDeadline()));
  }

  @Override
  public CompletableFuture<Map<TopicPartition, OffsetAndTime>> listOffsets(
      Collection<TopicPartition> partitions, OffsetSpec spec) {
    Checks.notNull("spec", spec);
    Checks.notNull("partitions", partitions);
    return deliver(context.offsets().lookUp(partitions, spec, context.newDeadline()));
  }

  @Override
  public CompletableFuture<Long> deleteRecords(TopicPartition partition, long before) {
    Checks.notNull("partition", partition);
    Checks.atLeast("before", before, 0);
    var entry =
        DeleteRecordsPartition.newBuilder().setPartition(partition.partition()).setBefore(before);
    var result =
        requests.toLeader(
            DELETE_RECORDS, partition, context.newDeadline(), id -> entry.setTopicId(id).build());
    return deliver(result.thenApply(DeleteRecordsResult::getLogStartOffset));
  }

  @Override
  public CompletableFuture<Map<TopicPartition, CommittedOffset>> committedOffsets(
      String group, Collection<TopicPartition> partitions) {
    Checks.notNull("partitions", partitions);
    return deliver(groups.committed(Checks.anyGroupName(group), partitions, context.newDeadline()));
  }

  @Override
  public CompletableFuture<Void> markProcessed(
      String group, TopicPartition partition, long below, List<ProcessedRange> above) {
    CommitPartition.Builder template = CommitPartition.newBuilder();
    for (ProcessedRange range : Checks.notNull("above", above)) {
      template.addProcessed(OffsetRange.newBuilder().setFirst(range.first()).setEnd(range.end()));
    }
    Map<TopicPartition, Long> offsets = Map.of(Checks.notNull("partition", partition), below);
    return deliver(
        groups.commit(
            Checks.anyGroupName(group), offsets, template.build(), context.newDeadline()));
  }

  @Override
  public GroupAdminImpl groups() {
    return groups;
  }

  @Override
  public QueueAdmin queues() {
    return new QueueAdminImpl(this);
  }

  @Override
  public TransactionAdmin transactions() {
    return new TransactionAdminImpl(this);
  }

  @Override
  public SecurityAdmin security() {
    return new SecurityAdminImpl(this);
  }

  /** Calls {@link RequestDriver#toAnyBroker}, and returns the whole response. */
  public <R extends Message> CompletableFuture<R> toAnyBroker(
      Api<R> api, Deadline deadline, RequestDriver.Request request) {
    return requests.toAnyBroker(api, deadline, request, response -> response);
  }

  <T> CompletableFuture<T> deliver(CompletableFuture<T> result) {
    return context.callbacks().deliver(result);
  }
}
