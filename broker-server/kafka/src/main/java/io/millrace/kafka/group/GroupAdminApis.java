package io.millrace.kafka.group;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.kafka.protocol.ApiErrors;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.HashTables;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.kafka.share.ShareGroups;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.message.ConsumerGroupDescribeRequestData;
import org.apache.kafka.common.message.ConsumerGroupDescribeResponseData;
import org.apache.kafka.common.message.DeleteGroupsRequestData;
import org.apache.kafka.common.message.DeleteGroupsResponseData;
import org.apache.kafka.common.message.DeleteGroupsResponseData.DeletableGroupResult;
import org.apache.kafka.common.message.DescribeGroupsRequestData;
import org.apache.kafka.common.message.DescribeGroupsResponseData;
import org.apache.kafka.common.message.DescribeGroupsResponseData.DescribedGroup;
import org.apache.kafka.common.message.ListGroupsRequestData;
import org.apache.kafka.common.message.ListGroupsResponseData;
import org.apache.kafka.common.message.ListGroupsResponseData.ListedGroup;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.resource.ResourceType;

/** Lists, describes and deletes groups: those of native clients, of Kafka consumers and queues. */
record GroupAdminApis(KafkaCoordinator coordinator, ShareGroups shares, int brokerId) {

  /** Older versions describe a missing group as dead (KIP-1043). */
  private static final int FIRST_VERSION_WITH_NOT_FOUND = 6;

  /** Clients merge the lists of all brokers, so only the coordinator reports groups. */
  CompletableFuture<ListGroupsResponseData> list(KafkaRequest<ListGroupsRequestData> request) {
    int coordinatorId = coordinator.brokerId();
    if (coordinatorId == 0) {
      throw Errors.COORDINATOR_NOT_AVAILABLE.exception();
    }
    if (coordinatorId != brokerId) {
      return completedFuture(new ListGroupsResponseData());
    }
    return coordinator.submit(() -> completedFuture(listVisible(request.caller(), request.data())));
  }

  private ListGroupsResponseData listVisible(Caller caller, ListGroupsRequestData request) {
    List<ListedGroup> groups = new ArrayList<>();
    coordinator.state().groups().values().forEach(entry -> groups.add(listing(entry)));
    shares
        .list()
        .forEach(
            (name, state) -> groups.add(listing(name, GroupType.SHARE, "share", state.toString())));
    groups.removeIf(
        group ->
            !matches(request.statesFilter(), group.groupState())
                || !matches(request.typesFilter(), group.groupType())
                || !(caller.allows(Permission.CLUSTER_DESCRIBE, "")
                    || caller.allows(Permission.GROUP_DESCRIBE, group.groupId())));
    return new ListGroupsResponseData().setGroups(groups);
  }

  private ListedGroup listing(ConsumerGroupEntry entry) {
    if (entry.usesConsumerProtocol()) {
      String state = GroupDescriptions.stateOf(coordinator.get(entry.name())).toString();
      return listing(entry.name(), GroupType.CONSUMER, ConsumerProtocol.PROTOCOL_TYPE, state);
    }
    DescribedGroup group = description(entry);
    return listing(entry.name(), GroupType.CLASSIC, group.protocolType(), group.groupState());
  }

  private static ListedGroup listing(String name, GroupType type, String protocol, String state) {
    return new ListedGroup()
        .setGroupId(name)
        .setGroupType(type.toString().toLowerCase(Locale.ROOT))
        .setProtocolType(protocol)
        .setGroupState(state);
  }

  private static boolean matches(List<String> filter, String value) {
    return filter.isEmpty() || filter.stream().anyMatch(value::equalsIgnoreCase);
  }

  CompletableFuture<DescribeGroupsResponseData> describe(
      KafkaRequest<DescribeGroupsRequestData> request) {
    return coordinator.submit(() -> completedFuture(describeAll(request)));
  }

