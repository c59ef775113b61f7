package io.millrace.tools.local;

import io.millrace.client.MillraceClient;
import io.millrace.client.errors.AuthenticationException;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.Formats;
import io.millrace.inspect.ProcessState;
import io.millrace.inspect.RaftGroupView;
import io.millrace.protocol.frame.ClientIds;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ExpiringCertificate;
import io.millrace.protocol.message.FlowFaults;
import io.millrace.protocol.message.PossibleLoss;
import io.millrace.protocol.message.ReachedLimit;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Subcommand;
import java.io.IOException;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace cluster status}. */
@Command(
    name = "status",
    aliases = "info",
    description = {
      "Show the health of brokers and partitions, reached limits and injected network faults.",
      "Warns of certificates that expire within 30 days.",
      "LAG lists how many records each replica is behind its leader, in the order of REPLICAS.",
      "REMAINING BYTES estimates how much a broker that is catching up has yet to copy.",
      "Exits with 0 only if all brokers are healthy, every replica is present, voting and in sync,",
      "and no partition has stopped committing."
    })
final class StatusCommand extends Subcommand {
  private static final int MAX_ROWS = 40;

  @Option(
      names = {"-b", "--bootstrap"},
      paramLabel = "HOST:PORT,...",
      description =
          "Bootstrap brokers. Default: the cluster in --home or --credentials, $MILLRACE_BOOTSTRAP or the local cluster")
  private String bootstrap;

  @Option(names = "--all", description = "List all partitions, even more than " + MAX_ROWS + ".")
  private boolean all;

  @Override
  protected void run() throws IOException, InterruptedException {
    var connect = ConnectOptions.forStatus(bootstrap);
    ClusterHealth view = connect.hasBootstrap(context) ? probeRemote(connect) : probeLocal(connect);
    print(view, output(), all, context::forThisCluster);
    if (!view.problems().isEmpty() && !connect.hasBootstrap(context)) {
      LocalCluster.open(context.home()).requireNoOtherCluster();
    }
    failIf(!view.problems().isEmpty());
  }

  private ClusterHealth probeLocal(ConnectOptions connect)
      throws IOException, InterruptedException {
    LocalCluster cluster = LocalCluster.open(context.home());
    List<ClusterHealth.Broker> brokers = ClusterProbe.brokersOf(cluster);
    if (brokers.stream().noneMatch(broker -> broker.state() == ProcessState.RUNNING)) {
      return new ClusterHealth(brokers, Map.of(), Map.of(), Map.of(), null);
    }
    try (MillraceClient client = cluster.connect(ClientIds.STATUS, ClusterProbe.REQUEST_TIMEOUT)) {
      connectBeforeProbe(connect, client);
      return new ClusterProbe(client, brokers).diagnose();
    }
  }

  /**
   * Connects before the probe starts, so that a slow start of this JVM does not count against the
   * brokers' time to respond. Throws only if the login is rejected.
   */
  private void connectBeforeProbe(ConnectOptions connect, MillraceClient client) {
    try {
      connect.awaitConnected(client, context.progress());
    } catch (AuthenticationException e) {
      throw e;
    } catch (MillraceException ignored) {
      // The probe reports the cause for each broker.
    }
  }

  private ClusterHealth probeRemote(ConnectOptions connect) throws InterruptedException {
    try (MillraceClient client =
        connect.connect(context, ClientIds.STATUS, ClusterProbe.REQUEST_TIMEOUT)) {
      var cluster = Calls.await(client.admin().describeCluster(), ClusterProbe.REQUEST_TIMEOUT);
      return new ClusterProbe(client, ClusterHealth.brokersOf(cluster)).diagnose();
    }
  }

