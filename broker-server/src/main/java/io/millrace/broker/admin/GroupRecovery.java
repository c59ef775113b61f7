package io.millrace.broker.admin;

import com.alipay.sofa.jraft.entity.PeerId;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.controller.ClusterRpc;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataResults;
import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.cluster.metadata.RaftMember;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.raft.GroupMembers;
import io.millrace.broker.raft.Replica;
import io.millrace.broker.raft.transport.PeerIds;
import io.millrace.broker.replica.LocalRaftGroups;
import io.millrace.broker.replica.ReplicaManager;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.ReplicaStateResponse;
import io.millrace.protocol.message.SurvivingReplica;
import io.millrace.protocol.message.TermStart;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;

/**
 * Makes a group go on that lost a majority of its voters for good. The replica with the newest log,
 * by Raft's order, becomes the only member; new replicas come in the place of all others, also of
 * those that live: an old one that returns has no vote left to give.
 *
 * <p>Not safe: what only lost replicas had is gone, also if it was acknowledged. So it needs an
 * operator who names every broker that does not answer, and the cluster; and it stays visible.
 *
 * <p>Threads: any that may wait for other brokers.
 */
public final class GroupRecovery {

  private static final long COMMAND_MILLIS = 20_000;
  private static final long LEAD_MILLIS = 30_000;
  private static final long POLL_MILLIS = 100;

  private final String clusterId;
  private final int brokerId;
  private final MetadataGroup group;
  private final MetadataService metadata;
  private final ReplicaManager replicas;
  private final LocalRaftGroups groups;
  private final ClusterRpc links;
  private final ReplicaSource source;

  public GroupRecovery(
      String clusterId,
      int brokerId,
      MetadataGroup group,
      MetadataService metadata,
      ReplicaManager replicas,
      LocalRaftGroups groups,
      ClusterRpc links,
      ReplicaSource source) {
    this.clusterId = clusterId;
    this.brokerId = brokerId;
    this.group = group;
    this.metadata = metadata;
    this.replicas = replicas;
    this.groups = groups;
    this.links = links;
    this.source = source;
  }

  RecoverGroupResponse recover(RecoverGroupRequest request) {
    RaftGroupId key = ReplicaAdmin.keyOf(group, request.getTopic(), request.getPartition());
    if (request.getSeen()) {
      submit(MetadataCommands.clearLoss(key));
      return RecoverGroupResponse.getDefaultInstance();
    }
    PartitionEntry target = group.state().group(key);
    if (target == null) {
      throw ReplicaAdmin.refused(
          "broker " + brokerId + " knows nothing of the metadata group's members");
    }
    Map<Integer, ReplicaStateResponse> answers =
        new TreeMap<>(ReplicaAdmin.ask(links, key, target, brokerId));
    ReplicaStateResponse own = ReplicaAdmin.own(source, key);
    if (own != null) {
      answers.put(brokerId, own);
    }
    RecoverGroupResponse.Builder response = RecoverGroupResponse.newBuilder();
    target.replicas().forEach(r -> response.addHeld(held(r, answers.get(r.broker()))));
    // Alone, but others are wanted: perhaps an earlier attempt broke off before it was told to all.
    boolean goesOn = key.isMetadata() && metadataVoters() == 1 && target.voters().size() > 1;
    if (!goesOn) {
      refuseIfNotNeeded(key, target, answers);
    }
    int chosen = newest(target, answers);
    if (chosen == 0) {
      throw ReplicaAdmin.refused(
          "no broker that answers has a log of "
              + key
              + ": if those that had one are lost for good, so are its records; `topic delete` ends it");
    }
    String text = text(key, target, answers, chosen);
    response.setChosen(chosen).setText(text);
    if (request.getClusterId().isEmpty()) {
      return response.build();
    }
    confirm(request, target, answers);
    RaftMember survivor = nameOf(answers.get(chosen));
    MetadataCommand accepted =
        MetadataCommands.lossAccepted(
            key, survivor, answers.get(chosen).getTerm(), target.lastIdx(), text);
    if (!key.isMetadata()) {
      submit(accepted);
      return response.build();
    }
    groups.freezeMetadataMembers(true);
    try {
      leadMetadataAlone(chosen);
      // What is lost may have given producers their ids. With the same one, the first batch of a
      // new producer would count as sent again.
      submit(MetadataCommands.allocateProducerIds(brokerId, Integer.MAX_VALUE));
      submit(accepted);
    } finally {
      groups.freezeMetadataMembers(false);
    }
    return response.build();
  }

