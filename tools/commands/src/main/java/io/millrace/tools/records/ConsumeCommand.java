package io.millrace.tools.records;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.inspect.LastRecords;
import io.millrace.inspect.Offsets;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.io.IOException;
import java.time.Duration;
import java.time.ZoneId;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace consume}. */
@Command(
    name = "consume",
    description = {
      "Print the records of a topic, up to its current end.",
      "Records are ordered within each partition, or within each key with --group."
    })
public final class ConsumeCommand extends ClientCommand {
  /** Long enough for a group member to finish its records and commit. */
  private static final Duration SIGNAL_GRACE = Duration.ofSeconds(15);

  /** Large enough that the network limits the throughput, not the prefetch. */
  private static final Prefetch PREFETCH = Prefetch.of(50_000).withMaxPollRecords(5_000);

  @Parameters(
      paramLabel = "TOPIC[/P]",
      description = "Topic, or partitions such as orders/0 or orders/0,2.")
  private String argument;

  @Option(names = "-p", paramLabel = "P", description = "The same as TOPIC/P.")
  private String partitionOption;

  @Option(
      names = {"-o", "--from"},
      paramLabel = "START",
      description =
          "earliest, latest, an offset, an age (15m), a time (2026-01-31T08:00:00Z), a date"
              + " (2026-01-31) or @ and epoch seconds or milliseconds. Times without a zone are"
              + " local. A group uses it only where it has no committed offset. Default: earliest")
  private String from;

  @Option(
      names = "--last",
      paramLabel = "N",
      description = "Start with the N newest records, counted over all selected partitions.")
  private Long last;

  @Option(
      names = {"-n", "--count"},
      paramLabel = "N",
      description = "Stop after N records.")
  private Long max;

  @Option(
      names = {"-f", "--follow"},
      description = "Keep waiting for new records.")
  private boolean follow;

  @Option(
      names = {"-e", "--until-end"},
      description =
          "Stop once the records that exist now are done, also with --group or --queue. Jobs that are delayed or wait for a retry stay in the queue.")
  private boolean untilEnd;

  @Option(
      names = "--timeout",
      paramLabel = "TIME",
      description =
          "Stop if no record arrives for this long. This fails during an outage, or before the end"
              + " of a topic that is not followed. Default: --request-timeout, or no limit with"
              + " --follow, --group or --queue")
  private Duration timeout;

  @Option(
      names = "--format",
      paramLabel = "FORMAT",
      description =
          "value, key-value, json, or a template with %%k (key), %%v (value), %%o (offset), %%p"
              + " (partition), %%t (timestamp), %%T (topic) and %%h (headers). Default: value")
  private String format;

  @Option(
      names = "--key-separator",
      paramLabel = "TEXT",
      description = "Separator for --format key-value. Default: ${DEFAULT-VALUE}")
  private String keySeparator = "\\t";

  @Option(
      names = "--delimiter",
      paramLabel = "TEXT",
      description = "Text to print after each record; may be empty. Default: ${DEFAULT-VALUE}")
  private String delimiter = "\\n";

  @Option(names = "--null", paramLabel = "TEXT", description = "Text for null keys and values.")
  private String nullMarker = "";

  @ArgGroup(exclusive = false, heading = "Consumer group and queue options:%n")
  private GroupOptions group;

  private final OutageCheck outages = new OutageCheck(this::confirmLeaders, System::nanoTime);

  @SuppressWarnings("NullAway.Init") // Set by run.
  private String topic;

  @SuppressWarnings("NullAway.Init") // Set by run.
  private List<Integer> partitions;

  @Override
  protected void run() throws IOException, InterruptedException {
    PartitionSelection selected =
        PartitionSelection.parse(
            partitionOption == null ? argument : argument + "/" + partitionOption);
    topic = selected.name();
    partitions = selected.partitions();
    Quantities.requireAtLeast("--count", max, 1L);
    Quantities.requireAtLeast("--last", last, 1L);
    if (last != null && (from != null || group != null)) {
      throw new UsageException("--last cannot be used with --from, --group or --queue");
    }
    if (untilEnd && (follow || (group != null && !group.acknowledges()))) {
      throw new UsageException("--until-end cannot be used with --follow or --ack none");
    }
    StartPoint start = StartPoint.parse(from == null ? "earliest" : from, ZoneId.systemDefault());
    if (format == null) {
      format = output().format() == Output.Format.json ? "json" : "value";
    }
    if (timeout == null) {
      timeout = follow || group != null ? Duration.ZERO : requestTimeout();
    }
    var recordFormat = new RecordFormat(format, keySeparator, delimiter, nullMarker);
    if (context.terminal().outIsTerminal()) {
      recordFormat.escapeControlCharacters();
    }
    if (group == null) {
      read(start, recordFormat);
      return;
    }
    group.validate();
    var behaviour =
        new PrintingHandler.Behaviour(
            group.workNanos(), group.failureProbability(), max == null ? 0 : max, timeout);
    var handler = new PrintingHandler(recordFormat, context.terminal().out(), behaviour);
    if (untilEnd) {
      var all = Offsets.partitions(Topics.existing(admin(), topic, requestTimeout()));
      var ends = Offsets.list(client(), all, OffsetSpec.latest());
      Threads.start("millrace-until-end", () -> stopAt(ends, handler));
    }
    if (group.queue() == null) {
      consumeInGroup(start, handler);
    } else {
      consumeQueue(handler);
    }
  }

  /** Asks the brokers, because other consumers may be doing some of the records. */
  private Void stopAt(Map<TopicPartition, Long> ends, PrintingHandler handler)
      throws InterruptedException {
    while (!handler.awaitStop()) {
      try {
        if (group.queue() == null ? hasGroupReached(ends) : hasQueueReached(ends)) {
          handler.stop();
        }
      } catch (MillraceException e) {
        if (!handler.isStopped()) {
          handler.fail(e);
        }
      }
    }
    return null;
  }

