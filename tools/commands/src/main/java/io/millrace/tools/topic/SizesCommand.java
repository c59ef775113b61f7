package io.millrace.tools.topic;

import io.millrace.inspect.BrokerResponses;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.protocol.message.SegmentStatus;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic sizes}. */
@Command(
    name = "sizes",
    description = {
      "Show disk usage per topic, largest first, and per broker; or per replica of one topic.",
      "BYTES is the log. DIRECTORY BYTES adds its indexes, checkpoints and quarantined files.",
      "DIRECTORY is relative to the broker's data.dir, or absolute for a local cluster.",
      "Exits with code 1 if a broker is unreachable."
    })
final class SizesCommand extends ClientCommand {

  @Parameters(paramLabel = "TOPIC", arity = "0..1", description = "Topic to show per replica.")
  private String topic;

  @Option(names = "--segments", description = "List every segment of the topic's replicas.")
  private boolean segments;

  record BrokerReplica(int broker, ReplicaStatus status) {}

  @Override
  protected void run() throws InterruptedException {
    if (segments && topic == null) {
      throw new UsageException("--segments needs a TOPIC");
    }
    UUID topicId = topic == null ? null : Topics.existing(admin(), topic, requestTimeout()).id();
    var statuses = BrokerResponses.askAll(admin(), this::status, requestTimeout());
    List<BrokerStatusResponse> brokers = List.copyOf(statuses.reachable(progress()::step).values());
    List<Integer> unreachable = List.copyOf(statuses.failures().keySet());
    List<BrokerReplica> held = replicasOf(brokers);
    var fields = new LinkedHashMap<String, Object>();
    if (topicId == null) {
      fields.put("topics", topicRows(held));
      if (brokers.stream().anyMatch(BrokerStatusResponse::hasDirectory)) {
        fields.put("brokers", brokerRows(brokers));
      }
    } else {
      held.removeIf(each -> !each.status().getTopic().equals(topic));
      fields.put("topic", topic);
      fields.put("replicas", replicaRows(held, each -> directory(topicId, each)));
      if (held.stream().anyMatch(each -> each.status().getCompacted().getEndOffset() > 0)) {
        fields.put("compacted", compactedRows(held));
      }
      if (segments) {
        fields.put("segments", segmentRows(held));
      }
    }
    if (!unreachable.isEmpty()) {
      fields.put("unreachableBrokers", unreachable);
    }
    output().fields(fields);
    failIf(!unreachable.isEmpty());
  }

  private CompletableFuture<BrokerStatusResponse> status(int broker) {
    return topic == null
        ? operations().measureDirectory(broker)
        : operations().brokerStatus(broker, segments ? topic : "");
  }

  private static List<BrokerReplica> replicasOf(List<BrokerStatusResponse> brokers) {
    var held = new ArrayList<BrokerReplica>();
    for (BrokerStatusResponse broker : brokers) {
      broker
          .getReplicasList()
          .forEach(status -> held.add(new BrokerReplica(broker.getBrokerId(), status)));
    }
    held.sort(
        Comparator.comparing((BrokerReplica each) -> each.status().getTopic())
            .thenComparingInt(each -> each.status().getPartition())
            .thenComparingInt(BrokerReplica::broker));
    return held;
  }

  /** Returns one row per topic, including the metadata log, with the largest first. */
  static Rows topicRows(List<BrokerReplica> held) {
    var rows =
        Rows.of(
            "topic",
            "partitions",
            "replicas",
            "segments",
            "bytes",
            "leaderBytes",
            "directoryBytes");
    var byTopic = new LinkedHashMap<String, List<BrokerReplica>>();
    for (BrokerReplica each : held) {
      byTopic.computeIfAbsent(each.status().getTopic(), name -> new ArrayList<>()).add(each);
    }
    List<List<BrokerReplica>> topics = new ArrayList<>(byTopic.values());
    topics.sort(Comparator.comparingLong(all -> -sum(all, SizesCommand::size)));
    for (List<BrokerReplica> all : topics) {
      String name = all.get(0).status().getTopic();
      boolean measured = all.stream().allMatch(each -> each.status().hasDirectoryBytes());
      rows.add(
          name.isEmpty() ? "(metadata)" : name,
          all.stream().map(each -> each.status().getPartition()).distinct().count(),
          all.size(),
          all.stream().mapToInt(each -> each.status().getSegments()).sum(),
          sum(all, ReplicaStatus::getBytes),
          sum(all.stream().filter(SizesCommand::leads).toList(), ReplicaStatus::getBytes),
          measured ? sum(all, ReplicaStatus::getDirectoryBytes) : null);
    }
    return rows;
  }