  private DescribeGroupsResponseData describeAll(KafkaRequest<DescribeGroupsRequestData> request) {
    var response = new DescribeGroupsResponseData();
    for (String name : new LinkedHashSet<>(request.data().groups())) {
      if (!request.caller().authorize(Permission.GROUP_DESCRIBE, name)) {
        short denied = Errors.GROUP_AUTHORIZATION_FAILED.code();
        response.groups().add(new DescribedGroup().setGroupId(name).setErrorCode(denied));
        continue;
      }
      ConsumerGroupEntry entry = coordinator.entry(name);
      // Newer clients then use ConsumerGroupDescribe. Older ones cannot, so they get a description.
      boolean isOtherKind =
          entry != null
              && entry.usesConsumerProtocol()
              && request.version() >= FIRST_VERSION_WITH_NOT_FOUND;
      DescribedGroup group =
          entry == null || isOtherKind ? missing(name, request.version()) : description(entry);
      if (request.data().includeAuthorizedOperations() && group.errorCode() == Errors.NONE.code()) {
        group.setAuthorizedOperations(
            request.caller().authorizedOperations(ResourceType.GROUP, name));
      }
      response.groups().add(group);
    }
    return response;
  }

  private DescribedGroup description(ConsumerGroupEntry entry) {
    if (!entry.members().isEmpty() || entry.usesConsumerProtocol()) {
      return GroupDescriptions.toKafka(entry, coordinator.state());
    }
    return GroupDescriptions.toKafka(entry.name(), coordinator.get(entry.name()).membership);
  }

  private static DescribedGroup missing(String name, short version) {
    var group = new DescribedGroup().setGroupId(name).setGroupState(GroupState.DEAD.toString());
    if (version >= FIRST_VERSION_WITH_NOT_FOUND) {
      var error = ApiErrors.of(Errors.GROUP_ID_NOT_FOUND, "There is no classic group " + name);
      group.setErrorCode(error.error().code()).setErrorMessage(error.message());
    }
    return group;
  }

  /** Clients try this first, and fall back to DescribeGroups if the group is not found. */
  CompletableFuture<ConsumerGroupDescribeResponseData> describeConsumerGroups(
      KafkaRequest<ConsumerGroupDescribeRequestData> request) {
    return Futures.oneAtATime(
            new LinkedHashSet<>(request.data().groupIds()),
            name ->
                Futures.orError(
                        () -> describeConsumerGroup(request, name),
                        error ->
                            new ConsumerGroupDescribeResponseData.DescribedGroup()
                                .setErrorCode(error.error().code())
                                .setErrorMessage(error.message()))
                    .thenApply(group -> group.setGroupId(name)))
        .thenApply(new ConsumerGroupDescribeResponseData()::setGroups);
  }

  private CompletableFuture<ConsumerGroupDescribeResponseData.DescribedGroup> describeConsumerGroup(
      KafkaRequest<ConsumerGroupDescribeRequestData> request, String name) {
    Caller caller = request.caller();
    caller.require(Permission.GROUP_DESCRIBE, name);
    return coordinator.submit(
        () -> {
          ConsumerGroupEntry entry = coordinator.entry(name);
          if (entry == null || !entry.usesConsumerProtocol()) {
            boolean exists = entry != null || shares.exists(name);
            throw Errors.GROUP_ID_NOT_FOUND.exception(
                "Group " + name + (exists ? " is not a consumer group." : " not found."));
          }
          var group = GroupDescriptions.toKafka(coordinator.get(name), coordinator.state(), caller);
          if (request.data().includeAuthorizedOperations()) {
            group.setAuthorizedOperations(caller.authorizedOperations(ResourceType.GROUP, name));
          }
          return completedFuture(group);
        });
  }

  /** Deletes one group at a time, because each deletion reads every partition. */
  CompletableFuture<DeleteGroupsResponseData> delete(
      KafkaRequest<DeleteGroupsRequestData> request) {
    var response = new DeleteGroupsResponseData();
    HashTables.fill(
        response.results(),
        request.data().groupsNames().stream()
            .distinct()
            .map(name -> new DeletableGroupResult().setGroupId(name))
            .toList());
    CompletableFuture<?> previous = completedFuture(null);
    for (DeletableGroupResult result : response.results()) {
      previous =
          previous
              .thenCompose(done -> deleteGroup(request, result.groupId()))
              .handle((done, failure) -> result.setErrorCode(Futures.errorCode(failure)));
    }
    return previous.thenApply(done -> response);
  }

  private CompletableFuture<Void> deleteGroup(KafkaRequest<?> request, String name) {
    Caller caller = request.caller();
    if (shares.exists(name) && coordinator.entry(name) == null) {
      return shares.delete(caller, name);
    }
    caller.require(Permission.GROUP_DELETE, name);
    caller.audit("delete group " + name);
    return coordinator.submit(() -> coordinator.delete(name, request.connection().account()));
  }
}
