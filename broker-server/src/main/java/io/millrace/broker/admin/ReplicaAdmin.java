package io.millrace.broker.admin;

import io.millrace.broker.cluster.controller.ClusterRpc;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.cluster.metadata.TopicEntry;
import io.millrace.broker.raft.Replica;
import io.millrace.broker.replica.ReplicaManager;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.RebuildReplicaRequest;
import io.millrace.protocol.message.RebuildReplicaResponse;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.ReplicaStateResponse;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * What an operator does to replicas of this broker by hand.
 *
 * <p>Threads: any; the work, which waits for other brokers, runs on the executor.
 */
public final class ReplicaAdmin {

  private static final long NO_LEADER = -1;
  private static final long ASK_MILLIS = 3000;
  private static final long HAND_OVER_MILLIS = 10_000;
  private static final long IN_SYNC_MILLIS = 10_000;
  private static final long POLL_MILLIS = 100;

  private final int brokerId;
  private final MetadataGroup metadata;
  private final ReplicaManager replicas;
  private final ClusterRpc links;
  private final LeaderMover mover;
  private final ReplicaSource source;
  private final GroupRecovery recovery;
  private final Executor executor;

  public ReplicaAdmin(
      int brokerId,
      MetadataGroup metadata,
      ReplicaManager replicas,
      ClusterRpc links,
      LeaderMover mover,
      ReplicaSource source,
      GroupRecovery recovery,
      Executor executor) {
    this.brokerId = brokerId;
    this.metadata = metadata;
    this.replicas = replicas;
    this.links = links;
    this.mover = mover;
    this.source = source;
    this.recovery = recovery;
    this.executor = executor;
  }

  /** The group that a request names. */
  static RaftGroupId keyOf(MetadataGroup metadata, String topicName, int partition) {
    if (topicName.isEmpty()) {
      return RaftGroupId.METADATA;
    }
    TopicEntry topic = metadata.state().topic(topicName);
    if (topic == null) {
      throw new MillraceException(
          ErrorCode.UNKNOWN_TOPIC, "there is no topic " + topicName + "; see `topic list`");
    }
    if (topic.partition(partition) == null) {
      throw new MillraceException(
          ErrorCode.UNKNOWN_PARTITION,
          "topic "
              + topicName
              + " has partitions 0 to "
              + (topic.partitions().size() - 1)
              + ", not "
              + partition);
    }
    return new RaftGroupId(topic.id(), partition);
  }

  static MillraceException refused(String text) {
    return new MillraceException(ErrorCode.REJECTED, text);
  }

  public CompletableFuture<RecoverGroupResponse> recover(RecoverGroupRequest request) {
    return CompletableFuture.supplyAsync(() -> recovery.recover(request), executor);
  }

  public CompletableFuture<RebuildReplicaResponse> rebuild(RebuildReplicaRequest request) {
    return CompletableFuture.supplyAsync(
        () -> {
          rebuild(keyOf(metadata, request.getTopic(), request.getPartition()));
          return RebuildReplicaResponse.getDefaultInstance();
        },
        executor);
  }

  private void rebuild(RaftGroupId key) {
    String group = key.groupName();
    PartitionEntry target = metadata.state().group(key);
    if (target == null || target.onBroker(brokerId) == null || !replicas.has(group)) {
      throw refused("broker " + brokerId + " has no replica of " + group);
    }
    int others = requireOthersHaveAll(key, target);
    handOver(key, others);
    // Again: the new leader may have lost one meanwhile.
    requireOthersHaveAll(key, target);
    replicas.rebuild(group).join();
  }

