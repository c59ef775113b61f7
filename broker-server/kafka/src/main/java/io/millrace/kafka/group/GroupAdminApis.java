package io.millrace.kafka.group;

import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaRequest;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.GroupState;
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

/** Handles ListGroups, DescribeGroups and DeleteGroups, for native and Kafka groups alike. */
record GroupAdminApis(KafkaCoordinator coordinator, int brokerId) {

  private static final String GROUP_TYPE = "classic";

  /** Older versions describe a missing group as dead (KIP-1043). */
  private static final int FIRST_VERSION_WITH_NOT_FOUND = 6;

  /** Clients merge the lists of all brokers, so only the coordinator reports groups. */
  CompletableFuture<ListGroupsResponseData> list(KafkaRequest<ListGroupsRequestData> request) {
    int coordinatorId = coordinator.brokerId();
    if (coordinatorId == 0) {
      throw Errors.COORDINATOR_NOT_AVAILABLE.exception();
    }
    if (coordinatorId != brokerId || !matches(request.data().typesFilter(), GROUP_TYPE)) {
      return completedFuture(new ListGroupsResponseData());
    }
    return coordinator.submit(
        () -> completedFuture(listInStates(request.caller(), request.data().statesFilter())));
  }

  private ListGroupsResponseData listInStates(Caller caller, List<String> states) {
    var response = new ListGroupsResponseData();
    for (ConsumerGroupEntry entry : coordinator.state().groups().values()) {
      DescribedGroup group = description(entry);
      if (matches(states, group.groupState())
          && (caller.allows(Permission.CLUSTER_DESCRIBE, "")
              || caller.allows(Permission.GROUP_DESCRIBE, entry.name()))) {
        var listed = new ListedGroup().setGroupId(entry.name()).setGroupType(GROUP_TYPE);
        listed.setProtocolType(group.protocolType()).setGroupState(group.groupState());
        response.groups().add(listed);
      }
    }
    return response;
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
      DescribedGroup group = entry == null ? missing(name, request.version()) : description(entry);
      if (request.data().includeAuthorizedOperations() && group.errorCode() == Errors.NONE.code()) {
        group.setAuthorizedOperations(
            request.caller().authorizedOperations(ResourceType.GROUP, name));
      }
      response.groups().add(group);
    }
    return response;
  }

  private DescribedGroup description(ConsumerGroupEntry entry) {
    if (!entry.members().isEmpty()) {
      return GroupDescriptions.toKafka(entry, coordinator.state());
    }
    return GroupDescriptions.toKafka(entry.name(), coordinator.get(entry.name()).membership);
  }

  private static DescribedGroup missing(String name, short version) {
    var group = new DescribedGroup().setGroupId(name).setGroupState(GroupState.DEAD.toString());
    if (version >= FIRST_VERSION_WITH_NOT_FOUND) {
      group.setErrorCode(Errors.GROUP_ID_NOT_FOUND.code());
      group.setErrorMessage("Group " + name + " does not exist");
    }
    return group;
  }

  /** Deletes one group at a time, because each deletion reads every partition. */
  CompletableFuture<DeleteGroupsResponseData> delete(
      KafkaRequest<DeleteGroupsRequestData> request) {
    var response = new DeleteGroupsResponseData();
    CompletableFuture<?> previous = completedFuture(null);
    for (String name : new LinkedHashSet<>(request.data().groupsNames())) {
      var result = new DeletableGroupResult().setGroupId(name);
      response.results().add(result);
      previous =
          previous
              .thenCompose(done -> deleteGroup(request, name))
              .handle((done, failure) -> result.setErrorCode(Futures.errorCode(failure)));
    }
    return previous.thenApply(done -> response);
  }

  private CompletableFuture<Void> deleteGroup(KafkaRequest<?> request, String name) {
    Caller caller = request.caller();
    caller.require(Permission.GROUP_DELETE, name);
    caller.audit("delete group " + name);
    return coordinator.submit(() -> coordinator.delete(name, request.connection().account()));
  }
}
