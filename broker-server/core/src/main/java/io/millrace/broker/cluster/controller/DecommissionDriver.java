package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reassigns replicas away from draining brokers and keeps the metadata group supplied with voters.
 * It is active only on the metadata leader.
 *
 * <p>The driver is stateless, so a new leader continues where the old one stopped. {@link #pass}
 * runs on one thread and may block.
 */
public record DecommissionDriver(
    MetadataRaftGroup metadataGroup,
    MetadataService metadata,
    LeaderDirectory leaders,
    IntPredicate up) {

  /**
   * Maximum number of concurrent reassignments. Stalled ones do not count, so they cannot block the
   * rest.
   */
  static final int MAX_CONCURRENT_MOVES = 24;

  static final long BUSY_MILLIS = 500;
  static final long IDLE_MILLIS = 10_000;
  private static final long COMMAND_MILLIS = 5000;

  private static final Logger LOG = LoggerFactory.getLogger(DecommissionDriver.class);

  /** Submits the next reassignments, and returns the delay until the next pass in milliseconds. */
  public long pass() throws InterruptedException {
    if (!metadataGroup.isFresh()) {
      return IDLE_MILLIS;
    }
    MetadataState state = metadataGroup.state();
    Map<RaftGroupId, List<Integer>> targets = targets(state);
    if (targets.isEmpty()) {
      // A metadata change triggers a pass, but a future voter that comes up does not.
      boolean awaitsVoter = ReassignmentPlanner.metadataVoters(state, id -> true).isPresent();
      return awaitsVoter ? BUSY_MILLIS : IDLE_MILLIS;
    }
    // A full broker can reject the partitions' moves. That must not keep a metadata voter missing.
    List<Integer> voters = targets.remove(RaftGroupId.METADATA);
    if (voters != null) {
      submit(state, Map.of(RaftGroupId.METADATA, voters));
    }
    if (!targets.isEmpty()) {
      submit(state, targets);
    }
    return BUSY_MILLIS;
  }

  private void submit(MetadataState state, Map<RaftGroupId, List<Integer>> targets)
      throws InterruptedException {
    Status status =
        metadata.submitAndWait(MetadataCommands.setTargets(state, targets), COMMAND_MILLIS);
    if (status instanceof Failure error) {
      LOG.info("Failed to reassign replicas, will retry: {}", error.message());
    }
  }

  Map<RaftGroupId, List<Integer>> targets(MetadataState state) {
    Map<RaftGroupId, List<Integer>> targets = new TreeMap<>();
    if (state.brokers().stream().anyMatch(BrokerEntry::draining)) {
      long changing =
          state.raftGroupIds().stream().filter(key -> isProgressing(state, key)).count();
      targets.putAll(ReassignmentPlanner.drain(state, MAX_CONCURRENT_MOVES - changing, up));
    }
    ReassignmentPlanner.metadataVoters(state, up)
        .ifPresent(voters -> targets.put(RaftGroupId.METADATA, voters));
    return targets;
  }

  /** Returns whether a partition is being reassigned and its leader and target voters are up. */
  private boolean isProgressing(MetadataState state, RaftGroupId key) {
    PartitionEntry entry = state.existingRaftGroup(key);
    return !key.isMetadata()
        && entry.isChanging()
        && up.test(leaders.leader(key.topicId(), key.partition()).broker())
        && entry.voters().stream().allMatch(replica -> up.test(replica.broker()));
  }
}
