package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.LeadershipPolicy;
import io.millrace.broker.cluster.LeadershipPolicy.Relief;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.replica.Replica;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Transfers partition leadership to other brokers. A transfer first rejects new writes and drains
 * those in flight. Otherwise a failed transfer could reject one batch and then accept the same
 * producer's next batch.
 *
 * <p>Also hands over what the {@link LeadershipPolicy} says that this broker should not lead.
 *
 * <p>Threading: thread-safe. Transfers take the node lock, so they run on a dedicated thread.
 */
public final class LeaderTransfers implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(LeaderTransfers.class);

  private static final long DRAIN_MILLIS = 3000;
  private static final long POLL_MILLIS = 5;

  private static final long CHECK_MILLIS = 250;

  /** Exceeds the drain timeout, so that transfers of one partition do not overlap. */
  private static final long REPEAT_MILLIS = DRAIN_MILLIS + 1000;

  private final int brokerId;
  private final LocalPartitions partitions;
  private final ReplicaManager replicas;
  private final Supplier<LeadershipPolicy> policies;
  private final Runnable onUplinkRelieved;
  private final ScheduledExecutorService worker;

  /** For how long each relief has been needed. Worker thread only. */
  private final Map<Relief, Long> neededMillis = new EnumMap<>(Relief.class);

  /** Worker thread only. */
  private long pausedUntilNanos = Platform.current().nanoTime();

  public LeaderTransfers(
      BrokerExecutors executors,
      LocalPartitions partitions,
      ReplicaManager replicas,
      Supplier<LeadershipPolicy> policies,
      Runnable onUplinkRelieved) {
    this.brokerId = executors.brokerId();
    this.partitions = partitions;
    this.replicas = replicas;
    this.policies = policies;
    this.onUplinkRelieved = onUplinkRelieved;
    this.worker = executors.newScheduler("leader-transfers", 1);
  }

  /** Without {@code balancing}, a busy broker keeps its partitions, since none would return. */
  public void start(boolean balancing) {
    worker.scheduleWithFixedDelay(
        () -> check(balancing), CHECK_MILLIS, CHECK_MILLIS, TimeUnit.MILLISECONDS);
  }

  private void check(boolean balancing) {
    LeadershipPolicy policy = policies.get();
    long now = Platform.current().nanoTime();
    boolean paused = now - pausedUntilNanos < 0;
    for (Relief relief : Relief.values()) {
      if (!policy.needs(relief) || (relief.needsBalancer() && !balancing)) {
        neededMillis.remove(relief);
      } else if (isConfirmed(relief) && !paused && handOver(policy, relief)) {
        pausedUntilNanos = now + TimeUnit.MILLISECONDS.toNanos(REPEAT_MILLIS);
      }
    }
  }

  /** A write backlog shows that the disks of the followers work, which needs no confirmation. */
  private boolean isConfirmed(Relief relief) {
    return neededMillis.merge(relief, CHECK_MILLIS, Long::sum) > relief.confirmMillis
        || (relief == Relief.EVERYTHING && replicas.disk().isAboutToStallWrites());
  }

  /** Returns whether any transfer has begun. */
  private boolean handOver(LeadershipPolicy policy, Relief relief) {
    boolean metadata = policy.includesMetadata(relief) && transferMetadata(policy, relief);
    int led = relief == Relief.METADATA ? 0 : beginTransfers(policy, relief).size();
    if (led == 0 && !metadata) {
      return false;
    }
    LOG.warn(
        "{}; transferring leadership of {} partitions{}",
        relief.cause,
        led,
        metadata ? " and the metadata" : "");
    if (relief == Relief.BUSY_PARTITIONS) {
      onUplinkRelieved.run();
    }
    return true;
  }

  private boolean transferMetadata(LeadershipPolicy policy, Relief reason) {
    Replica metadata = replicas.running(RaftGroupId.METADATA_NAME);
    Integer to = metadata == null ? null : successor(metadata, policy, reason);
    return metadata != null && to != null && metadata.transferLeadership(to);
  }

  public CompletableFuture<Status> move(LeaderBalancePlanner.Move move) {
    RaftGroupId key = move.key();
    Partition partition = partitions.find(key.topicId(), key.partition());
    Replica replica = replicas.running(ReplicaId.raftGroupName(key.topicId(), key.partition()));
    if (partition == null || replica == null || partition.leaderTerm() == 0) {
      return rejected("broker " + brokerId + " is not the leader");
    }
    LeadershipPolicy policy = policies.get();
    if (!policy.canLead(move.to())) {
      return rejected(
          "broker " + move.to() + " is not connected to " + brokerId + ", or its disk is hung");
    }
    if (!replica.canTransferTo(move.to())) {
      return rejected("the replica on broker " + move.to() + " is lagging or offline");
    }
    if (policy.has(move.to(), Symptom.LOADING)) {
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
              boolean ready = failure == null || replicas.disk().isHung();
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
    worker.execute(() -> transferMetadata(policies.get(), Relief.EVERYTHING));
    worker.execute(() -> beginTransfers(policies.get(), Relief.EVERYTHING));
  }

  /** Transfers all partition leaderships before shutdown, waiting up to {@code maxMillis}. */
  public void transferAll(long maxMillis) throws InterruptedException {
    long deadline = Platform.current().nanoTime() + TimeUnit.MILLISECONDS.toNanos(maxMillis);
    var transfers = beginTransfers(policies.get(), Relief.EVERYTHING);
    Set<Partition> led = transfers.keySet();
    // Nothing comes of a transfer that was rejected, as when all brokers stop together.
    while (transfers.entrySet().stream()
            .anyMatch(each -> each.getKey().leaderTerm() != 0 && mayYetSucceed(each.getValue()))
        && Platform.current().nanoTime() < deadline) {
      Platform.current().sleep(TimeUnit.MILLISECONDS.toNanos(POLL_MILLIS));
    }
    long kept = led.stream().filter(p -> p.leaderTerm() != 0).count();
    LOG.info("Transferred leadership of {} of {} partitions", led.size() - kept, led.size());
  }

  private static boolean mayYetSucceed(CompletableFuture<Status> transfer) {
    return !transfer.isCompletedExceptionally() && transfer.getNow(Status.OK).isOk();
  }

  /** Starts a transfer for every led partition that has a successor, and returns the transfers. */
  private Map<Partition, CompletableFuture<Status>> beginTransfers(
      LeadershipPolicy policy, Relief reason) {
    Map<Partition, CompletableFuture<Status>> led = new LinkedHashMap<>();
    for (Partition partition : partitions.all()) {
      if (reason == Relief.BUSY_PARTITIONS && !partition.hasProposalsInFlight()) {
        continue;
      }
      Replica replica =
          replicas.running(
              ReplicaId.raftGroupName(partition.id().topicId(), partition.id().partition()));
      Integer to = replica == null ? null : successor(replica, policy, reason);
      if (replica != null && to != null) {
        led.put(partition, transfer(partition, replica, to));
      }
    }
    return led;
  }

  /**
   * Picks a successor at random, which spreads the load and varies the choice on a retry.
   *
   * @return the broker id, or null if this is not the leader or no successor could be elected
   */
  private @Nullable Integer successor(Replica replica, LeadershipPolicy policy, Relief reason) {
    List<Integer> members = replica.memberBrokers();
    if (!replica.isLeader()
        || members.stream().filter(policy::canLead).count() <= members.size() / 2) {
      return null;
    }
    List<Integer> caughtUp =
        members.stream()
            .filter(voter -> voter != brokerId && replica.canTransferTo(voter))
            .toList();
    List<Integer> best = policy.successors(caughtUp, reason);
    return best.isEmpty() ? null : best.get(Platform.current().random().nextInt(best.size()));
  }

  @Override
  public void close() {
    worker.shutdownNow();
  }
}
