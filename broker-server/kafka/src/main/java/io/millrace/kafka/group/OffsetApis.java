package io.millrace.kafka.group;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.Permission;
import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Account;
import io.millrace.broker.limit.Limit;
import io.millrace.kafka.protocol.Caller;
import io.millrace.kafka.protocol.Futures;
import io.millrace.kafka.protocol.HashTables;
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
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetCommitRequestData.OffsetCommitRequestPartition;
import org.apache.kafka.common.message.OffsetCommitResponseData;
import org.apache.kafka.common.message.OffsetCommitResponseData.OffsetCommitResponsePartition;
import org.apache.kafka.common.message.OffsetCommitResponseData.OffsetCommitResponseTopic;
import org.apache.kafka.common.message.OffsetDeleteRequestData;
import org.apache.kafka.common.message.OffsetDeleteRequestData.OffsetDeleteRequestTopic;
import org.apache.kafka.common.message.OffsetDeleteResponseData;
import org.apache.kafka.common.message.OffsetDeleteResponseData.OffsetDeleteResponsePartition;
import org.apache.kafka.common.message.OffsetDeleteResponseData.OffsetDeleteResponseTopic;
import org.apache.kafka.common.message.OffsetFetchRequestData;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestGroup;
import org.apache.kafka.common.message.OffsetFetchRequestData.OffsetFetchRequestTopics;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponseGroup;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponsePartitions;
import org.apache.kafka.common.message.OffsetFetchResponseData.OffsetFetchResponseTopics;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.OffsetFetchRequest;
import org.apache.kafka.common.requests.OffsetFetchResponse;
import org.jspecify.annotations.Nullable;

/**
 * Handles OffsetCommit, OffsetFetch and OffsetDelete. A commit or a deletion arrives on the
 * coordinator thread, with the caller authorized for the group but not for the topics.
 */
record OffsetApis(KafkaCoordinator coordinator) {

  private static final long NO_OFFSET = -1;

  /** From this version, clients retry an error in one partition of OffsetFetch (KIP-447). */
  private static final int FIRST_VERSION_WITH_UNSTABLE = 7;

  /** From this version, OffsetCommit has an error code of its own for a missing group (KIP-848). */
  private static final int FIRST_VERSION_WITH_GROUP_ID_NOT_FOUND = 9;

  /** The valid entries of a request, and the setters for their error codes in the response. */
  private static final class Writes {
    private final Map<PartitionKey, Optional<CommittedOffset>> offsets = new HashMap<>();
    private final List<Map.Entry<PartitionKey, Consumer<Short>>> setters = new ArrayList<>();

    void add(PartitionKey partition, Optional<CommittedOffset> offset, Consumer<Short> setter) {
      offsets.put(partition, offset);
      setters.add(Map.entry(partition, setter));
    }

    CompletableFuture<Void> applyTo(ReplicatedGroup group) {
      return group.write(offsets).thenAccept(this::report);
    }

    private void report(Map<PartitionKey, Errors> errors) {
      for (var setter : setters) {
        setter.getValue().accept(requireNonNull(errors.get(setter.getKey())).code());
      }
    }
  }

  CompletableFuture<OffsetCommitResponseData> commit(
      KafkaRequest<OffsetCommitRequestData> request) {
    OffsetCommitRequestData data = request.data();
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
    if (writes.setters.isEmpty()) {
      return CompletableFuture.completedFuture(response); // A rejected commit creates no group.
    }
    try {
      return writes.applyTo(admit(request, writes)).thenApply(done -> response);
    } catch (ApiException e) {
      // As in Kafka, a partition's own error takes precedence over that of the group.
      writes.setters.forEach(each -> each.getValue().accept(Errors.forException(e).code()));
      return CompletableFuture.completedFuture(response);
    }
  }

  /** Returns the group, or throws unless the sender may commit to it now. */
  private ReplicatedGroup admit(KafkaRequest<OffsetCommitRequestData> request, Writes writes) {
    OffsetCommitRequestData data = request.data();
    coordinator.checkName(data.groupId());
    if (data.generationIdOrMemberEpoch() >= 0 && coordinator.entry(data.groupId()) == null) {
      throw request.version() < FIRST_VERSION_WITH_GROUP_ID_NOT_FOUND
          ? Errors.ILLEGAL_GENERATION.exception()
          : Errors.GROUP_ID_NOT_FOUND.exception();
    }
    var group =
        coordinator.acquire(data.groupId(), request.caller().user(), Errors.UNKNOWN_MEMBER_ID);
    group.checkCommit(
        data.memberId(),
        data.groupInstanceId(),
        data.generationIdOrMemberEpoch(),
        request.connection().id(),
        writes.offsets.keySet());
    group.reserveOffsets(writes.offsets.keySet());
    group.renewOffsetsIfDue();
    return group.replicated;
  }

