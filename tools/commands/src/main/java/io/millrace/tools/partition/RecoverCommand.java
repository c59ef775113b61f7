package io.millrace.tools.partition;

import io.millrace.client.admin.ClusterDescription;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.BrokerInfo;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionInfo;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.SurvivingReplica;
import io.millrace.protocol.message.TopicInfo;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionName;
import io.millrace.tools.cli.UsageException;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace partition recover}. */
@Command(
    name = "recover",
    description = {
      "Recover a partition or the metadata group after the permanent loss of a majority.",
      "Shows the surviving replicas. With --apply, continues from the most up-to-date"
          + " one. Records stored only on the lost brokers are lost, even if they were"
          + " acknowledged."
    })
final class RecoverCommand extends ClientCommand {

  /** The Raft groups to recover. */
  private static final class Subject {
    @Parameters(paramLabel = "TOPIC/P", description = "Partition, for example orders/0.")
    private String partition;

    @Option(
        names = "--metadata",
        description = "The metadata group. Recover it before any partition.")
    private boolean metadata;

    @Option(
        names = "--all",
        description = "All leaderless partitions; with --seen, all data loss notices.")
    private boolean all;
  }

  @ArgGroup(multiplicity = "1")
  private Subject subject;

  @Option(
      names = "--broker",
      paramLabel = "N",
      description = "Broker that runs the recovery. Default: the first to respond")
  private Integer broker;

  @Option(
      names = "--lost",
      paramLabel = "N,...",
      split = ",",
      description = "Permanently lost brokers. Must list every unreachable replica's broker.")
  private List<Integer> lost = List.of();

  @Option(
      names = "--apply",
      description = "Perform the recovery, which can lose records; prompts for the cluster id.")
  private boolean apply;

  @Mixin private DryRun dryRun;

  @Option(names = "--seen", description = "Dismiss the notices of a possible data loss.")
  private boolean seen;

  @Option(
      names = "--cluster-id",
      paramLabel = "ID",
      description = "Confirm with this cluster id instead of prompting.")
  private String clusterId;

  record Group(String topic, int partition) {
    RecoverGroupRequest.Builder newRequest() {
      return RecoverGroupRequest.newBuilder().setTopic(topic).setPartition(partition);
    }

    @Override
    public String toString() {
      return topic.isEmpty() ? "metadata group" : topic + "/" + partition;
    }
  }

  @Override
  protected void run() throws InterruptedException, IOException {
    if (clusterId != null && !apply) {
      throw new UsageException("--cluster-id requires --apply");
    }
    if (subject.partition != null) {
      PartitionName.parse(subject.partition); // Validate before connecting.
    }
    ClusterDescription cluster = await(admin().describeCluster());
    int brokerId = broker == null ? cluster.respondingBroker() : broker;
    if (seen) {
      seen(brokerId);
      return;
    }
    List<Group> groups = groups(brokerId);
    if (groups.isEmpty()) {
      progress().step("every partition has a leader");
      return;
    }
    Map<Group, RecoverGroupResponse> reports = new LinkedHashMap<>();
    var skipped = new ArrayList<String>();
    for (Group group : groups) {
      try {
        reports.put(group, request(brokerId, group, ""));
      } catch (MillraceException e) {
        if (!subject.all) {
          throw e;
        }
        skipped.add(group + ": " + e.getMessage());
      }
    }
    print(reports);
    skipped.forEach(progress()::step);
    if (!apply || dryRun.isSet()) {
      progress()
          .step(
              "nothing was changed; use --apply%s to recover from the chosen replicas",
              dryRun.isSet() ? " without --dry-run" : "");
      failIf(reports.isEmpty());
      return;
    }
    String name = clusterId == null ? promptForClusterId(cluster.clusterId()) : clusterId;
    for (Group group : reports.keySet()) {
      RecoverGroupResponse done = request(brokerId, group, name);
      progress().step(group + ": " + done.getText());
    }
    if (!skipped.isEmpty()) {
      throw new CommandException(
          "recovered %d of %d partitions; the messages above say why the others were skipped",
          reports.size(), groups.size());
    }
  }

  private void seen(int brokerId) throws InterruptedException {
    List<Group> groups = new ArrayList<>();
    if (subject.all) {
      await(operations().brokerMetadata(brokerId))
          .getLossesList()
          .forEach(loss -> groups.add(new Group(loss.getTopic(), loss.getPartition())));
    } else {
      groups.addAll(groups(brokerId));
    }
    if (dryRun.isSet()) {
      progress().step("nothing was changed; omit --dry-run to dismiss the notices of %s", groups);
      return;
    }
    for (Group group : groups) {
      await(operations().recoverGroup(brokerId, group.newRequest().setSeen(true).build()));
    }
    progress().step("dismissed the notices of %s", groups.isEmpty() ? "no partition" : groups);
  }

  private RecoverGroupResponse request(int brokerId, Group group, String name)
      throws InterruptedException {
    var request = group.newRequest().setClusterId(name).addAllLost(lost).build();
    return await(operations().recoverGroup(brokerId, request));
  }

  private List<Group> groups(int brokerId) throws InterruptedException {
    if (subject.metadata) {
      return List.of(new Group("", 0));
    }
    if (!subject.all) {
      TopicPartition named = PartitionName.parse(subject.partition);
      return List.of(new Group(named.topic(), named.partition()));
    }
    return withoutLeader(await(operations().brokerMetadata(brokerId)), lost);
  }

  /** Metadata can still name a dead leader, so an unreachable leader counts as none. */
  static List<Group> withoutLeader(MetadataResponse metadata, List<Integer> lost) {
    Set<Integer> reachable =
        metadata.getBrokersList().stream()
            .filter(each -> each.getReachable() && !lost.contains(each.getId()))
            .map(BrokerInfo::getId)
            .collect(Collectors.toSet());
    List<Group> groups = new ArrayList<>();
    for (TopicInfo topic : metadata.getTopicsList()) {
      for (PartitionInfo partition : topic.getPartitionsList()) {
        if (!reachable.contains(partition.getLeader())) {
          groups.add(new Group(topic.getName(), partition.getPartition()));
        }
      }
    }
    return groups;
  }

  private void print(Map<Group, RecoverGroupResponse> reports) {
    var rows =
        Rows.of(
            "partition",
            "broker",
            "reachable",
            "lastTerm",
            "lastEntry",
            "logStartOffset",
            "logEndOffset",
            "chosen");
    reports.forEach(
        (group, response) -> {
          for (SurvivingReplica held : response.getHeldList()) {
            boolean reachable = held.getReachable();
            rows.add(
                group,
                held.getBroker(),
                reachable,
                reachable ? held.getLastTerm() : null,
                reachable ? held.getLastIndex() : null,
                reachable ? held.getLogStartOffset() : null,
                reachable ? held.getLogEndOffset() : null,
                held.getBroker() == response.getChosen());
          }
        });
    output().rows(rows);
  }

  private String promptForClusterId(String expected) throws IOException {
    progress()
        .step(
            "Acknowledged records stored only on the lost brokers will be lost. To continue, type"
                + " the cluster id, %s:",
            expected);
    var in =
        new BufferedReader(new InputStreamReader(context.terminal().in(), StandardCharsets.UTF_8));
    String typed = in.readLine();
    if (typed == null || !typed.strip().equals(expected)) {
      throw new CommandException("the cluster id does not match; nothing was changed");
    }
    return expected;
  }
}
