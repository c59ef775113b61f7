package io.millrace.client.admin;

import io.millrace.client.TopicPartition;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.DecommissionAction;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.PeerFaults;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/**
 * Topics, offsets and the state of the cluster.
 *
 * <p>Threads: any; futures complete on the client's callback thread.
 *
 * <p>Errors: every call ends within the request timeout. Reads are repeated at other brokers.
 * Creating and deleting are repeated only while they certainly did not happen; an outcome of
 * UNKNOWN means: look with {@link #describeTopic}.
 */
public interface Admin {

  CompletableFuture<TopicDescription> createTopic(TopicSpec spec);

  CompletableFuture<Void> deleteTopic(String name);

  /** Changes settings; brokers follow within about a second. Returns the topic as it is then. */
  CompletableFuture<TopicDescription> alterTopic(String name, TopicChange change);

  /** Names, sorted. */
  CompletableFuture<List<String>> listTopics();

  /** Fails with {@link io.millrace.client.errors.UnknownTopicException}. */
  CompletableFuture<TopicDescription> describeTopic(String name);

  CompletableFuture<ClusterDescription> describeCluster();

  /** What one broker knows of itself; it is asked directly. */
  CompletableFuture<BrokerStatusResponse> brokerStatus(int brokerId);

  /** As {@link #brokerStatus(int)}, with every segment of the replicas of one topic. */
  CompletableFuture<BrokerStatusResponse> brokerStatus(int brokerId, String segmentsOf);

  /** What could be kept of a replica that waits for entries; or the decision to keep no more. */
  CompletableFuture<PartitionSalvageResponse> salvage(
      int brokerId, PartitionSalvageRequest request);

  /** What one broker's replica holds, as digests of runs of entries; it reads all of them. */
  CompletableFuture<PartitionDigestsResponse> digests(
      int brokerId, PartitionDigestsRequest request);

  /**
   * Brokers and all topics as one broker knows them; it is asked directly and answers also when it
   * is behind what this client has seen. Which of several answers is the newest: that with the
   * highest metadata index in its context.
   */
  CompletableFuture<MetadataResponse> brokerMetadata(int brokerId);

  /**
   * The faults that one broker makes in the network between itself and others, by command; for
   * tests. REFUSED unless the broker's configuration says faults.allowed=true.
   */
  CompletableFuture<List<PeerFaults>> networkFaults(int brokerId);

  /**
   * Puts these faults in the place of all that the broker makes; none = a sound network. They last
   * until replaced or until the broker ends. Clients are not affected. Returns what is in force
   * then.
   */
  CompletableFuture<List<PeerFaults>> setNetworkFaults(int brokerId, Collection<PeerFaults> faults);

  CompletableFuture<Map<TopicPartition, OffsetAndTime>> listOffsets(
      Collection<TopicPartition> partitions, OffsetSpec spec);

  /**
   * Removes the records of a partition below an offset, for good and on all its replicas; they can
   * be read no more when this is done, and their files are deleted some time later. Asking for what
   * is gone already is no error.
   *
   * @param before first offset that stays, at most the committed end; {@link #listOffsets} with
   *     {@link OffsetSpec#latest} tells where that is
   * @return the first offset that can be read now, at least {@code before}
   */
  CompletableFuture<Long> deleteRecords(TopicPartition partition, long before);

  /** What a group has stored at these partitions; those without a committed offset are missing. */
  CompletableFuture<Map<TopicPartition, CommittedOffset>> committedOffsets(
      String group, Collection<TopicPartition> partitions);

  /**
   * Adds to what a group has processed at a partition, without being its member; nothing is taken
   * back. Refused while a member holds the partition.
   *
   * @param below everything below is processed; 0 = nothing new
   * @param above further records; ascending, apart from each other
   */
  CompletableFuture<Void> markProcessed(
      String group, TopicPartition partition, long below, List<ProcessedRange> above);

  /** Consumer groups. */
  GroupAdmin groups();

  /**
   * What would even out the replicas of these topics (none named = all) over the brokers; nothing
   * is changed.
   */
  CompletableFuture<List<PartitionMove>> planReassignment(Collection<String> topics);

  /**
   * Sets which brokers shall have these partitions; of each move topic, partition and {@code to}
   * count. Done when that is recorded; brokers follow by themselves, and {@link #brokerMetadata}
   * shows replicas that leave until they have.
   */
  CompletableFuture<List<PartitionMove>> reassign(Collection<PartitionMove> moves);

  /** Takes changes back that are under way; no partition named = all of them. */
  CompletableFuture<Void> cancelReassignment(Collection<TopicPartition> partitions);

  /**
   * Makes a broker lose what it has, to others ({@code DECOMMISSION_BEGIN}), keep it after all, or
   * be forgotten, when it has nothing left and is stopped. Done when recorded.
   */
  CompletableFuture<Void> decommission(int brokerId, DecommissionAction action);

  /**
   * Throws away what a replica of a broker has, which is set aside, and fills it again from the
   * others. REFUSED unless a majority of the partition's replicas has everything without it. Done
   * when the filling has begun.
   */
  CompletableFuture<Void> rebuildReplica(TopicPartition partition, int brokerId);

  /**
   * What is left of a partition that lost a majority of its replicas, or with a cluster id: makes
   * it go on with that, and gives up what only the lost brokers had. The broker is one that has a
   * replica.
   *
   * @param request of which topic (empty = the metadata group), partition, cluster id and lost
   *     brokers count
   */
  CompletableFuture<RecoverGroupResponse> recoverGroup(int brokerId, RecoverGroupRequest request);

  /**
   * @param timestampMillis of the record found by time, -1 = none
   * @param term of the leader that answered
   */
  record OffsetAndTime(long offset, long timestampMillis, long term) {}
}