  /**
   * Without this replica a majority of the group must still have everything that can have been
   * acknowledged: all that this one has applied, or a leader has if this one does not run.
   *
   * @return one of them, the preferred leader if it is among them
   */
  private int requireOthersHaveAll(RaftGroupId key, PartitionEntry target) {
    List<ReplicaEntry> voters = target.voters();
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(IN_SYNC_MILLIS);
    while (true) {
      Replica own = replicas.running(key.groupName());
      long needed = own == null ? leadersEnd(key, target) : own.appliedIndex();
      List<Integer> sound = new ArrayList<>();
      Map<Integer, String> faults = new TreeMap<>();
      Map<Integer, ReplicaStateResponse> answers = ask(links, key, target, brokerId);
      for (ReplicaEntry voter : voters) {
        if (voter.broker() == brokerId) {
          continue;
        }
        ReplicaStateResponse answer = answers.get(voter.broker());
        if (answer == null) {
          faults.put(voter.broker(), "does not answer");
        } else if (!answer.getVotes() || !answer.getIntact()) {
          faults.put(voter.broker(), "does not vote, since its own log is not whole");
        } else if (needed == NO_LEADER) {
          faults.put(voter.broker(), "has no leader that says what there is");
        } else if (answer.getLastIndex() < needed) {
          faults.put(
              voter.broker(), "has entries up to " + answer.getLastIndex() + " of " + needed);
        } else {
          sound.add(voter.broker());
        }
      }
      if (sound.size() > voters.size() / 2) {
        return sound.get(0);
      }
      if (faults.isEmpty() || System.nanoTime() - deadline > 0) {
        throw refused(
            "without the replica on broker "
                + brokerId
                + " only "
                + sound.size()
                + " of "
                + voters.size()
                + " replicas would have everything that was acknowledged, a majority is needed: "
                + (faults.isEmpty() ? "there are no others" : "broker " + faults));
      }
      pause();
    }
  }

  /** The last entry that a leader on another broker has, {@link #NO_LEADER} if there is none. */
  private long leadersEnd(RaftGroupId key, PartitionEntry target) {
    return ask(links, key, target, brokerId).values().stream()
        .filter(ReplicaStateResponse::getLeads)
        .mapToLong(ReplicaStateResponse::getLastIndex)
        .max()
        .orElse(NO_LEADER);
  }

  private void handOver(RaftGroupId key, int to) {
    Replica replica = replicas.running(key.groupName());
    if (replica == null || !replica.isLeader()) {
      return;
    }
    if (key.isMetadata()) {
      replica.transferLeadership(to);
    } else {
      mover
          .move(
              new LeaderBalancePlanner.Move(
                  new RaftGroupId(key.topicId(), key.partition()), brokerId, to))
          .join();
    }
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(HAND_OVER_MILLIS);
    while (replica.isLeader() || replica.leader() == 0) {
      if (System.nanoTime() - deadline > 0) {
        throw refused(
            "broker " + brokerId + " leads " + key + " and could not hand over to broker " + to);
      }
      pause();
    }
  }

  private static void pause() {
    try {
      TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new MillraceException(ErrorCode.SHUTTING_DOWN, "this broker stops");
    }
  }

  /** What the other brokers say that have a replica, by broker; those that do not answer miss. */
  static Map<Integer, ReplicaStateResponse> ask(
      ClusterRpc links, RaftGroupId key, PartitionEntry target, int self) {
    TreeSet<Integer> brokers = new TreeSet<>();
    target.replicas().forEach(r -> brokers.add(r.broker()));
    brokers.remove(self);
    Map<Integer, CompletableFuture<ReplicaStateResponse>> asked = new TreeMap<>();
    brokers.forEach(b -> asked.put(b, links.replicaState(b, key.groupName())));
    Map<Integer, ReplicaStateResponse> answers = new TreeMap<>();
    asked.forEach(
        (broker, future) ->
            future
                .completeOnTimeout(null, ASK_MILLIS, TimeUnit.MILLISECONDS)
                .handle((answer, failure) -> failure == null ? answer : null)
                .thenAccept(
                    answer -> {
                      if (answer != null
                          && !answer.getContext().hasError()
                          && answer.getPresent()) {
                        synchronized (answers) {
                          answers.put(broker, answer);
                        }
                      }
                    })
                .join());
    return answers;
  }

  /** What this broker has itself, null if its log is not open. */
  static ReplicaStateResponse own(ReplicaSource source, RaftGroupId key) {
    try {
      return source.state(key.groupName());
    } catch (IOException e) {
      throw new MillraceException(
          ErrorCode.STORAGE_ERROR, "the replica cannot be read: " + e.getMessage());
    }
  }
}
