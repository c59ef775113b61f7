package io.millrace.kafka.group;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.common.Account;
import io.millrace.broker.limit.Limit;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.KafkaRequest;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetCommitResponseData;
import org.apache.kafka.common.message.OffsetCommitResponseData.OffsetCommitResponsePartition;
import org.apache.kafka.common.message.OffsetCommitResponseData.OffsetCommitResponseTopic;
import org.apache.kafka.common.message.OffsetDeleteRequestData;
import org.apache.kafka.common.message.OffsetDeleteResponseData;
import org.apache.kafka.common.message.OffsetDeleteResponseData.OffsetDeleteResponsePartition;
import org.apache.kafka.common.message.OffsetDeleteResponseData.OffsetDeleteResponsePartitionCollection;
import org.apache.kafka.common.message.OffsetDeleteResponseData.OffsetDeleteResponseTopic;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponsePartition;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponseTopic;
import org.apache.kafka.common.protocol.Errors;

/**
 * Handles OffsetCommit, OffsetFetch and OffsetDelete on the coordinator thread. The caller is
 * already authorized for the group, but not for the topics.
 */
record OffsetApis(KafkaCoordinator coordinator) {

  private static final long NO_OFFSET = -1;

  /** The valid entries of a request, and the setters for their error codes in the response. */
  private static final class Writes {
    private final Map<GroupPartition, Optional<OffsetAndMetadata>> offsets = new HashMap<>();
    private final List<Map.Entry<GroupPartition, Consumer<Short>>> setters = new ArrayList<>();

    void add(GroupPartition partition, Optional<OffsetAndMetadata> offset, Consumer<Short> setter) {
      offsets.put(partition, offset);
      setters.add(Map.entry(partition, setter));
    }

    CompletableFuture<Void> applyTo(ReplicatedGroup group) {
      return group
          .write(offsets)
          .thenAccept(
              errors ->
                  setters.forEach(
                      each -> each.getValue().accept(errors.get(each.getKey()).code())));
    }
  }

  CompletableFuture<OffsetCommitResponseData> commit(
      KafkaRequest<OffsetCommitRequestData> request) {
    OffsetCommitRequestData data = request.data();
    var group =
        coordinator.acquire(data.groupId(), request.caller().user(), Errors.UNKNOWN_MEMBER_ID);
    group.membership.checkCommit(
        data.memberId(),
        data.groupInstanceId(),
        data.generationIdOrMemberEpoch(),
        request.connection().id());
    var response = new OffsetCommitResponseData();
    Writes writes = new Writes();
    for (var topic : data.topics()) {
      var results =
          topic.partitions().stream()
              .map(item -> commit(request.caller(), topic.name(), item, writes))
              .toList();
      response
          .topics()
          .add(new OffsetCommitResponseTopic().setName(topic.name()).setPartitions(results));
    }
    return writes.applyTo(group.replicated).thenApply(done -> response);
  }

  private OffsetCommitResponsePartition commit(
      Caller caller, String topic, OffsetCommitRequestPartition item, Writes writes) {
    var result = new OffsetCommitResponsePartition().setPartitionIndex(item.partitionIndex());
    GroupPartition partition = resolve(topic, item.partitionIndex());
    String metadata = Objects.requireNonNullElse(item.committedMetadata(), "");
    long offset = item.committedOffset();
    if (!caller.authorize(Permission.TOPIC_READ, topic)) {
      result.setErrorCode(Errors.TOPIC_AUTHORIZATION_FAILED.code());
    } else if (partition == null) {
      result.setErrorCode(Errors.UNKNOWN_TOPIC_OR_PARTITION.code());
    } else if (metadata.length() > Limit.COMMIT_METADATA_CHARS.max()) {
      result.setErrorCode(Errors.OFFSET_METADATA_TOO_LARGE.code());
    } else if (offset < 0) {
      // Clients read any negative offset as "none", and some commit one to reset a group.
      writes.add(partition, Optional.empty(), result::setErrorCode);
    } else {
      writes.add(
          partition, Optional.of(new OffsetAndMetadata(offset, metadata)), result::setErrorCode);
    }
    return result;
  }