  private void submit(MetadataCommand command) {
    MetadataResult result = metadata.submit(command, COMMAND_MILLIS).join();
    if (!MetadataResults.isDone(result)) {
      throw new MillraceException(MetadataResults.code(result), result.getErrorText());
    }
  }

  private static RaftMember nameOf(ReplicaStateResponse state) {
    PeerId peer = PeerIds.parse(state.getReplica());
    return new RaftMember(PeerIds.brokerOf(peer), peer.getIdx());
  }

  private static SurvivingReplica held(ReplicaEntry replica, ReplicaStateResponse state) {
    SurvivingReplica.Builder held =
        SurvivingReplica.newBuilder()
            .setBroker(replica.broker())
            .setReplica(RaftMember.of(replica).toString());
    if (state == null || !nameOf(state).equals(RaftMember.of(replica))) {
      return held.build();
    }
    return held.setReachable(true)
        .setIntact(state.getIntact())
        .setTerm(state.getTerm())
        .setLastIndex(state.getLastIndex())
        .setLastTerm(state.getLastTerm())
        .setLogStartOffset(state.getFirstOffset())
        .setLogEndOffset(state.getLogEndOffset())
        .build();
  }

  /** Voters of the metadata group if this broker leads it, else 0. */
  private int metadataVoters() {
    Replica replica = replicas.running(MetadataGroup.NAME);
    GroupMembers members = replica == null ? null : replica.groupMembers();
    return members == null ? 0 : members.voters().size();
  }

  private static void refuseIfNotNeeded(
      RaftGroupId key, PartitionEntry target, Map<Integer, ReplicaStateResponse> answers) {
    answers.forEach(
        (broker, state) -> {
          if (state.getLeads()) {
            throw ReplicaAdmin.refused(
                key + " is led by broker " + broker + ": nothing has to be recovered");
          }
        });
    // What Raft counts: the members as the newest log among those that answer names them would be
    // exact, but the target differs from them only while replicas move.
    long voting =
        target.replicas().stream()
            .filter(r -> r.role() != ReplicaEntry.Role.LEARNER)
            .filter(r -> votes(r, answers.get(r.broker())))
            .count();
    if (target.soleSurvivor() == null && voting > target.voters().size() / 2) {
      throw ReplicaAdmin.refused(
          voting
              + " of "
              + target.voters().size()
              + " replicas of "
              + key
              + " vote, so they elect a leader by themselves; see `cluster status`");
    }
  }

  private static boolean votes(ReplicaEntry replica, ReplicaStateResponse state) {
    return state != null && state.getVotes() && nameOf(state).equals(RaftMember.of(replica));
  }

  /**
   * Broker of the newest log by Raft's order; one without known damage first, then one that has a
   * vote; 0 = none. A learner, which only the metadata have, holds all that a voter does.
   */
  private static int newest(PartitionEntry target, Map<Integer, ReplicaStateResponse> answers) {
    int best = 0;
    for (boolean learners : new boolean[] {false, true}) {
      for (Map.Entry<Integer, ReplicaStateResponse> each : answers.entrySet()) {
        ReplicaStateResponse state = each.getValue();
        RaftMember name = nameOf(state);
        ReplicaEntry entry = target.replica(name.broker(), name.idx());
        if (!state.getJoins()
            && entry != null
            && learners == (entry.role() == ReplicaEntry.Role.LEARNER)
            && (best == 0 || isBetter(state, answers.get(best)))) {
          best = each.getKey();
        }
      }
    }
    return best;
  }

  private static boolean isBetter(ReplicaStateResponse a, ReplicaStateResponse b) {
    End endOfA = End.of(a);
    End endOfB = End.of(b);
    if (endOfA.term() != endOfB.term()) {
      return endOfA.term() > endOfB.term();
    }
    if (endOfA.index() != endOfB.index()) {
      return endOfA.index() > endOfB.index();
    }
    return a.getIntact() && !b.getIntact();
  }