  static void print(
      ClusterHealth view, Output output, boolean all, UnaryOperator<String> forThisCluster) {
    List<RaftGroupView> groups = view.groups();
    boolean summarize = output.isTable() && !all && groups.size() > MAX_ROWS;
    var fields = new LinkedHashMap<String, Object>();
    fields.put("brokers", brokerRows(view));
    if (summarize) {
      fields.put("topics", topicRows(view));
      groups =
          groups.stream().filter(group -> !view.problems(group).isEmpty()).limit(MAX_ROWS).toList();
    }
    fields.put("partitions", partitionRows(view, groups));
    fields.put("catchingUp", catchUpRows(view));
    var rackMajorities = view.rackMajorities();
    fields.put("rackMajorities", rackRows(rackMajorities, summarize ? MAX_ROWS : Long.MAX_VALUE));
    fields.put("networkFaults", faultRows(view));
    fields.put("reachedLimits", limitRows(view));
    fields.put("expiringCertificates", certificateRows(view));
    fields.put("notices", noticeRows(view));
    if (!view.acceptedLosses().isEmpty()) {
      fields.put("possibleLosses", lossRows(view));
    }
    view.outage().ifPresent(text -> output.message(text + "\n"));
    output.fields(fields);
    if (output.isTable() && !rackMajorities.isEmpty()) {
      output.message(
          "\nThe loss of one rack would stop "
              + Formats.count(rackMajorities.size(), "partition")
              + ". Spreading them needs three racks and three replicas (topic alter --replicas 3)."
              + forThisCluster.apply(
                  " Then run: bin/millrace partition reassign --rebalance --apply"));
    }
    if (summarize) {
      output.message("\nOnly unhealthy partitions are listed, up to " + MAX_ROWS + "; see --all.");
    }
  }

  private static Rows brokerRows(ClusterHealth view) {
    var rows =
        Rows.of(
            "broker",
            "state",
            "address",
            "pid",
            "uptimeMillis",
            "replicas",
            "leads",
            "version",
            "rack",
            "kafkaAddress",
            "note");
    Map<Integer, Long> leaders = countLeaders(view.groups());
    for (ClusterHealth.Broker broker : view.brokers()) {
      Optional<BrokerStatusResponse> status = view.status(broker.id());
      boolean unreachable = status.isEmpty() && broker.state() == ProcessState.RUNNING;
      rows.add(
          broker.id(),
          unreachable ? "unreachable" : Formats.of(broker.state()),
          broker.address(),
          status.map(BrokerStatusResponse::getPid).orElse(null),
          status.map(BrokerStatusResponse::getUptimeMillis).orElse(null),
          status.map(BrokerStatusResponse::getReplicasCount).orElse(null),
          status.isEmpty() ? null : leaders.getOrDefault(broker.id(), 0L),
          view.version(broker.id()),
          view.rack(broker.id()),
          view.kafkaAddress(broker.id()),
          view.problem(broker).orElse(null));
    }
    return rows;
  }

  private static Rows partitionRows(ClusterHealth view, List<RaftGroupView> groups) {
    var rows =
        Rows.of(
            "topic",
            "partition",
            "leader",
            "term",
            "replicas",
            "logEndOffset",
            "highWatermark",
            "lag",
            "health");
    for (RaftGroupView group : groups) {
      Optional<ReplicaStatus> offsets = group.isMetadata() ? Optional.empty() : group.leader();
      List<String> problems = view.problems(group);
      rows.add(
          group.topic(),
          group.partition(),
          group.leaderId(),
          group.term(),
          group.brokers(),
          offsets.map(ReplicaStatus::getLogEndOffset).orElse(null),
          offsets.map(ReplicaStatus::getHighWatermark).orElse(null),
          group.lags(),
          problems.isEmpty() ? "ok" : String.join("; ", problems));
    }
    return rows;
  }

  private static Rows topicRows(ClusterHealth view) {
    var rows = Rows.of("topic", "partitions", "leadersPerBroker", "maxLag", "unhealthy");
    var topics = view.groups().stream().collect(Collectors.groupingBy(RaftGroupView::topic));
    for (List<RaftGroupView> groups : new TreeMap<>(topics).values()) {
      Stream<Long> lags = groups.stream().flatMap(group -> group.lags().stream());
      rows.add(
          groups.get(0).topic(),
          groups.size(),
          List.copyOf(countLeaders(groups).entrySet()),
          lags.filter(Objects::nonNull).max(Long::compare).orElse(null),
          groups.stream().filter(group -> !view.problems(group).isEmpty()).count());
    }
    return rows;
  }

