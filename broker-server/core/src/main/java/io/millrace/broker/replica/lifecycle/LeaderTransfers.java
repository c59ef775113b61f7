package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.peer.LaggingBrokers;
import io.millrace.broker.peer.PeerLinks;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.SlowBrokers;
import io.millrace.broker.replica.Replica;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntPredicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Transfers partition leadership to other brokers. A transfer first rejects new writes and drains
 * those in flight. Otherwise a failed transfer could reject one batch and then accept the same
 * producer's next batch.
 *
 * <p>Also transfers all leaderships while the local disk is hung. Raft would never depose such a
 * leader, because heartbeats need no disk. Likewise, it transfers the leadership of the metadata
 * away from a failed link; see {@link PeerLinks}. A broker that does not keep up as a follower
 * gives up its leaderships too. One that does not keep up as a leader gives up the busy ones; see
 * {@link SlowBrokers}.
 *
 * <p>Threading: thread-safe. Transfers take the node lock, so they run on a dedicated thread.
 */
public final class LeaderTransfers implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(LeaderTransfers.class);

  private static final long DRAIN_MILLIS = 3000;
  private static final long POLL_MILLIS = 5;

  /** Exceeds the drain timeout, so that transfers of one partition do not overlap. */
  private static final long CHECK_MILLIS = DRAIN_MILLIS + 1000;

  private static final long DISK_CHECK_MILLIS = 250;

  /** Why this broker gives up leaderships. */
  private enum Reason {
    /** A shutdown or a command. */
    REQUESTED,
    /** This broker cannot vote for its successor, because a vote needs the disk. */
    HUNG_DISK,
    /** This broker does not keep up as a follower. */
    LAGGING,
    /** This broker does not keep up as a leader. Its idle partitions stay. */
    SATURATED_UPLINK
  }

  private final int brokerId;
  private final LocalPartitions partitions;
  private final ReplicaManager replicas;
  private final IntPredicate canLead;
  private final PeerLinks links;
  private final LaggingBrokers lagging;
  private final SlowBrokers slow;
  private final ScheduledExecutorService worker;

  /** The result of the previous check. Worker thread only. */
  private List<Integer> betterConnected = List.of();

  /** The number of consecutive checks that found the disk hung. Worker thread only. */
  private int hungChecks;

  private long nextTransferNanos = Platform.current().nanoTime();

  public LeaderTransfers(
      BrokerExecutors executors,
      LocalPartitions partitions,
      ReplicaManager replicas,
      IntPredicate canLead,
      PeerNetwork network) {
    this.lagging = network.lagging();
    this.slow = network.slowBrokers();
    this.links = network.links();
    this.brokerId = executors.brokerId();
    this.partitions = partitions;
    this.replicas = replicas;
    this.canLead = canLead;
    this.worker = executors.newScheduler("leader-transfers", 1);
  }

  /** Without {@code balancing}, a slow broker keeps its leaderships, since none would return. */
  public void start(boolean balancing) {
    worker.scheduleWithFixedDelay(
        this::checkDisk, DISK_CHECK_MILLIS, DISK_CHECK_MILLIS, TimeUnit.MILLISECONDS);
    worker.scheduleWithFixedDelay(
        this::transferMetadataIfLinkFailed, CHECK_MILLIS, CHECK_MILLIS, TimeUnit.MILLISECONDS);
    if (balancing) {
      worker.scheduleWithFixedDelay(
          this::transferIfSlow, CHECK_MILLIS, CHECK_MILLIS, TimeUnit.MILLISECONDS);
    }
  }

  private void transferIfSlow() {
    if (replicas.isDiskHung()) {
      return; // See checkDisk.
    }
    if (slow.isSlowFollower(brokerId)) {
      transferMetadata(Reason.LAGGING);
      handOver(Reason.LAGGING, "This broker does not keep up as a follower");
    } else if (slow.ownUplinkDelaysAcks()) {
      if (handOver(Reason.SATURATED_UPLINK, "This broker's outgoing link is saturated")) {
        slow.uplinkRelieved();
      }
    }
  }

  /** Returns whether any transfer began. */
  private boolean handOver(Reason reason, String explanation) {
    int led = beginTransfers(reason).size();
    if (led > 0) {
      LOG.warn("{}; transferring leadership of {} partitions", explanation, led);
    }
    return led > 0;
  }

  /** Acts only if two checks in a row agree, because brokers notice a crash at different times. */
  private void transferMetadataIfLinkFailed() {
    List<Integer> previous = betterConnected;
    betterConnected = links.betterConnected();
    Replica metadata = replicas.running(RaftGroupId.METADATA_NAME);
    if (metadata == null || !metadata.isLeader()) {
      return;
    }
    for (int peer : betterConnected) {
      if (previous.contains(peer)
          && canLead.test(peer)
          && !slow.isSlowFollower(peer)
          && metadata.canTransferTo(peer)
          && metadata.transferLeadership(peer)) {
        LOG.warn(
            "Transferring leadership of the metadata to broker {}, which reaches more brokers",
            peer);
        return;
      }
    }
  }

  /**
   * Acts on the third check in a row that finds the disk hung, and then every {@link
   * #CHECK_MILLIS}. By then, peers that share the disk have reported it too, and are not chosen. A
   * write backlog shows that their disks work, so it needs no such wait.
   */
  private void checkDisk() {
    if (!replicas.isDiskHung()) {
      hungChecks = 0;
      return;
    }
    hungChecks++;
    long now = Platform.current().nanoTime();
    if (now - nextTransferNanos >= 0 && (hungChecks >= 3 || replicas.isDiskAboutToStallWrites())) {
      nextTransferNanos = now + TimeUnit.MILLISECONDS.toNanos(CHECK_MILLIS);
      transferFromHungDisk();
    }
  }

  private void transferFromHungDisk() {
    transferMetadata(Reason.HUNG_DISK);
    handOver(Reason.HUNG_DISK, "The disk is hung");
  }

  private void transferMetadata(Reason reason) {
    Replica metadata = replicas.running(RaftGroupId.METADATA_NAME);
    Integer to = metadata == null || !metadata.isLeader() ? null : successor(metadata, reason);
    if (metadata != null && to != null) {
      metadata.transferLeadership(to);
    }
  }

  public CompletableFuture<Status> move(LeaderBalancePlanner.Move move) {
    RaftGroupId key = move.key();
    Partition partition = partitions.find(key.topicId(), key.partition());
    Replica replica = replicas.running(ReplicaId.raftGroupName(key.topicId(), key.partition()));
    if (partition == null || replica == null || partition.leaderTerm() == 0) {
      return rejected("broker " + brokerId + " is not the leader");
    }
    if (!canLead.test(move.to())) {
      return rejected(
          "broker " + move.to() + " is not connected to " + brokerId + ", or its disk is hung");
    }
    if (!replica.canTransferTo(move.to())) {
      return rejected("the replica on broker " + move.to() + " is lagging or offline");
    }
    if (lagging.isLoading(move.to())) {
      return rejected("broker " + move.to() + " is still building its indexes");
    }
    return transfer(partition, replica, move.to());
  }

  private static CompletableFuture<Status> rejected(String reason) {
    return CompletableFuture.completedFuture(Failure.rejected(reason));
  }

  private CompletableFuture<Status> transfer(Partition partition, Replica replica, int to) {
    CompletableFuture<Void> closed = partition.closeForTransfer();
    worker.schedule(
        () -> closed.completeExceptionally(new TimeoutException()),
        DRAIN_MILLIS,
        TimeUnit.MILLISECONDS);
    return closed
        .handleAsync(
            (drained, failure) -> {
              // With a hung disk the drain may never finish. The in-flight batches have long been
              // in the Raft log, so the transfer cannot reject them and retries are deduplicated.
              boolean ready = failure == null || replicas.isDiskHung();
              if (ready && replica.transferLeadership(to)) {
                return Status.OK;
              }
              partition.cancelTransfer();
              return Failure.rejected(
                  failure == null
                      ? "the Raft group rejected the transfer"
                      : "in-flight batches were not committed within " + DRAIN_MILLIS + " ms");
            },
            worker)
        .whenComplete((result, failure) -> FatalErrorHandler.reportIfError(failure));
  }

  /** Starts transferring the metadata and partition leaderships. Used for fault injection. */
  public void transferAllInBackground() {
    worker.execute(() -> transferMetadata(Reason.REQUESTED));
    worker.execute(() -> beginTransfers(Reason.REQUESTED));
  }

  /** Transfers all partition leaderships before shutdown, waiting up to {@code maxMillis}. */
  public void transferAll(long maxMillis) throws InterruptedException {
    long deadline = Platform.current().nanoTime() + TimeUnit.MILLISECONDS.toNanos(maxMillis);
    List<Partition> led = beginTransfers(Reason.REQUESTED);
    while (led.stream().anyMatch(p -> p.leaderTerm() != 0)
        && Platform.current().nanoTime() < deadline) {
      Platform.current().sleep(TimeUnit.MILLISECONDS.toNanos(POLL_MILLIS));
    }
    long kept = led.stream().filter(p -> p.leaderTerm() != 0).count();
    LOG.info("Transferred leadership of {} of {} partitions", led.size() - kept, led.size());
  }

  /**
   * Starts a transfer for every led partition that has a successor, and returns those partitions.
   */
  private List<Partition> beginTransfers(Reason reason) {
    List<Partition> led = new ArrayList<>();
    for (Partition partition : partitions.all()) {
      if (reason == Reason.SATURATED_UPLINK && !partition.hasProposalsInFlight()) {
        continue;
      }
      Replica replica =
          replicas.running(
              ReplicaId.raftGroupName(partition.id().topicId(), partition.id().partition()));
      Integer to = replica == null || !replica.isLeader() ? null : successor(replica, reason);
      if (replica != null && to != null) {
        transfer(partition, replica, to);
        led.add(partition);
      }
    }
    return led;
  }

  /**
   * Picks a caught-up voter at random, which spreads the load and varies the choice on a retry. A
   * voter that is still loading is the last resort.
   *
   * @return the broker id, or null if no voter could be elected
   */
  private @Nullable Integer successor(Replica replica, Reason reason) {
    List<Integer> members = replica.memberBrokers();
    List<Integer> voters = members.stream().filter(b -> b != brokerId && canLead.test(b)).toList();
    boolean isSlow = reason == Reason.LAGGING || reason == Reason.SATURATED_UPLINK;
    List<Integer> candidates =
        voters.stream()
            .filter(replica::canTransferTo)
            .filter(voter -> !isSlow || wouldDoBetter(voter))
            .toList();
    if (!candidates.stream().allMatch(lagging::isLoading)) {
      candidates = candidates.stream().filter(voter -> !lagging.isLoading(voter)).toList();
    }
    int ownVote = reason == Reason.HUNG_DISK ? 0 : 1;
    return candidates.isEmpty() || voters.size() + ownVote <= members.size() / 2
        ? null
        : candidates.get(Platform.current().random().nextInt(candidates.size()));
  }

  /** Returns whether a voter would be a better leader than this slow broker. */
  private boolean wouldDoBetter(int voter) {
    return !slow.isSlowFollower(voter) && !slow.hasSlowUplink(voter);
  }

  @Override
  public void close() {
    worker.shutdownNow();
  }
}
