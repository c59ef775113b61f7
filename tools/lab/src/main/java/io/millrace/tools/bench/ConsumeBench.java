package io.millrace.tools.bench;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Offsets;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import java.util.function.Consumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/**
 * {@code millrace bench consume}. A record's latency is the duration of the poll that returns it.
 */
@Command(name = "consume", description = "Measure read throughput from the start of a topic.")
final class ConsumeBench extends ThroughputBench {
  private static final int PREFETCH_RECORDS = 100_000;
  private static final int MAX_POLL_RECORDS = 25_000;

  /** The warm-up and the run end with a whole poll, so a poll must be a small part of the count. */
  private static final int MIN_POLLS = 50;

  @Option(names = "--count", paramLabel = "N", description = "Number of records. Default: all")
  private Long records;

  @Override
  void measure() throws InterruptedException {
    Quantities.requireAtLeast("--count", records, 1L);
    var target = Topics.existing(admin(), topic, requestTimeout());
    var partitions = Offsets.partitions(target);
    var starts = Offsets.list(client(), partitions, OffsetSpec.earliest());
    var ends = Offsets.list(client(), partitions, OffsetSpec.latest());
    long available = partitions.stream().mapToLong(p -> ends.get(p) - starts.get(p)).sum();
    long count = records == null ? available : records;
    if (count > available || available == 0) {
      throw new CommandException(
          "topic %s has only %,d records; fill it with: bin/millrace bench produce %s",
          topic, available, topic);
    }
    int perPoll = (int) Math.max(1, Math.min(MAX_POLL_RECORDS, count / MIN_POLLS));
    Prefetch prefetch = Prefetch.of(PREFETCH_RECORDS).withMaxPollRecords(perPoll);
    try (Trial trial = newTrial(ProducerConfig.builder().build());
        var reader = client().reader(ReaderConfig.builder().prefetch(prefetch).build())) {
      reader.assign(partitions);
      Driver.Receiver receiver = (timeout, action) -> poll(reader, timeout, action);
      Trial.Phase measured =
          readAfterWarmUp(count, part -> trial.read(receiver, part, requestTimeout()));
      output().fields(fields("consume", target, measured));
    }
  }

  private static int poll(
      Reader<byte[], byte[]> reader, Duration timeout, Consumer<byte[]> action) {
    var polled = reader.poll(timeout);
    polled.forEach(record -> action.accept(record.value()));
    return polled.size();
  }
}
