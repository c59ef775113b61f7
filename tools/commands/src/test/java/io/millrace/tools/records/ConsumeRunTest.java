package io.millrace.tools.records;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.Terminal;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;

class ConsumeRunTest {
  private static final String TOPIC = "t";
  private static final TopicPartition P0 = new TopicPartition(TOPIC, 0);
  private static final TopicPartition P1 = new TopicPartition(TOPIC, 1);
  private static final Duration NO_LIMIT = Duration.ZERO;

  /** Returns the prepared batches, then empty ones. */
  private static final class FakeReader implements Reader<byte[], byte[]> {
    final Deque<List<ConsumerRecord<byte[], byte[]>>> polls = new ArrayDeque<>();
    final Map<TopicPartition, Long> positions = new HashMap<>(Map.of(P0, 0L, P1, 0L));
    String health = "t-1: waiting to fetch\nt-0: retrying (NOT_LEADER)";

    void prepare(ConsumerRecord... records) {
      polls.add(List.of(records));
    }

    @Override
    public List<ConsumerRecord<byte[], byte[]>> poll(Duration timeout) {
      List<ConsumerRecord<byte[], byte[]>> records = polls.isEmpty() ? List.of() : polls.remove();
      for (ConsumerRecord<byte[], byte[]> record : records) {
        positions.put(new TopicPartition(record.topic(), record.partition()), record.offset() + 1);
      }
      return records;
    }

    @Override
    public long position(TopicPartition partition) {
      return positions.get(partition);
    }

    @Override
    public String health() {
      return health;
    }

    @Override
    public void assign(Collection<TopicPartition> partitions) {
      throw new AssertionError();
    }

    @Override
    public List<TopicPartition> assignAll(String topic) {
      throw new AssertionError();
    }

    @Override
    public List<TopicPartition> assignment() {
      throw new AssertionError();
    }

    @Override
    public void seek(TopicPartition partition, long offset) {
      throw new AssertionError();
    }

    @Override
    public void seek(Collection<TopicPartition> partitions, OffsetSpec position) {
      throw new AssertionError();
    }

    @Override
    public void wakeup() {}

    @Override
    public Map<TopicPartition, Long> endOffsets() {
      throw new AssertionError();
    }

    @Override
    public long recordsLost() {
      return 0;
    }

    @Override
    public void close() {}
  }

  private final AtomicLong nanos = new AtomicLong();
  private final OutageCheck outages =
      new OutageCheck(
          () -> CompletableFuture.completedFuture(null), () -> nanos.addAndGet(1_000_000));
  private final FakeReader reader = new FakeReader();
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();

  private static ConsumerRecord<byte[], byte[]> record(int partition, long offset) {
    return new ConsumerRecord<>(
        TOPIC, partition, offset, 0, null, (partition + ":" + offset).getBytes(), List.of());
  }

  private long run(ConsumeRun.Limits limits) throws IOException {
    return run(limits, out);
  }

  private long run(ConsumeRun.Limits limits, OutputStream target) throws IOException {
    return run(
        new ConsumeRun(
            reader,
            new RecordFormat("value", "", "\n", ""),
            new PrintStream(target),
            limits,
            outages));
  }

  private static long run(ConsumeRun run) throws IOException {
    var terminal =
        new Terminal(InputStream.nullInputStream(), System.out, System.err, false, Map.of());
    return run.run(new Progress(terminal, true));
  }

  /** Stopped while the first poll's record is written. */
  private ConsumeRun stoppedAtFirst(ConsumeRun.Limits limits) {
    reader.prepare(record(0, 0));
    var stopping = new AtomicReference<ConsumeRun>();
    var target =
        new OutputStream() {
          @Override
          public void write(int b) {
            stopping.get().stop();
          }
        };
    stopping.set(
        new ConsumeRun(
            reader,
            new RecordFormat("value", "", "\n", ""),
            new PrintStream(target),
            limits,
            outages));
    return stopping.get();
  }

  /** A script must not mistake a partial export for a complete one. */
  @Test
  void failsIfStoppedBeforeTheEnd() {
    var run = stoppedAtFirst(new ConsumeRun.Limits(Map.of(P0, 2L, P1, 0L), 0, NO_LIMIT));

    assertThatThrownBy(() -> run(run))
        .isInstanceOf(SignalException.class)
        .hasMessage("stopped by a signal after 1 record, before the end of the topic");
  }

  @Test
  void succeedsIfStoppedAtTheEnd() throws IOException {
    assertThat(run(stoppedAtFirst(new ConsumeRun.Limits(Map.of(P0, 1L), 0, NO_LIMIT)))).isOne();
  }

  @Test
  void followSucceedsIfStopped() throws IOException {
    assertThat(run(stoppedAtFirst(new ConsumeRun.Limits(null, 0, NO_LIMIT)))).isOne();
  }

  @Test
  void printsNothingBeyondTheEndOffsets() throws IOException {
    reader.prepare(record(0, 0), record(1, 0), record(1, 1));
    reader.prepare(record(0, 1), record(0, 2), record(0, 3));

    long records = run(new ConsumeRun.Limits(Map.of(P0, 3L, P1, 1L), 0, Duration.ofHours(1)));

    assertThat(records).isEqualTo(4);
    assertThat(out.toString()).isEqualTo("0:0\n1:0\n0:1\n0:2\n");
  }

  @Test
  void returnsImmediatelyForEmptyTopic() throws IOException {
    assertThat(run(new ConsumeRun.Limits(Map.of(P0, 0L, P1, 0L), 0, NO_LIMIT))).isZero();
  }

  @Test
  void endsAfterMax() throws IOException {
    reader.prepare(record(0, 0), record(0, 1), record(0, 2));

    assertThat(run(new ConsumeRun.Limits(null, 2, NO_LIMIT))).isEqualTo(2);
    assertThat(out.toString()).isEqualTo("0:0\n0:1\n");
  }

  @Test
  void followingFailsIfTheTimeoutEndsDuringAnOutage() {
    assertThatThrownBy(() -> run(new ConsumeRun.Limits(null, 0, Duration.ofMillis(1))))
        .hasMessageContainingAll("outage", "NOT_LEADER");
  }

  @Test
  void followingEndsQuietlyAfterTheTimeout() throws IOException {
    reader.health = "t-0: waiting to fetch";
    reader.prepare(record(0, 0));

    assertThat(run(new ConsumeRun.Limits(null, 0, Duration.ofMillis(50)))).isEqualTo(1);
  }

  @Test
  void timeoutBeforeTheEndReportsTheLastError() {
    reader.prepare(record(0, 0));

    assertThatThrownBy(
            () -> run(new ConsumeRun.Limits(Map.of(P0, 5L, P1, 0L), 0, Duration.ofMillis(50))))
        .isInstanceOf(CommandException.class)
        .hasMessageContaining("timed out after 1 record")
        .hasMessageContaining("NOT_LEADER");
  }

  @Test
  void stopsWhenThePipeIsClosed() throws IOException {
    for (long offset = 0; offset < 100; offset++) {
      reader.prepare(record(0, offset));
    }
    List<Integer> written = new ArrayList<>();
    var closed =
        new OutputStream() {
          @Override
          public void write(int b) throws IOException {
            if (written.size() >= 8) {
              throw new IOException("Broken pipe");
            }
            written.add(b);
          }
        };

    long records = run(new ConsumeRun.Limits(Map.of(P0, 100L), 0, Duration.ofHours(1)), closed);

    assertThat(records).isLessThan(5);
  }
}