  /**
   * Where a log ends with which a group would go on: before the first entry that cannot be read.
   *
   * @param index of the last entry
   * @param offset behind the last record
   */
  private record End(long term, long index, long offset) {

    static End of(ReplicaStateResponse state) {
      if (state.getCorruptCount() == 0) {
        return new End(state.getLastTerm(), state.getLastIndex(), state.getLogEndOffset());
      }
      EntryRange damaged = state.getCorrupt(0);
      long last = damaged.getFirstIndex() - 1;
      long term = 0;
      for (TermStart each : state.getTermsList()) {
        term = each.getFirstIndex() <= last ? each.getTerm() : term;
      }
      return new End(term, last, damaged.getFirstOffset());
    }
  }

  private String text(
      RaftGroupId key,
      PartitionEntry target,
      Map<Integer, ReplicaStateResponse> answers,
      int chosen) {
    ReplicaStateResponse state = answers.get(chosen);
    End end = End.of(state);
    TreeSet<Integer> silent = silent(target, answers);
    return Instant.now().truncatedTo(ChronoUnit.SECONDS)
        + ": goes on with the log of broker "
        + chosen
        + ", which ends at entry "
        + end.index()
        + " of term "
        + end.term()
        + (key.isMetadata() ? "" : ", offset " + end.offset())
        + (state.getIntact() ? "" : " and has lost entries from its inside")
        + (state.getCorruptCount() == 0
            ? ""
            : "; entries "
                + state.getCorrupt(0).getFirstIndex()
                + " to "
                + (state.getCorrupt(0).getNextIndex() - 1)
                + " cannot be read, and what stands behind them is set aside")
        + (silent.isEmpty() ? "" : "; no answer from broker " + silent)
        + ". What was acknowledged behind it, if there was anything, is lost";
  }

  private static TreeSet<Integer> silent(
      PartitionEntry target, Map<Integer, ReplicaStateResponse> answers) {
    TreeSet<Integer> silent = new TreeSet<>();
    target.replicas().stream()
        .filter(r -> !r.incarnation().equals(ReplicaEntry.NO_DIRECTORY))
        .forEach(r -> silent.add(r.broker()));
    silent.removeAll(answers.keySet());
    return silent;
  }

  private void confirm(
      RecoverGroupRequest request,
      PartitionEntry target,
      Map<Integer, ReplicaStateResponse> answers) {
    if (!request.getClusterId().equals(clusterId)) {
      throw ReplicaAdmin.refused(
          "this is cluster " + clusterId + ", not " + request.getClusterId());
    }
    TreeSet<Integer> silent = silent(target, answers);
    silent.removeAll(request.getLostList());
    if (!silent.isEmpty()) {
      throw ReplicaAdmin.refused(
          "broker "
              + silent
              + " does not answer and could have newer records: start it, or name it with --lost");
    }
    for (int lost : request.getLostList()) {
      if (answers.containsKey(lost)) {
        throw ReplicaAdmin.refused(
            "broker " + lost + " answers, so it is not lost: leave it out of --lost");
      }
    }
  }

  /** Nothing can be committed before: the group that would do so is the one that is lost. */
  private void leadMetadataAlone(int chosen) {
    if (chosen != brokerId) {
      throw ReplicaAdmin.refused(
          "broker " + chosen + " has the newest metadata: ask it, with --broker " + chosen);
    }
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(LEAD_MILLIS);
    while (true) {
      Replica replica = replicas.running(MetadataGroup.NAME);
      // Not as one that led before and has not noticed yet that nobody follows.
      GroupMembers members = replica == null ? null : replica.groupMembers();
      if (group.isReady() && members != null && members.voters().size() == 1) {
        return;
      }
      if (replica == null) {
        replicas.forceStart(MetadataGroup.NAME);
      } else {
        replica.becomeOnlyMember();
      }
      if (System.nanoTime() - deadline > 0) {
        throw ReplicaAdmin.refused(
            "broker "
                + brokerId
                + " does not lead the metadata group after "
                + LEAD_MILLIS
                + " ms; see its log");
      }
      try {
        TimeUnit.MILLISECONDS.sleep(POLL_MILLIS);
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new MillraceException(ErrorCode.SHUTTING_DOWN, "this broker stops");
      }
    }
  }
}
