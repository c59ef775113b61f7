package io.millrace.tools.bench.failover;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.fault.LoadRecords;
import io.millrace.tools.fault.LoadVerifier;
import java.time.Duration;
import java.util.List;

/** Reads what a run left in its partition and has each record judged. Threads: one. */
final class ReadBack {
  private static final int PREFETCH_RECORDS = 20_000;
  private static final long POLL_MILLIS = 200;

  private final MillraceClient client;
  private final TopicPartition partition;
  private final Duration limit;

  /**
   * @param limit for each request, and for the whole reading
   */
  ReadBack(MillraceClient client, TopicPartition partition, Duration limit) {
    this.client = client;
    this.partition = partition;
    this.limit = limit;
  }

  /** The committed end: the offset of the next record. */
  long end() throws InterruptedException {
    return Calls.await(client.admin().listOffsets(List.of(partition), OffsetSpec.latest()), limit)
        .get(partition)
        .offset();
  }

  /**
   * Reads from an offset up to the committed end, which is asked for first.
   *
   * @return how many records
   * @throws CommandException when the end is not reached in time
   */
  long judge(long from, LoadRecords records, LoadVerifier verifier) throws InterruptedException {
    long end = end();
    long next = from;
    long deadlineNanos = System.nanoTime() + limit.toNanos();
    try (Reader<byte[], byte[]> reader =
        client.reader(ReaderConfig.builder().prefetch(PREFETCH_RECORDS).build())) {
      reader.assign(List.of(partition));
      reader.seek(partition, from);
      while (next < end) {
        if (System.nanoTime() - deadlineNanos >= 0) {
          throw new CommandException(
              "only the records up to offset "
                  + next
                  + " of "
                  + end
                  + " could be read back in "
                  + Formats.millis(limit.toMillis())
                  + "; "
                  + reader.health().lines().findFirst().orElse("no further facts"));
        }
        List<ConsumerRecord<byte[], byte[]>> polled = List.of();
        try {
          polled = reader.poll(Duration.ofMillis(POLL_MILLIS));
        } catch (MillraceException e) {
          if (!e.retriable()) {
            // Nothing is deleted here, so what needs a decision of the reader is a loss.
            verifier.unreadable(e.getMessage());
            return next - from;
          }
        }
        for (ConsumerRecord<byte[], byte[]> record : polled) {
          records.verify(record, verifier);
          next = Math.max(next, record.offset() + 1);
        }
      }
    }
    verifier.readToEnd(partition.partition());
    return next - from;
  }
}
