package io.millrace.tools.partition;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.client.admin.TopicDescription;
import io.millrace.inspect.BrokerResponses;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * {@code millrace partition salvage}: reports records that are corrupt on all replicas and lets an
 * operator accept their loss.
 */
@Command(
    name = "salvage",
    description = {
      "Show which records can be kept when no replica can repair a corrupt partition.",
      "With --apply or --accept-loss-from, the replicas combine their readable records, truncate at"
          + " the first unrecoverable one and quarantine the old files. Each broker remembers"
          + " the decision until its replica is healthy. Repeat the command for brokers that"
          + " were down.",
      "If retention has removed the start of the log, sometimes only the records after"
          + " the corruption can be kept (keptFromOffset). To accept that, pass the value of"
          + " keptToOffset."
    })
final class PartitionSalvageCommand extends ClientCommand {

  private static final List<String> COLUMNS =
      List.of("broker", "state", "corruptOffsets", "keptToOffset", "knownToOffset", "waitsFor");

  @Parameters(
      arity = "0..1",
      paramLabel = "TOPIC[/P]",
      description = "A partition, such as orders/0, or all leaderless partitions of a topic.")
  private String argument;

  @Option(names = "--all", description = "All leaderless partitions.")
  private boolean all;

  @Option(names = "--apply", description = "Accept the loss that the report shows.")
  private boolean apply;

  @Option(
      names = "--accept-loss-from",
      paramLabel = "OFFSET",
      description = "For one partition: accept only the loss of records at or after this offset.")
  private Long acceptLossFrom;

  @Mixin private DryRun dryRun;

  @Override
  protected void run() throws InterruptedException {
    if (all == (argument != null)) {
      throw new UsageException("give either TOPIC[/P] or --all");
    }
    if (acceptLossFrom != null && acceptLossFrom < 0) {
      throw new UsageException("--accept-loss-from " + acceptLossFrom + " must not be negative");
    }
    PartitionSelection selected = all ? null : PartitionSelection.parse(argument);
    if (selected != null && !selected.partitions().isEmpty()) {
      salvageOne(selected.name(), selected.partition());
    } else if (acceptLossFrom == null) {
      salvageLeaderless();
    } else {
      throw new UsageException("--accept-loss-from needs one partition; use --apply for several");
    }
  }

  /** What the replicas of a partition can keep, by broker. Unreachable ones are missing. */
  private record Report(
      String name,
      String group,
      TopicDescription.Partition replicas,
      Map<Integer, PartitionSalvageResponse> plans) {}

  private Report report(String topic, int partition) throws InterruptedException {
    TopicDescription described = Topics.existing(admin(), topic, requestTimeout());
    Topics.requirePartition(described, partition);
    TopicDescription.Partition replicas = described.partitions().get(partition);
    String group = ReplicaId.raftGroupName(described.id(), partition);
    return new Report(topic + "/" + partition, group, replicas, request(replicas, group, null));
  }

  /** Leaves out a partition with an unreachable replica, because that one may have every record. */
  private void salvageLeaderless() throws InterruptedException {
    if (!all) {
      Topics.existing(admin(), argument, requestTimeout());
    }
    Rows rows = Rows.of("partition", "knownToOffset", "keptToOffset", "knownLost", "lostOffsets");
    List<Report> reports = new ArrayList<>();
    List<String> errors = new ArrayList<>();
    for (var each : RecoverCommand.withoutLeader(metadata(), List.of())) {
      if (!all && !each.topic().equals(argument)) {
        continue;
      }
      Report report = report(each.topic(), each.partition());
      Loss loss = Loss.of(report.plans());
      if (!report.replicas().replicas().stream()
          .allMatch(replica -> report.plans().containsKey(replica.broker()))) {
        errors.add(each + " has an unreachable replica; start it, or see `partition recover`");
      } else if (loss == null) {
        errors.add(each + " has no leader, but no replica waits for repair; try again");
      } else {
        rows.add(
            report.name(),
            loss.knownNextOffset(),
            loss.keptNextOffset(),
            loss.records(),
            loss.text());
        reports.add(report);
      }
    }
    output().rows(rows);
    if (!apply && !reports.isEmpty()) {
      progress().step("nothing was changed; use --apply to accept this loss");
    } else if (!dryRun.stops(progress())) {
      for (Report report : reports) {
        try {
          execute(report);
        } catch (CommandException e) {
          errors.add(report.name() + ": " + e.getMessage());
        }
      }
    }
    failIfIncomplete(errors);
  }

  private void salvageOne(String topic, int partition) throws InterruptedException {
    Report report = report(topic, partition);
    Loss loss = Loss.of(report.plans());
    var fields = new LinkedHashMap<String, Object>();
    fields.put("topic", topic);
    fields.put("partition", partition);
    fields.put("replicas", rows(report.replicas(), report.plans()));
    fields.put("keptToOffset", loss == null ? null : loss.keptNextOffset());
    fields.put("keptFromOffset", loss == null || !loss.atLogStart() ? null : loss.keptFromOffset());
    fields.put("lostOffsets", loss == null ? null : loss.text());
    if (apply || acceptLossFrom != null) {
      fields.put("salvaging", execute(report));
    }
    output().fields(fields);
    failIf(loss == null);
  }

