package io.millrace.tools.bench;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.records.Offsets;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * {@code millrace bench consume}. A record's latency is the duration of the poll that returns it.
 */
@Command(name = "consume", description = "Measure read throughput from the start of a topic.")
final class ConsumeBench extends ThroughputBench {
  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(1);

  @Option(names = "--records", paramLabel = "N", description = "Number of records. Default: all")
  private Long records;

  @Option(
      names = "--prefetch",
      paramLabel = "N",
      description = "Number of records to fetch ahead. Default: ${DEFAULT-VALUE}")
  private int prefetch = 100_000;

  ConsumeBench(CommandContext context) {
    super(context);
  }

  @Override
  void run() throws InterruptedException {
    Quantities.requireAtLeast("--records", records, 1L);
    Quantities.requireAtLeast("--prefetch", prefetch, 1);
    var config =
        ReaderConfig.builder()
            .prefetch(Prefetch.of(prefetch).withMaxPollRecords(prefetch / 4 + 1))
            .build();
    try (MillraceClient client = connect.connect(context);
        var reader = client.reader(config)) {
      var partitions =
          Offsets.partitions(Topics.existing(client.admin(), topic, connect.requestTimeout()));
      var starts = Offsets.list(client, partitions, OffsetSpec.earliest());
      var ends = Offsets.list(client, partitions, OffsetSpec.latest());
      long available = partitions.stream().mapToLong(p -> ends.get(p) - starts.get(p)).sum();
      long count = records == null ? available : records;
      if (count > available || available == 0) {
        throw new CommandException(
            "topic %s has only %,d records; fill it with: bin/millrace bench produce %s",
            topic, available, topic);
      }
      SteadyWindow window = startMeasuring(count);
      reader.assign(partitions);
      read(reader, count, window);
      context.output().fields(fields("consume", window, 0));
      requireComplete(window, count);
    }
  }

  private void read(Reader<byte[], byte[]> reader, long count, SteadyWindow window) {
    Progress progress = context.progress();
    var idle = Stopwatch.start();
    while (window.count() < count && !stopped) {
      long pollStart = System.nanoTime();
      var polled = reader.poll(POLL_TIMEOUT);
      long now = System.nanoTime();
      for (var record : polled) {
        window.record(now, now - pollStart, length(record.key()) + length(record.value()));
      }
      if (!polled.isEmpty()) {
        idle = Stopwatch.start();
      } else if (idle.hasElapsed(connect.requestTimeout())) {
        throw new CommandException("no record arrived for %s: %s", idle, reader.health());
      }
      if (progress.due()) {
        progress.show("%,d of %,d read", window.count(), count);
      }
    }
    progress.clear();
  }

  private static long length(byte[] bytes) {
    return bytes == null ? 0 : bytes.length;
  }
}
