package io.millrace.tools.local;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.ClusterDescription;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.DiskStatus;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PossibleLoss;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.local.ClusterView.BrokerReport;
import io.millrace.tools.local.ClusterView.Group;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Collectors;

/** Asks every running broker of a cluster how it is, each within a time limit. */
final class ClusterSurvey {
  private static final Group METADATA = new Group("", 0);

  /**
   * A broker of the cluster and what is known of its process.
   *
   * @param state RUNNING also when it is on another machine: then only its answer tells
   * @param pid null: none, or on another machine
   * @param uptimeMillis null as the pid
   */
  private record Member(
      int id, String address, ProcessIdentity.State state, Long pid, Long uptimeMillis) {}

  private final List<Member> brokers;
  private List<PossibleLoss> losses = List.of();

  private ClusterSurvey(List<Member> brokers) {
    this.brokers = brokers;
  }

  /** Of brokers on this machine, with their processes as they are now. */
  static ClusterSurvey of(LocalCluster cluster) throws IOException {
    var members = new ArrayList<Member>();
    for (BrokerProcess broker : cluster.brokers()) {
      members.add(
          new Member(
              broker.member().id(),
              broker.member().address(),
              broker.state(),
              broker.pid().orElse(null),
              broker.uptime().map(Duration::toMillis).orElse(null)));
    }
    return new ClusterSurvey(members);
  }

  /**
   * Of brokers on whatever machines, as one of them knows them.
   *
   * @throws CommandException when that one has not heard of any since its start
   */
  static ClusterSurvey of(ClusterDescription cluster) {
    if (cluster.brokers().isEmpty()) {
      throw new CommandException(
          "broker "
              + cluster.respondingBroker()
              + " answers, but does not know the cluster yet: that takes a majority of its brokers;"
              + " start the others, or look into their logs");
    }
    return new ClusterSurvey(
        cluster.brokers().stream()
            .map(
                broker ->
                    new Member(
                        broker.id(),
                        broker.host() + ":" + broker.port(),
                        ProcessIdentity.State.RUNNING,
                        null,
                        null))
            .toList());
  }

  /** What operators accepted as possibly lost, by the newest answer. */
  List<PossibleLoss> losses() {
    return losses;
  }

  boolean anyRunning() {
    return !runningAddresses().isEmpty();
  }

  List<String> runningAddresses() {
    return brokers.stream()
        .filter(broker -> broker.state() == ProcessIdentity.State.RUNNING)
        .map(Member::address)
        .toList();
  }

  ClusterView withoutAnswers() {
    return new ClusterView(
        brokers.stream().map(broker -> report(broker, null, null)).toList(),
        Map.of(METADATA, members()));
  }

  ClusterView ask(Admin admin, Duration limit) throws InterruptedException {
    var statuses = new HashMap<Integer, CompletableFuture<BrokerStatusResponse>>();
    var metadata = new ArrayList<CompletableFuture<MetadataResponse>>();
    for (Member broker : brokers) {
      int id = broker.id();
      if (broker.state() == ProcessIdentity.State.RUNNING) {
        statuses.put(id, admin.brokerStatus(id));
        metadata.add(admin.brokerMetadata(id));
      }
    }
    long deadline = System.nanoTime() + limit.toNanos();
    var answers = new HashMap<Integer, BrokerStatusResponse>();
    var notes = new HashMap<Integer, String>();
    for (var status : statuses.entrySet()) {
      int id = status.getKey();
      try {
        answers.put(id, status.getValue().get(left(deadline), TimeUnit.NANOSECONDS));
      } catch (ExecutionException e) {
        notes.put(id, "does not answer: " + e.getCause().getMessage());
      } catch (TimeoutException e) {
        notes.put(id, "no answer in " + limit.toMillis() + " ms");
      }
    }
    var reach = new PeerReach(answers);
    var reports = new ArrayList<BrokerReport>();
    for (Member broker : brokers) {
      int id = broker.id();
      if (answers.containsKey(id)) {
        reach.trouble(id).ifPresent(trouble -> notes.put(id, trouble));
      }
      reports.add(report(broker, answers.get(id), notes.get(id)));
    }
    // Without an answer about topics the view rests on the reports alone.
    var known = new MetadataAnswers(got(metadata, deadline));
    losses = known.losses();
    Map<Group, Set<Integer>> assigned = known.assigned();
    assigned.put(METADATA, members());
    return new ClusterView(reports, assigned);
  }

  private static long left(long deadlineNanos) {
    return Math.max(1, deadlineNanos - System.nanoTime());
  }

  private static List<MetadataResponse> got(
      List<CompletableFuture<MetadataResponse>> asked, long deadlineNanos)
      throws InterruptedException {
    var answers = new ArrayList<MetadataResponse>();
    for (CompletableFuture<MetadataResponse> each : asked) {
      try {
        answers.add(each.get(left(deadlineNanos), TimeUnit.NANOSECONDS));
      } catch (ExecutionException | TimeoutException e) {
        // Others may know. That this broker does not answer is said where its status is missing;
        // one that has just started refuses this question alone, until it has heard the leader.
      }
    }
    return answers;
  }

  /** Every broker of the cluster holds the metadata. */
  private Set<Integer> members() {
    return brokers.stream().map(Member::id).collect(Collectors.toSet());
  }

  private static BrokerReport report(Member broker, BrokerStatusResponse answer, String trouble) {
    String word =
        switch (broker.state()) {
          case RUNNING -> answer == null ? "unreachable" : "running";
          case PAUSED -> "paused";
          case GONE -> "down";
        };
    String note =
        switch (broker.state()) {
          case RUNNING -> trouble == null && answer != null ? diskTrouble(answer) : trouble;
          case PAUSED -> "resume it with: bin/millrace cluster resume " + broker.id();
          case GONE -> "start it with: bin/millrace cluster start " + broker.id();
        };
    return new BrokerReport(
        broker.id(), broker.address(), word, broker.pid(), broker.uptimeMillis(), answer, note);
  }

  /** Null while it answers and there is room. */
  private static String diskTrouble(BrokerStatusResponse answer) {
    DiskStatus disk = answer.getDisk();
    if (disk.getHangs()) {
      return "disk hangs: writes have been waiting for seconds, so others lead";
    }
    return switch (disk.getLevel()) {
      case DISK_LOW ->
          "disk low, " + disk.getFreeBytes() + " bytes free: takes no records and no new topics";
      case DISK_CRITICAL ->
          "disk full, " + disk.getFreeBytes() + " bytes free: takes only what makes room";
      default -> null;
    };
  }
}
