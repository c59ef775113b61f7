package io.millrace.tools.partition;

import io.millrace.client.Admin;
import io.millrace.client.MillraceClient;
import io.millrace.client.TopicDescription;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.tools.Calls;
import io.millrace.tools.CommandFailure;
import io.millrace.tools.ConnectOptions;
import io.millrace.tools.ExitCodes;
import io.millrace.tools.MillraceCommand;
import io.millrace.tools.Output.Rows;
import io.millrace.tools.UsageFailure;
import io.millrace.tools.Words;
import io.millrace.tools.topic.Topics;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/**
 * {@code millrace partition salvage}: for a partition whose replicas wait because entries can be
 * read nowhere any more. Shows what could be kept, and keeps it when an operator says so.
 */
@Command(
    name = "salvage",
    description = {
      "Show what can be kept of a partition whose replicas are damaged and wait for each other.",
      "With --accept-loss-from the records from that offset on, which nobody can read, are given up:"
          + " the replicas go on with what stands in front of them, and keep their old files aside."
          + " What any of the replicas can read is put together first. Each broker that was told"
          + " remembers it until its replica is sound; one that was down has to be told again.",
      "Of a log whose begin was removed by retention sometimes only what stands behind the damage can"
          + " be kept. That is shown as keptFromOffset, and --accept-loss-from keptToOffset does it."
    })
final class PartitionSalvageCommand implements Callable<Integer> {

  private static final List<String> COLUMNS =
      List.of("broker", "state", "damagedOffsets", "keptToOffset", "readableToOffset", "waitsFor");

