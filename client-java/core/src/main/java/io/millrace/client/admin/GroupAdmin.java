package io.millrace.client.admin;

import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;

/**
 * Lists, describes, resets and deletes consumer groups.
 *
 * <pre>{@code
 * for (GroupAdmin.Group group : client.admin().groups().list().join().groups()) {
 *   System.out.println(group.name() + " lags by " + group.lagRecords() + " records");
 * }
 * }</pre>
 *
 * <p>Threading, timeouts and errors are as in {@link Admin}. Every operation is safe to repeat
 * after an unknown outcome. While all brokers respond, {@link #list} and {@link #describe} wait up
 * to a fifth of the request timeout for a missing leader, and then report it with the other
 * results.
 */
public interface GroupAdmin {

  /** Lists all groups, sorted by name. */
  CompletableFuture<Listing> list();

  /**
   * Returns a group's members, offsets and lag, or fails with the code UNKNOWN_GROUP. While a
   * partition cannot be read, any group may have offsets there, so the result has errors instead.
   */
  CompletableFuture<Description> describe(String group);

  /**
   * Overwrites committed offsets. No member can join in the meantime. Fails with the code
   * GROUP_ACTIVE if the group has members.
   *
   * @param force removes and fences the members instead of failing; they rejoin afterwards
   * @return the new committed offsets
   */
  CompletableFuture<Map<TopicPartition, Long>> reset(
      String group, Map<TopicPartition, Long> offsets, boolean force);

  /**
   * Deletes a group and its offsets. The partitions that it has used must be available. Calling it
   * again completes an interrupted deletion.
   *
   * @param force as for {@link #reset}
   * @return the number of partitions that stored state for the group
   */
  CompletableFuture<Integer> delete(String group, boolean force);

  /**
   * Deletes a group's offsets in one topic, and returns the number of partitions that had one. The
   * group may keep running. Fails with the code GROUP_ACTIVE if a member subscribes to the topic.
   */
  CompletableFuture<Integer> deleteOffsets(String group, String topic);

  /** The state of a group's membership. */
  enum State {
    /** The coordinator did not report the group. */
    UNKNOWN,
    /** The group has no members. */
    EMPTY,
    /** Every member owns its assigned partitions. */
    STABLE,
    /** Some partitions are waiting for their previous owner to release them. */
    REBALANCING
  }

  /**
   * The result of {@link #list}.
   *
   * @param brokerErrors why data is missing: one message per broker that failed to respond, or one
   *     for missing leaders. Empty if nothing is missing, even while a broker is down.
   */
  record Listing(List<Group> groups, List<String> brokerErrors) {}

  /**
   * A summary of one group.
   *
   * @param partitions the number of partitions that the group has committed in or has yet to start
   * @param lagRecords the number of unprocessed records in those partitions
   * @param lagTime the age of the oldest unprocessed record
   * @param retentionLeft the time until retention may delete an unprocessed record, if ever
   * @param idleTime the time since the group last had a member or committed, or zero if that is
   *     unknown. It does not cover the commits in unavailable partitions.
   */
  record Group(
      String name,
      State state,
      int members,
      int partitions,
      long lagRecords,
      Duration lagTime,
      Optional<Duration> retentionLeft,
      Duration idleTime) {}

  /**
   * The result of {@link #describe}.
   *
   * @param partitions the partitions with a committed offset
   * @param errors why data is missing: one message per broker or partition that could not be read
   */
  record Description(
      String group,
      State state,
      List<Member> members,
      Map<TopicPartition, PartitionLag> partitions,
      List<String> errors) {}

  /**
   * A member of a group.
   *
   * @param instanceId the id of a static member, otherwise empty
   */
  record Member(
      String memberId,
      String instanceId,
      String clientId,
      String host,
      List<TopicPartition> assignment) {}

  /** A group's progress in one partition. Lag is defined as in {@link Group}. */
  record PartitionLag(
      CommittedOffset committed, long highWatermark, long lagRecords, Duration lagTime) {}
}