  /** The directory is measured only for a user who may read the cluster. */
  private static long size(ReplicaStatus replica) {
    return replica.hasDirectoryBytes() ? replica.getDirectoryBytes() : replica.getBytes();
  }

  private static long sum(List<BrokerReplica> replicas, ToLongFunction<ReplicaStatus> value) {
    return replicas.stream().map(BrokerReplica::status).mapToLong(value).sum();
  }

  /** Returns one row per measured data directory, whose parts add up to its total. */
  private static Rows brokerRows(List<BrokerStatusResponse> brokers) {
    var rows =
        Rows.of(
            "broker",
            "replicaBytes",
            "journalBytes",
            "reserveBytes",
            "queueIndexBytes",
            "otherBytes",
            "totalBytes",
            "freeBytes");
    for (var broker : brokers.stream().filter(BrokerStatusResponse::hasDirectory).toList()) {
      long replicas = broker.getReplicasList().stream().mapToLong(SizesCommand::size).sum();
      long journal = broker.getDirectory().getJournalBytes();
      long reserve = broker.getDirectory().getReserveBytes();
      long queueIndex = broker.getDirectory().getQueueIndexBytes();
      long other = broker.getDirectory().getOtherBytes();
      long total = replicas + journal + reserve + queueIndex + other;
      rows.add(
          broker.getBrokerId(),
          replicas,
          journal,
          reserve,
          queueIndex,
          other,
          total,
          broker.getDisk().getFreeBytes());
    }
    return rows;
  }

  private static boolean leads(BrokerReplica held) {
    return held.status().getRole() == ReplicaRole.ROLE_LEADER;
  }

  /** Returns a replica's directory, as an absolute path if it belongs to the local cluster. */
  private String directory(UUID topicId, BrokerReplica held) {
    Path relative = Path.of("topics", topicId + "-" + held.status().getPartition());
    Path whole = context.home().dataDirectory(held.broker()).resolve(relative);
    return (Files.isDirectory(whole) ? whole : relative).toString();
  }

  static Rows replicaRows(List<BrokerReplica> held, Function<BrokerReplica, String> directory) {
    var rows =
        Rows.of(
            "partition",
            "broker",
            "leads",
            "segments",
            "bytes",
            "logStartOffset",
            "logEndOffset",
            "directory");
    for (BrokerReplica each : held) {
      ReplicaStatus status = each.status();
      rows.add(
          status.getPartition(),
          each.broker(),
          leads(each),
          status.getSegments(),
          status.getBytes(),
          status.getLogStartOffset(),
          status.getLogEndOffset(),
          directory.apply(each));
    }
    return rows;
  }

  private static Rows compactedRows(List<BrokerReplica> held) {
    var rows = Rows.of("partition", "broker", "compactedBelow", "records", "tombstones", "bytes");
    for (BrokerReplica each : held) {
      CompactedInfo file = each.status().getCompacted();
      rows.add(
          each.status().getPartition(),
          each.broker(),
          file.getEndOffset(),
          file.getRecords(),
          file.getTombstones(),
          file.getBytes());
    }
    return rows;
  }

  static Rows segmentRows(List<BrokerReplica> held) {
    var rows =
        Rows.of(
            "partition",
            "broker",
            "firstOffset",
            "nextOffset",
            "firstIndex",
            "lastIndex",
            "bytes",
            "closed",
            "firstLogTime",
            "lastLogTime",
            "maxTimestamp");
    for (BrokerReplica each : held) {
      for (SegmentStatus segment : each.status().getSegmentListList()) {
        rows.add(
            each.status().getPartition(),
            each.broker(),
            segment.getBaseOffset(),
            segment.getNextOffset(),
            segment.getFirstIndex(),
            segment.getLastIndex(),
            segment.getBytes(),
            segment.getClosed(),
            Output.time(segment.getFirstLogTime()),
            Output.time(segment.getLastLogTime()),
            Output.time(segment.getMaxTimestamp()));
      }
    }
    return rows;
  }
}