  /** Without lag, only aborted records can be left. */
  private boolean hasGroupReached(Map<TopicPartition, Long> ends) throws InterruptedException {
    var states = await(operations().groupOffsets(group.group(), List.copyOf(ends.keySet())));
    return states.entrySet().stream()
        .allMatch(
            each ->
                each.getValue().getCommitted()
                    && (each.getValue().getLagRecords() == 0
                        || each.getValue().getOffset() >= requireNonNull(ends.get(each.getKey()))));
  }

  /** Does not wait for jobs that are delayed. */
  private boolean hasQueueReached(Map<TopicPartition, Long> ends) throws InterruptedException {
    QueueAdmin.Description queue = await(admin().queues().describe(group.queue()));
    for (QueueAdmin.PartitionStatus each : queue.partitions()) {
      long end = ends.getOrDefault(new TopicPartition(topic, each.partition()), 0L);
      QueueAdmin.Counts counts = each.counts();
      if (each.firstUnfinishedOffset() < end
          && counts.ready() + counts.inFlight() + counts.unindexed() > 0) {
        return false;
      }
    }
    return queue.errors().isEmpty();
  }

  private void consumeQueue(PrintingHandler handler) throws InterruptedException {
    if (!partitions.isEmpty() || from != null) {
      throw new UsageException("--queue cannot be used with TOPIC/P or --from");
    }
    for (QueueSpec queue : await(admin().queues().list())) {
      if (queue.name().equals(group.queue()) && !queue.topic().equals(topic)) {
        throw new CommandException(
            "queue %s consumes topic %s, not %s", queue.name(), queue.topic(), topic);
      }
    }
    context.onSignal(handler::stop, SIGNAL_GRACE);
    new QueueConsumeRun(handler, outages, progress()).run(client(), group.queueConfig());
    if (untilEnd) {
      long left = await(admin().queues().describe(group.queue())).counts().unfinished();
      progress().step(Formats.count(left, "job") + " left in the queue");
    }
  }

  private void consumeInGroup(StartPoint start, PrintingHandler handler)
      throws InterruptedException {
    if (!partitions.isEmpty() || start.offset() != null) {
      throw new UsageException(
          "--group cannot be used with TOPIC/P or an offset; set offsets with group reset");
    }
    ConsumerConfig.Builder config = group.config(topic, requireNonNull(start.lookup()));
    if (config.build().ackMode() == AckMode.AT_MOST_ONCE && max != null) {
      throw new UsageException(
          "--count with --ack before would lose the prefetched records; use --timeout instead");
    }
    Topics.existing(admin(), topic, requestTimeout());
    if (from != null) {
      progress()
          .step(
              "--from applies only where the group has no committed offset;"
                  + " 'group reset' moves the other partitions");
    }
    var run = new GroupConsumeRun(client(), config, handler, outages);
    context.onSignal(handler::stop, SIGNAL_GRACE);
    progress().step(run.summary(run.run(progress())));
  }

  private void read(StartPoint start, RecordFormat recordFormat)
      throws IOException, InterruptedException {
    try (var reader = client().reader(ReaderConfig.builder().prefetch(PREFETCH).build())) {
      List<TopicPartition> selected = select(Topics.existing(admin(), topic, requestTimeout()));
      // Look up the end before the start, so that --from latest without --follow prints nothing.
      var endOffsets = follow ? null : Offsets.list(client(), selected, OffsetSpec.latest());
      if (follow && partitions.isEmpty()) {
        reader.assignAll(topic);
      } else {
        reader.assign(selected);
      }
      if (last != null) {
        var starts = Offsets.list(client(), selected, OffsetSpec.earliest());
        var ends = follow ? Offsets.list(client(), selected, OffsetSpec.latest()) : endOffsets;
        LastRecords.find(client(), starts, requireNonNull(ends), last, requestTimeout())
            .forEach(reader::seek);
      } else if (start.offset() == null) {
        reader.seek(selected, requireNonNull(start.lookup()));
      } else {
        requireValidOffset(start.offset(), selected, endOffsets);
        reader.seek(selected.get(0), start.offset());
      }
      var limits = new ConsumeRun.Limits(endOffsets, max == null ? 0 : max, timeout);
      var run = new ConsumeRun(reader, recordFormat, context.terminal().out(), limits, outages);
      context.onSignal(run::stop, SIGNAL_GRACE);
      long records = run.run(progress());
      context.terminal().out().flush();
      progress().step(Formats.count(records, "record") + " read");
    }
  }

  /** A leader returns its latest offset only after a majority has confirmed its leadership. */
  private CompletableFuture<?> confirmLeaders() {
    Admin admin = admin();
    return admin
        .describeTopic(topic)
        .thenCompose(found -> admin.listOffsets(select(found), OffsetSpec.latest()));
  }

  private List<TopicPartition> select(TopicDescription description) {
    var all = Offsets.partitions(description);
    partitions.forEach(partition -> Topics.requirePartition(description, partition));
    return partitions.isEmpty() ? all : partitions.stream().map(all::get).toList();
  }

  private void requireValidOffset(
      long offset, List<TopicPartition> selected, @Nullable Map<TopicPartition, Long> endOffsets) {
    if (selected.size() > 1) {
      throw new UsageException("--from with an offset requires one partition, such as %s/0", topic);
    }
    TopicPartition partition = selected.get(0);
    if (!follow && offset > requireNonNull(requireNonNull(endOffsets).get(partition))) {
      throw new CommandException(
          "--from %d is beyond the high watermark %d of %s",
          offset, endOffsets.get(partition), Formats.partition(partition));
    }
  }
}