  CompletableFuture<OffsetFetchResponseData> fetch(KafkaRequest<OffsetFetchRequestData> request) {
    Caller caller = request.caller();
    Account reader = request.connection().account();
    var group = coordinator.get(request.data().groupId());
    if (request.data().topics() == null) {
      return coordinator
          .readAll(group, reader)
          .thenApply(
              offsets -> fetchResponse(caller, visibleByTopic(caller, offsets.keySet()), offsets));
    }
    Map<String, Set<Integer>> requested = new LinkedHashMap<>();
    Set<GroupPartition> partitions = new HashSet<>();
    for (var topic : request.data().topics()) {
      requested
          .computeIfAbsent(topic.name(), name -> new LinkedHashSet<>())
          .addAll(topic.partitionIndexes());
      topic.partitionIndexes().forEach(index -> partitions.add(resolve(topic.name(), index)));
    }
    partitions.remove(null);
    return coordinator
        .read(group, partitions, reader)
        .thenApply(offsets -> fetchResponse(caller, requested, offsets));
  }

  private Map<String, Set<Integer>> visibleByTopic(Caller caller, Set<GroupPartition> partitions) {
    Map<String, Set<Integer>> byTopic = new TreeMap<>();
    for (GroupPartition partition : partitions) {
      TopicEntry topic = coordinator.state().topic(partition.topicId());
      if (topic != null && caller.allows(Permission.TOPIC_DESCRIBE, topic.name())) {
        byTopic.computeIfAbsent(topic.name(), name -> new TreeSet<>()).add(partition.partition());
      }
    }
    return byTopic;
  }

  private OffsetFetchResponseData fetchResponse(
      Caller caller,
      Map<String, Set<Integer>> partitions,
      Map<GroupPartition, OffsetAndMetadata> offsets) {
    var response = new OffsetFetchResponseData();
    for (var topic : partitions.entrySet()) {
      var results = new OffsetFetchResponseTopic().setName(topic.getKey());
      response.topics().add(results);
      boolean allowed = caller.authorize(Permission.TOPIC_DESCRIBE, topic.getKey());
      for (int index : topic.getValue()) {
        var result =
            new OffsetFetchResponsePartition()
                .setPartitionIndex(index)
                .setCommittedOffset(NO_OFFSET);
        results.partitions().add(result);
        OffsetAndMetadata offset = offsets.get(resolve(topic.getKey(), index));
        if (!allowed) {
          result.setErrorCode(Errors.TOPIC_AUTHORIZATION_FAILED.code());
        } else if (offset != null) {
          result.setCommittedOffset(offset.offset()).setMetadata(offset.metadata());
        }
      }
    }
    return response;
  }

  CompletableFuture<OffsetDeleteResponseData> delete(
      KafkaRequest<OffsetDeleteRequestData> request) {
    String name = request.data().groupId();
    coordinator.checkName(name);
    if (coordinator.entry(name) == null) {
      throw Errors.GROUP_ID_NOT_FOUND.exception();
    }
    var group = coordinator.acquire(name, request.caller().user(), Errors.NON_EMPTY_GROUP);
    Set<String> subscribed = new HashSet<>();
    for (ClassicMember member : group.membership.members()) {
      group.membership.topics(member).orElseThrow(Errors.NON_EMPTY_GROUP::exception).stream()
          .filter(topic -> coordinator.state().topic(topic) != null)
          .forEach(subscribed::add);
    }
    request.caller().audit("delete offsets of group " + request.data().groupId());
    var response = new OffsetDeleteResponseData();
    Writes writes = new Writes();
    for (var topic : request.data().topics()) {
      var results = new OffsetDeleteResponseTopic().setName(topic.name());
      // Avoid a resize, which takes cubic time if keys collide.
      results.setPartitions(
          new OffsetDeleteResponsePartitionCollection(topic.partitions().size() + 1));
      response.topics().add(results);
      for (var item : topic.partitions()) {
        var result = new OffsetDeleteResponsePartition().setPartitionIndex(item.partitionIndex());
        results.partitions().add(result);
        GroupPartition partition = resolve(topic.name(), item.partitionIndex());
        if (!request.caller().authorize(Permission.TOPIC_READ, topic.name())) {
          result.setErrorCode(Errors.TOPIC_AUTHORIZATION_FAILED.code());
        } else if (partition == null) {
          result.setErrorCode(Errors.UNKNOWN_TOPIC_OR_PARTITION.code());
        } else if (subscribed.contains(topic.name())) {
          result.setErrorCode(Errors.GROUP_SUBSCRIBED_TO_TOPIC.code());
        } else {
          writes.add(partition, Optional.empty(), result::setErrorCode);
        }
      }
    }
    return writes.applyTo(group.replicated).thenApply(done -> response);
  }

  /** Returns the partition, or null if it does not exist. */
  private GroupPartition resolve(String name, int index) {
    TopicEntry topic = coordinator.state().topic(name);
    return topic == null || topic.partition(index) == null
        ? null
        : new GroupPartition(topic.id(), index);
  }
}