  private OffsetCommitResponsePartition commit(
      Caller caller, String topic, OffsetCommitRequestPartition item, Writes writes) {
    var result = new OffsetCommitResponsePartition().setPartitionIndex(item.partitionIndex());
    PartitionKey partition = coordinator.resolve(topic, item.partitionIndex());
    String metadata = Objects.requireNonNullElse(item.committedMetadata(), "");
    long offset = item.committedOffset();
    Errors problem = checkCommit(caller, topic, partition, metadata);
    if (problem != Errors.NONE) {
      result.setErrorCode(problem.code());
    } else if (offset == NO_OFFSET) {
      // Some clients commit this to reset a group.
      writes.add(requireNonNull(partition), Optional.empty(), result::setErrorCode);
    } else {
      writes.add(
          requireNonNull(partition),
          Optional.of(
              new CommittedOffset(offset, Math.max(-1, item.committedLeaderEpoch()), metadata)),
          result::setErrorCode);
    }
    return result;
  }

  /** Checks one entry of a commit. The partition is null if it does not exist. */
  static Errors checkCommit(
      Caller caller, String topic, @Nullable PartitionKey partition, String metadata) {
    if (!caller.authorize(Permission.TOPIC_READ, topic)) {
      return Errors.TOPIC_AUTHORIZATION_FAILED;
    }
    if (partition == null) {
      return Errors.UNKNOWN_TOPIC_OR_PARTITION;
    }
    return metadata.length() > Limit.COMMIT_METADATA_CHARS.max()
        ? Errors.OFFSET_METADATA_TOO_LARGE
        : Errors.NONE;
  }

  /**
   * Reads one group at a time, because each read can take the user's whole budget. Reading changes
   * nothing, so a member's epoch is not checked.
   */
  CompletableFuture<OffsetFetchResponseData> fetch(KafkaRequest<OffsetFetchRequestData> request) {
    short version = request.version();
    if (version < OffsetFetchRequest.BATCH_MIN_VERSION) {
      return fetchGroup(request, onlyGroup(request.data()))
          .thenApply(group -> new OffsetFetchResponse.Builder(group).build(version).data());
    }
    Set<String> seen = new HashSet<>();
    return Futures.oneAtATime(
            request.data().groups().stream().filter(group -> seen.add(group.groupId())).toList(),
            group ->
                Futures.orError(
                        () -> fetchGroup(request, group),
                        error -> new OffsetFetchResponseGroup().setErrorCode(error.error().code()))
                    .thenApply(result -> result.setGroupId(group.groupId())))
        .thenApply(new OffsetFetchResponseData()::setGroups);
  }

  /** Converts a request from before version 8, which names one group. */
  private static OffsetFetchRequestGroup onlyGroup(OffsetFetchRequestData data) {
    var group = new OffsetFetchRequestGroup().setGroupId(data.groupId());
    if (data.topics() == null) {
      return group.setTopics(null);
    }
    for (var topic : data.topics()) {
      var converted = new OffsetFetchRequestTopics().setName(topic.name());
      group.topics().add(converted.setPartitionIndexes(topic.partitionIndexes()));
    }
    return group;
  }

  private CompletableFuture<OffsetFetchResponseGroup> fetchGroup(
      KafkaRequest<OffsetFetchRequestData> request, OffsetFetchRequestGroup group) {
    request.caller().require(Permission.GROUP_DESCRIBE, group.groupId());
    return coordinator.submit(() -> read(request, group.groupId(), group.topics()));
  }

  /** Reads the offsets of the given topics, or of all if that is null. */
  private CompletableFuture<OffsetFetchResponseGroup> read(
      KafkaRequest<OffsetFetchRequestData> request,
      String name,
      List<OffsetFetchRequestTopics> topics) {
    Caller caller = request.caller();
    Account reader = request.connection().account();
    var group = coordinator.get(name);
    if (topics == null) {
      return coordinator
          .read(group, coordinator.state().partitionKeys(), reader)
          .thenApply(
              read ->
                  fetchResponse(
                      request,
                      visibleByTopic(caller, listed(name, read, request.version())),
                      read));
    }
    Map<String, Set<Integer>> requested = new LinkedHashMap<>();
    Set<PartitionKey> partitions = new HashSet<>();
    for (var topic : topics) {
      requested
          .computeIfAbsent(topic.name(), absent -> new LinkedHashSet<>())
          .addAll(topic.partitionIndexes());
      topic
          .partitionIndexes()
          .forEach(index -> partitions.add(coordinator.resolve(topic.name(), index)));
    }
    partitions.remove(null);
    return coordinator
        .read(group, partitions, reader)
        .thenApply(
            read -> {
              if (request.version() < FIRST_VERSION_WITH_UNSTABLE && !read.unknown().isEmpty()) {
                throw Errors.COORDINATOR_LOAD_IN_PROGRESS.exception();
              }
              return fetchResponse(request, requested, read);
            });
  }

