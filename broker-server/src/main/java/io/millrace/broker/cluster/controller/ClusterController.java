package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.WokenThread;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.replica.LocalRaftGroups;
import java.util.function.IntPredicate;
import java.util.function.LongSupplier;
import java.util.function.Predicate;

/**
 * Who is in which group: what this broker does about it as a leader of groups, and as the leader of
 * the metadata group. Woken by changes of the metadata and of leaders; idle otherwise.
 *
 * <p>Owns: two threads.
 */
public final class ClusterController
    implements MetadataGroup.Listener, LeaderDirectory.Listener, AutoCloseable {

  private final MetadataGroup group;
  private final LeaderDirectory leaders;
  private final WokenThread members;
  private final WokenThread targets;

  public ClusterController(
      int brokerId,
      MetadataGroup group,
      LeaderDirectory leaders,
      MetadataService metadata,
      LocalRaftGroups groups,
      Predicate<MetadataState> caughtUp,
      IntPredicate up,
      LongSupplier nowMillis) {
    this.group = group;
    this.leaders = leaders;
    MembershipDriver driver = new MembershipDriver(brokerId, metadata, groups, caughtUp, nowMillis);
    members = new WokenThread("membership-" + brokerId, driver::pass);
    targets =
        new WokenThread(
            "targets-" + brokerId, new DecommissionDriver(group, metadata, leaders, up)::pass);
  }

  public void start() {
    members.start();
    targets.start();
    group.addListener(this);
    leaders.addListener(this);
  }

  @Override
  public void metadataChanged() {
    members.wake();
    targets.wake();
  }

  @Override
  public void leadersChanged() {
    // Only a leader of this broker gives it anything to do.
  }

  @Override
  public void localLeaderChanged(LeaderDirectory.Key key, long term) {
    members.wake();
  }

  @Override
  public void close() {
    group.removeListener(this);
    leaders.removeListener(this);
    members.close();
    targets.close();
  }
}
