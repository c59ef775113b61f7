package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.ControlLoop;
import java.util.function.IntPredicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the two control loops that change the cluster. One changes the membership of the Raft groups
 * that this broker leads. The other is active only on the metadata leader, where it drains brokers
 * and raises the feature level.
 */
public final class ClusterController implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(ClusterController.class);

  private static final long UPGRADE_RETRY_MILLIS = 250;
  private static final long COMMAND_MILLIS = 5000;

  private final MetadataRaftGroup metadataGroup;
  private final MetadataService metadata;
  private final ControlLoop membershipLoop;
  private final ControlLoop leaderLoop;

  /**
   * Creates the loops without starting them.
   *
   * @param up whether a broker is reachable
   */
  public ClusterController(
      BrokerExecutors executors,
      MetadataRaftGroup metadataGroup,
      LeaderDirectory leaders,
      MetadataService metadata,
      MembershipDriver membership,
      IntPredicate up) {
    this.metadataGroup = metadataGroup;
    this.metadata = metadata;
    DecommissionDriver decommission = new DecommissionDriver(metadataGroup, metadata, leaders, up);
    membershipLoop = new ControlLoop(executors, "membership", membership::pass);
    leaderLoop =
        new ControlLoop(
            executors, "controller", () -> Math.min(upgradeFeatureLevel(), decommission.pass()));
    metadataGroup.addListener(membershipLoop::wake);
    metadataGroup.addListener(leaderLoop::wake);
    leaders.addListener(membershipLoop::wake);
  }

  public void start() {
    membershipLoop.start();
    leaderLoop.start();
  }

  /**
   * Raises the feature level once all registered brokers support a higher one. Until then, a
   * rolling upgrade can be reverted.
   *
   * @return the delay until the next check, in milliseconds
   */
  private long upgradeFeatureLevel() throws InterruptedException {
    MetadataState state = metadataGroup.state();
    int supported = state.brokers().stream().mapToInt(BrokerEntry::maxFeatureLevel).min().orElse(0);
    // This broker may not have registered its own level yet.
    int level = Math.min(supported, MetadataState.MAX_FEATURE_LEVEL);
    if (level <= state.featureLevel()) {
      return Long.MAX_VALUE;
    }
    if (metadataGroup.isFresh()
        && metadata.submitAndWait(MetadataCommands.setFeatureLevel(level), COMMAND_MILLIS).isOk()) {
      LOG.info("Raised the feature level to {}", level);
    }
    return UPGRADE_RETRY_MILLIS;
  }

  @Override
  public void close() {
    membershipLoop.closeNow();
    leaderLoop.closeNow();
  }
}
