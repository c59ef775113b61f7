package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sets targets that follow from the state of the brokers, on the one broker that leads the metadata
 * group: what a broker has that is being decommissioned goes to others, a part at a time, and the
 * metadata group has voters that stay.
 *
 * <p>It keeps nothing: the next leader comes to the same targets, and setting one twice changes
 * nothing.
 *
 * <p>Threads: {@link #pass} on one thread, which waits for the metadata group.
 */
public final class DecommissionDriver {

  /**
   * Partitions that change at once because of brokers that go. One whose change cannot go on now
   * does not count: it could be for ever, and hold up the others.
   */
  static final int AT_ONCE = 24;

  static final long BUSY_MILLIS = 500;
  static final long IDLE_MILLIS = 10_000;
  private static final long COMMAND_MILLIS = 5000;

  private static final Logger LOG = LoggerFactory.getLogger(DecommissionDriver.class);

  private final MetadataGroup group;
  private final MetadataService metadata;
  private final LeaderDirectory leaders;
  private final IntPredicate up;

  /**
   * @param up whether a broker can be reached now; true of this one
   */
  public DecommissionDriver(
      MetadataGroup group, MetadataService metadata, LeaderDirectory leaders, IntPredicate up) {
    this.group = group;
    this.metadata = metadata;
    this.leaders = leaders;
    this.up = up;
  }

  /**
   * @return milliseconds after which the next pass is due without any change
   */
  public long pass() throws InterruptedException {
    if (!group.isFresh()) {
      return IDLE_MILLIS;
    }
    MetadataState state = group.state();
    Map<RaftGroupId, List<Integer>> targets = targets(state);
    if (targets.isEmpty()) {
      return IDLE_MILLIS; // The end of a move is a change of the metadata, which wakes this.
    }
    submit(MetadataCommands.setTargets(state, targets));
    return BUSY_MILLIS;
  }

  Map<RaftGroupId, List<Integer>> targets(MetadataState state) {
    Map<RaftGroupId, List<Integer>> targets = new TreeMap<>();
    if (state.brokers().stream().anyMatch(BrokerEntry::draining)) {
      long changing = state.groupKeys().stream().filter(key -> goesOn(state, key)).count();
      targets.putAll(ReassignmentPlanner.drain(state, AT_ONCE - changing, up));
    }
    ReassignmentPlanner.metadataVoters(state, up)
        .ifPresent(voters -> targets.put(RaftGroupId.METADATA, voters));
    return targets;
  }

  /** It changes, and neither its leader nor anybody who shall stay is away. */
  private boolean goesOn(MetadataState state, RaftGroupId key) {
    PartitionEntry group = state.group(key);
    return !key.isMetadata()
        && group.isChanging()
        && up.test(leaders.leader(key.topicId(), key.partition()).broker())
        && group.voters().stream().allMatch(replica -> up.test(replica.broker()));
  }

  private void submit(MetadataCommand command) throws InterruptedException {
    try {
      MetadataResult result =
          metadata.submit(command, COMMAND_MILLIS).get(2 * COMMAND_MILLIS, TimeUnit.MILLISECONDS);
      if (!MetadataResults.isDone(result)) {
        // Something changed since the plan was made; the next pass makes another.
        LOG.info("targets were not set: {}", result.getErrorText());
      }
    } catch (ExecutionException | TimeoutException e) {
      LOG.warn("targets were perhaps not set", e);
    }
  }
}