  /**
   * Returns the partitions to report in a listing of all offsets. Without a list of the used
   * partitions, an unavailable one is reported only if the group is seen to use its topic.
   */
  private Set<PartitionKey> listed(String name, ReplicatedGroup.Offsets read, short version) {
    Set<PartitionKey> listed = new HashSet<>(read.offsets().keySet());
    Set<UUID> topics = listed.stream().map(PartitionKey::topicId).collect(Collectors.toSet());
    ConsumerGroupEntry entry = coordinator.entry(name);
    if (entry != null && version >= FIRST_VERSION_WITH_UNSTABLE) {
      boolean hasList = entry.used().isKnown();
      Predicate<UUID> isUsed =
          id -> hasList || topics.contains(id) || entry.topics().containsKey(id);
      read.unknown().stream().filter(each -> isUsed.test(each.topicId())).forEach(listed::add);
    }
    return listed;
  }

  private Map<String, Set<Integer>> visibleByTopic(Caller caller, Set<PartitionKey> partitions) {
    Map<String, Set<Integer>> byTopic = new TreeMap<>();
    for (PartitionKey partition : partitions) {
      TopicEntry topic = coordinator.state().topic(partition.topicId());
      if (topic != null && caller.allows(Permission.TOPIC_DESCRIBE, topic.name())) {
        byTopic.computeIfAbsent(topic.name(), name -> new TreeSet<>()).add(partition.partition());
      }
    }
    return byTopic;
  }

  private OffsetFetchResponseGroup fetchResponse(
      KafkaRequest<OffsetFetchRequestData> request,
      Map<String, Set<Integer>> partitions,
      ReplicatedGroup.Offsets read) {
    Caller caller = request.caller();
    var response = new OffsetFetchResponseGroup();
    for (var topic : partitions.entrySet()) {
      var results = new OffsetFetchResponseTopics().setName(topic.getKey());
      response.topics().add(results);
      boolean allowed = caller.authorize(Permission.TOPIC_DESCRIBE, topic.getKey());
      for (int index : topic.getValue()) {
        var result =
            new OffsetFetchResponsePartitions()
                .setPartitionIndex(index)
                .setCommittedOffset(NO_OFFSET);
        results.partitions().add(result);
        PartitionKey partition = coordinator.resolve(topic.getKey(), index);
        CommittedOffset offset = read.offsets().get(partition);
        if (!allowed) {
          result.setErrorCode(Errors.TOPIC_AUTHORIZATION_FAILED.code());
        } else if (read.unknown().contains(partition)
            || (request.data().requireStable() && read.staged().contains(partition))) {
          result.setErrorCode(Errors.UNSTABLE_OFFSET_COMMIT.code());
        } else if (offset != null) {
          result
              .setCommittedOffset(offset.offset())
              .setMetadata(offset.metadata())
              .setCommittedLeaderEpoch(offset.leaderEpoch());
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
    ClassicGroup membership = coordinator.get(name).membership;
    if (membership.members().stream().anyMatch(each -> membership.topics(each).isEmpty())) {
      throw Errors.NON_EMPTY_GROUP.exception(); // Its members are not consumers.
    }
    request.caller().audit("delete offsets of group " + name);
    return Futures.oneAtATime(
            request.data().topics(), topic -> delete(request.caller(), name, topic))
        .thenApply(
            topics -> {
              var response = new OffsetDeleteResponseData();
              HashTables.fill(response.topics(), topics);
              return response;
            });
  }

  private CompletableFuture<OffsetDeleteResponseTopic> delete(
      Caller caller, String group, OffsetDeleteRequestTopic topic) {
    boolean allowed = caller.authorize(Permission.TOPIC_READ, topic.name());
    List<OffsetDeleteResponsePartition> results = new ArrayList<>();
    Set<PartitionKey> existing = new HashSet<>();
    for (var item : topic.partitions()) {
      var result = new OffsetDeleteResponsePartition().setPartitionIndex(item.partitionIndex());
      results.add(result);
      PartitionKey partition = coordinator.resolve(topic.name(), item.partitionIndex());
      if (!allowed) {
        result.setErrorCode(Errors.TOPIC_AUTHORIZATION_FAILED.code());
      } else if (partition == null) {
        result.setErrorCode(Errors.UNKNOWN_TOPIC_OR_PARTITION.code());
      } else {
        existing.add(partition);
      }
    }
    TopicEntry entry = coordinator.state().topic(topic.name());
    CompletableFuture<Errors> deleted =
        entry == null || existing.isEmpty()
            ? CompletableFuture.completedFuture(Errors.UNKNOWN_TOPIC_OR_PARTITION)
            : coordinator.deleteOffsets(group, entry, existing);
    return deleted.thenApply(
        error -> {
          results.stream()
              .filter(each -> each.errorCode() == Errors.NONE.code())
              .forEach(each -> each.setErrorCode(error.code()));
          var response = new OffsetDeleteResponseTopic().setName(topic.name());
          HashTables.fill(response.partitions(), results);
          return response;
        });
  }
}
