package io.millrace.http.console;

import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.Formats;
import io.millrace.inspect.RaftGroupView;
import io.millrace.protocol.message.ElectionStep;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;

/** Puts into words what the replicas of a Raft group report about its elections. */
final class Elections {

  /** The beginnings of JRaft's reasons for leaving a role, and what they mean. */
  private static final Map<String, String> REASONS =
      Map.of(
          "Lost connection from leader", "its election timeout passed without a heartbeat",
          "Majority of the group dies", "it has lost contact with a majority",
          "Raft leader is transferring", "it hands the leadership over",
          "Raft node receives", "it has learned of a newer term or leader",
          "A follower's leader_id is reset", "it starts an election");

  /** The terms in one replica's log and its part in elections, both newest first. */
  record History(int broker, List<Term> terms, List<Step> steps) {}

  /** {@code start} is an offset, or a Raft index in the metadata group. */
  record Term(long term, long start) {}

  /** {@code order} sorts the steps that happened in the same millisecond. */
  record Step(
      long timeMillis, long term, int order, ElectionStep.Kind kind, int peer, String text) {}

  private Elections() {}

  static History history(int broker, ReplicaStatus replica, boolean indexes) {
    List<Term> terms = new ArrayList<>();
    for (var each : replica.getTermsList()) {
      terms.add(new Term(each.getTerm(), indexes ? each.getFirstIndex() : each.getFirstOffset()));
    }
    List<Step> steps = replica.getElectionsList().stream().map(step -> step(broker, step)).toList();
    return new History(broker, terms, steps);
  }

  private static Step step(int broker, ElectionStep step) {
    String peer = "broker " + step.getPeer();
    String reason = step.getReason();
    String answer = reason.isEmpty() ? "grants " : "denies ";
    String action =
        switch (step.getKind()) {
          case ASKED_PRE_VOTES -> "asks for pre-votes";
          case ANSWERED_PRE_VOTE -> answer + peer + " its pre-vote";
          case ASKED_VOTES -> "becomes a candidate, votes for itself and asks for votes";
          case ANSWERED_VOTE ->
              reason.isEmpty() ? "votes for " + peer : answer + peer + " its vote";
          case STARTED_FOLLOWING -> "follows " + peer;
          case STARTED_LEADING -> "has won, and has committed the first entry of its term";
          case STOPPED_LEADING -> "steps down";
          case STOPPED_FOLLOWING -> "stops following " + peer;
          case UNRECOGNIZED -> "takes a step that this broker does not know";
        };
    String meaning =
        REASONS.keySet().stream()
            .filter(reason::startsWith)
            .findAny()
            .map(REASONS::get)
            .orElse(reason);
    String text = "Broker " + broker + " " + action + (reason.isEmpty() ? "" : ": " + meaning);
    return new Step(
        step.getTimeMillis(),
        step.getTerm(),
        step.getKindValue(),
        step.getKind(),
        step.getPeer(),
        text);
  }

  /** Compares the majority that a leaderless group needs with the voters that can take part. */
  static String whyNoLeader(RaftGroupView group, ClusterHealth health) {
    List<Integer> running =
        group.brokers().stream()
            .filter(broker -> group.replica(broker).filter(Elections::isVoting).isPresent())
            .toList();
    if (running.isEmpty()) {
      return "No replica that could vote is reachable.";
    }
    int voters =
        running.stream()
            .map(broker -> group.replica(broker).orElseThrow())
            .max(Comparator.comparingLong(ReplicaStatus::getLastIndex))
            .orElseThrow()
            .getMembersCount();
    int majority = voters / 2 + 1;
    String needs = "A leader needs %s of %s votes".formatted(majority, voters);
    String who = Formats.brokers(running);
    if (running.size() < majority) {
      return "%s, but only %s %s reachable and able to vote."
          .formatted(needs, who, running.size() == 1 ? "is" : "are");
    }
    for (int broker : running) {
      List<Integer> cutOff = health.status(broker).orElseThrow().getUnreachablePeersList();
      if (running.stream().filter(peer -> !cutOff.contains(peer)).count() >= majority) {
        return "%s. Enough voters are running (%s), but none has won yet.".formatted(needs, who);
      }
    }
    return "%s, but the network separates %s.".formatted(needs, who);
  }

  private static boolean isVoting(ReplicaStatus replica) {
    return replica.getRole() == ReplicaRole.ROLE_FOLLOWER
        || replica.getRole() == ReplicaRole.ROLE_CANDIDATE;
  }
}