  /** The offsets that salvage would discard, combined over all replicas. */
  record Loss(long keptNextOffset, long keptFromOffset, long knownNextOffset) {

    /** Returns null if no replica is waiting for repair. */
    static @Nullable Loss of(Map<Integer, PartitionSalvageResponse> plans) {
      long kept = -1;
      long from = 0;
      long known = -1;
      long term = 0;
      for (PartitionSalvageResponse each : plans.values()) {
        if (each.getWaiting()) {
          kept = Math.max(kept, each.getKeptNextOffset());
          from = Math.max(from, each.getKeptFromOffset());
          known = Math.max(known, each.getKnownNextOffset());
          term = Math.max(term, each.getKeptLastTerm());
        }
      }
      if (kept < 0) {
        return null;
      }
      // The waiting replicas copy the end of a healthy one, unless a later term has replaced it.
      for (PartitionSalvageResponse each : plans.values()) {
        if (from == 0 && each.getKeptLastTerm() >= term) {
          kept = Math.max(kept, each.getKeptNextOffset());
        }
      }
      return new Loss(kept, from, known);
    }

    /** Returns whether the start of the log is discarded instead of its end. */
    boolean atLogStart() {
      return keptFromOffset > keptNextOffset;
    }

    long records() {
      return Math.max(0, (atLogStart() ? keptFromOffset : knownNextOffset) - keptNextOffset);
    }

    String text() {
      if (records() == 0) {
        return keptNextOffset + " and later, if there were any";
      }
      if (atLogStart()) {
        return keptNextOffset + " to " + (keptFromOffset - 1);
      }
      return keptNextOffset + " to " + (knownNextOffset - 1) + ", and possibly later offsets";
    }
  }

  private boolean execute(Report report) throws InterruptedException {
    Loss loss = Loss.of(report.plans());
    if (loss == null) {
      throw new CommandException(
          "no replica of " + report.name() + " is waiting for repair; nothing to do");
    }
    long lossFrom = acceptLossFrom == null ? loss.keptNextOffset() : acceptLossFrom;
    if (loss.keptNextOffset() < lossFrom) {
      String kept =
          loss.atLogStart()
              ? "after the corruption, from offset " + loss.keptFromOffset() + ","
              : "before offset " + loss.keptNextOffset();
      throw new CommandException(
          "only records %s can be kept, but --accept-loss-from is %d; nothing was changed",
          kept, acceptLossFrom);
    }
    if (dryRun.stops(progress())) {
      return false;
    }
    List<Integer> missed =
        notAcceptedBy(report.plans(), request(report.replicas(), report.group(), lossFrom));
    if (!missed.isEmpty()) {
      throw new CommandException(
          "salvage was not confirmed by "
              + Formats.brokers(missed)
              + " (unreachable or busy); repeat the command if replicas are still waiting");
    }
    return true;
  }

  /** Returns the brokers that had a waiting replica but did not confirm the salvage. */
  static List<Integer> notAcceptedBy(
      Map<Integer, PartitionSalvageResponse> plans,
      Map<Integer, PartitionSalvageResponse> responses) {
    return plans.keySet().stream()
        .filter(broker -> requireNonNull(plans.get(broker)).getWaiting())
        .filter(broker -> !responses.containsKey(broker) || !responses.get(broker).getWaiting())
        .toList();
  }

  /** Sends the request to every replica. A null {@code lossFrom} requests only a report. */
  private Map<Integer, PartitionSalvageResponse> request(
      TopicDescription.Partition replicas, String group, @Nullable Long lossFrom)
      throws InterruptedException {
    var request =
        PartitionSalvageRequest.newBuilder()
            .setGroup(group)
            .setExecute(lossFrom != null)
            .setAcceptLossFrom(lossFrom == null ? 0 : lossFrom)
            .build();
    List<Integer> brokers = replicas.replicas().stream().map(each -> each.broker()).toList();
    return BrokerResponses.ask(brokers, id -> operations().salvage(id, request), requestTimeout())
        .reachable(progress()::step);
  }

  private static Rows rows(
      TopicDescription.Partition replicas, Map<Integer, PartitionSalvageResponse> plans) {
    var rows = new Rows(COLUMNS);
    for (TopicDescription.Replica replica : replicas.replicas()) {
      PartitionSalvageResponse plan = plans.get(replica.broker());
      if (plan == null) {
        rows.add(replica.broker(), "unreachable", null, null, null, null);
      } else if (!plan.getWaiting()) {
        rows.add(replica.broker(), "not waiting", null, null, null, null);
      } else {
        rows.add(
            replica.broker(),
            "waiting",
            plan.getCorruptList().stream().map(PartitionSalvageCommand::text).toList(),
            plan.getKeptNextOffset(),
            plan.getKnownNextOffset(),
            plan.getStep());
      }
    }
    return rows;
  }

  private static String text(EntryRange range) {
    return range.getFirstOffset() + " to " + (range.getNextOffset() - 1);
  }
}