  /**
   * Sums up what each broker has yet to copy. A follower that only trails under load has no row.
   */
  private static Rows catchUpRows(ClusterHealth view) {
    var rows = Rows.of("broker", "partitionsBehind", "remainingBytes");
    for (ClusterHealth.Broker broker : view.brokers()) {
      int id = broker.id();
      var missing =
          view.groups().stream()
              .filter(
                  group ->
                      view.problems(group).stream()
                          .anyMatch(problem -> RaftGroupView.isAbout(id, problem)))
              .mapToLong(group -> group.missingBytes(id))
              .filter(bytes -> bytes > 0)
              .summaryStatistics();
      if (missing.getCount() > 0) {
        rows.add(id, missing.getCount(), missing.getSum());
      }
    }
    return rows;
  }

  private static Map<Integer, Long> countLeaders(List<RaftGroupView> groups) {
    return groups.stream()
        .filter(group -> group.leaderId() != null)
        .collect(Collectors.groupingBy(RaftGroupView::leaderId, Collectors.counting()));
  }

  private static Rows rackRows(Map<RaftGroupView, String> majorities, long maxRows) {
    var rows = Rows.of("topic", "partition", "majorityInRack");
    majorities.entrySet().stream()
        .limit(maxRows)
        .forEach(
            each -> rows.add(each.getKey().topic(), each.getKey().partition(), each.getValue()));
    return rows;
  }

  private static Rows faultRows(ClusterHealth view) {
    var rows =
        Rows.of("broker", "from", "to", "dropped", "latencyMillis", "jitterMillis", "lossPercent");
    for (ClusterHealth.Fault fault : view.faults()) {
      FlowFaults flow = fault.flow();
      rows.add(
          fault.broker(),
          fault.from(),
          fault.to(),
          flow.getDropped(),
          flow.getLatencyMillis(),
          flow.getJitterMillis(),
          flow.getLossPercent());
    }
    return rows;
  }

  private static Rows limitRows(ClusterHealth view) {
    var rows = Rows.of("broker", "limitReached", "owner", "used", "max", "remedy");
    for (ClusterHealth.Broker broker : view.brokers()) {
      var status = view.status(broker.id()).orElse(BrokerStatusResponse.getDefaultInstance());
      for (ReachedLimit limit : status.getReachedLimitsList()) {
        String owner = limit.getOwner().isEmpty() ? null : limit.getOwner();
        rows.add(
            broker.id(),
            limit.getSubject(),
            owner,
            limit.getUsed(),
            limit.getMax(),
            limit.getRemedy());
      }
    }
    return rows;
  }

  private static Rows certificateRows(ClusterHealth view) {
    var rows = Rows.of("broker", "expiringCertificate", "file", "expires", "remedy");
    for (ClusterHealth.Broker broker : view.brokers()) {
      var status = view.status(broker.id()).orElse(BrokerStatusResponse.getDefaultInstance());
      for (ExpiringCertificate certificate : status.getExpiringCertificatesList()) {
        rows.add(
            broker.id(),
            certificate.getSubject(),
            certificate.getFile(),
            Instant.ofEpochMilli(certificate.getExpiresAtMillis()).toString(),
            "renew it and restart the broker; see docs/guides/security.md");
      }
    }
    return rows;
  }

  private static Rows noticeRows(ClusterHealth view) {
    var rows = Rows.of("notice");
    view.brokers().stream()
        .flatMap(broker -> view.status(broker.id()).stream())
        .flatMap(status -> status.getNoticesList().stream())
        .distinct()
        .forEach(rows::add);
    return rows;
  }

  private static Rows lossRows(ClusterHealth view) {
    var rows = Rows.of("partition", "loss");
    for (PossibleLoss loss : view.acceptedLosses()) {
      String partition = loss.getTopic() + "/" + loss.getPartition();
      rows.add(loss.getTopic().isEmpty() ? loss.getGroup() : partition, loss.getText());
    }
    return rows;
  }
}
