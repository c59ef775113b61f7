package com.alipay.sofa.jraft.core;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.entity.PeerId;

/**
 * Restarts replicators that JRaft has lost track of.
 *
 * <p>JRaft retries the replicators that failed to start, but clears that list when it begins a
 * leadership transfer. If the transfer fails, those followers receive nothing until the next
 * election. The list is accessible only from this package.
 */
public final class ForgottenReplicators {

  private ForgottenReplicators() {}

  /** Starts the member's replicator if it is missing on the leader. Takes the node's lock. */
  public static void start(ReplicatorGroup group, PeerId member, boolean learner) {
    if (!group.contains(member)) {
      ((ReplicatorGroupImpl) group)
          .getFailureReplicators()
          .putIfAbsent(member, learner ? ReplicatorType.Learner : ReplicatorType.Follower);
      group.checkReplicator(member, true);
    }
  }
}