  private final MillraceCommand root;

  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "TOPIC", description = "Name of the topic")
  private String topic;

  @Option(names = "--partition", paramLabel = "P", required = true, description = "The partition")
  private int partition;

  @Option(
      names = "--accept-loss-from",
      paramLabel = "OFFSET",
      description = "Give up what cannot be read, at most from this offset on. Default: only look")
  private Long acceptLossFrom;

  PartitionSalvageCommand(MillraceCommand root) {
    this.root = root;
  }

  @Override
  public Integer call() throws InterruptedException {
    if (acceptLossFrom != null && acceptLossFrom < 0) {
      throw new UsageFailure(
          "--accept-loss-from " + acceptLossFrom + " is below 0, the first offset there is");
    }
    try (MillraceClient client = connect.connect(root)) {
      Admin admin = client.admin();
      TopicDescription described = Topics.existing(admin, topic, connect.requestTimeout());
      Topics.requirePartition(topic, partition, described.partitions().size());
      TopicDescription.Partition replicas = described.partitions().get(partition);
      String group = "t-" + described.id() + "-" + partition;
      Map<Integer, PartitionSalvageResponse> plans = ask(admin, replicas, group, null);
      Loss loss = Loss.of(plans);
      var fields = new LinkedHashMap<String, Object>();
      fields.put("topic", topic);
      fields.put("partition", partition);
      fields.put("replicas", rows(replicas, plans));
      fields.put("keptToOffset", loss == null ? null : loss.keptNextOffset());
      fields.put("keptFromOffset", loss == null || !loss.atBegin() ? null : loss.keptFromOffset());
      fields.put("lostOffsets", loss == null || loss.records() == 0 ? null : loss.text());
      if (acceptLossFrom != null) {
        fields.put("salvaging", execute(admin, replicas, group, plans));
      }
      root.output().fields(fields);
      return loss == null ? ExitCodes.FAILED : ExitCodes.OK;
    }
  }

  /** What is given up: from where the best replica ends to the last record that any could read. */
  record Loss(long keptNextOffset, long keptFromOffset, long knownNextOffset) {

    /** Null if no replica waits. */
    static Loss of(Map<Integer, PartitionSalvageResponse> plans) {
      long kept = -1;
      long from = 0;
      long known = -1;
      for (PartitionSalvageResponse each : plans.values()) {
        if (each.getWaiting()) {
          kept = Math.max(kept, each.getKeptNextOffset());
          from = Math.max(from, each.getKeptFromOffset());
          known = Math.max(known, each.getKnownNextOffset());
        }
      }
      return kept < 0 ? null : new Loss(kept, from, known);
    }

    /** The log began later once, so only what stands behind the damage can be gone on with. */
    boolean atBegin() {
      return keptFromOffset > keptNextOffset;
    }

    long records() {
      return Math.max(0, (atBegin() ? keptFromOffset : knownNextOffset) - keptNextOffset);
    }

    String text() {
      if (atBegin()) {
        return keptNextOffset + " to " + (keptFromOffset - 1);
      }
      return keptNextOffset + " to " + (knownNextOffset - 1) + ", and what may have stood behind";
    }
  }

  private boolean execute(
      Admin admin,
      TopicDescription.Partition replicas,
      String group,
      Map<Integer, PartitionSalvageResponse> plans)
      throws InterruptedException {
    Loss loss = Loss.of(plans);
    if (loss == null) {
      throw new CommandFailure(
          "no replica of " + topic + "-" + partition + " waits; nothing to do");
    }
    if (loss.keptNextOffset() < acceptLossFrom) {
      throw new CommandFailure(
          "only what is "
              + (loss.atBegin()
                  ? "behind the damage, from offset " + loss.keptFromOffset() + " on,"
                  : "in front of offset " + loss.keptNextOffset())
              + " can be kept, and --accept-loss-from is "
              + acceptLossFrom
              + "; nothing was changed");
    }
    List<Integer> missed = notTakenBy(plans, ask(admin, replicas, group, acceptLossFrom));
    if (!missed.isEmpty()) {
      throw new CommandFailure(
          "not taken by "
              + Words.brokers(missed)
              + ", which did not answer, or whose replica is busy; look again, and give the same"
              + " command to those that still wait");
    }
    return true;
  }

  /** Brokers whose replica waited, and that did not say that they go on now. */
  static List<Integer> notTakenBy(
      Map<Integer, PartitionSalvageResponse> plans,
      Map<Integer, PartitionSalvageResponse> answers) {
    return plans.keySet().stream()
        .filter(broker -> plans.get(broker).getWaiting())
        .filter(broker -> !answers.containsKey(broker) || !answers.get(broker).getWaiting())
        .toList();
  }

  /** A null offset only asks what there is. */
  private Map<Integer, PartitionSalvageResponse> ask(
      Admin admin, TopicDescription.Partition replicas, String group, Long lossFrom)
      throws InterruptedException {
    var asked = new TreeMap<Integer, CompletableFuture<PartitionSalvageResponse>>();
    replicas
        .replicas()
        .forEach(
            each ->
                asked.put(
                    each.broker(),
                    admin.salvage(
                        each.broker(),
                        PartitionSalvageRequest.newBuilder()
                            .setGroup(group)
                            .setExecute(lossFrom != null)
                            .setAcceptLossFrom(lossFrom == null ? 0 : lossFrom)
                            .build())));
    var answers = new TreeMap<Integer, PartitionSalvageResponse>();
    for (var each : asked.entrySet()) {
      try {
        answers.put(each.getKey(), Calls.await(each.getValue(), connect.requestTimeout()));
      } catch (MillraceException e) {
        root.progress().step("broker " + each.getKey() + " does not answer: " + e.getMessage());
      }
    }
    return answers;
  }

  private static Rows rows(
      TopicDescription.Partition replicas, Map<Integer, PartitionSalvageResponse> plans) {
    var rows = new Rows(COLUMNS);
    for (TopicDescription.Replica replica : replicas.replicas()) {
      PartitionSalvageResponse plan = plans.get(replica.broker());
      if (plan == null) {
        rows.add(replica.broker(), "no answer", null, null, null, null);
      } else if (!plan.getWaiting()) {
        rows.add(replica.broker(), "does not wait", null, null, null, null);
      } else {
        rows.add(
            replica.broker(),
            "waits",
            plan.getDamagedList().stream().map(PartitionSalvageCommand::text).toList(),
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
