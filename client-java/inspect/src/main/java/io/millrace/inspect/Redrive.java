package io.millrace.inspect;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Reader;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.internal.util.TextHeaders;
import io.millrace.client.producer.MessageIds;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.QueueHeaders;
import io.millrace.common.TopicPartition;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;

/**
 * Sends dead letters back for processing.
 *
 * <p>A record is appended to its original topic, with a header that makes all other groups skip it.
 * Records are sent one at a time to preserve their order, and are marked after they are
 * acknowledged. After a crash, the next run may resend a few.
 *
 * <p>Each record carries the id of this run. The run counts that id in the dead-letter topic, and
 * stops if too many records fail again. A dead letter that cannot be sent back is reported and
 * stays open, and the run continues. Not thread-safe.
 */
public final class Redrive {

  /** The header that identifies the latest run to send a record. */
  static final String RUN = FailureHeaderNames.REDRIVE_RUN;

  /** Limits one look at the returned records, in case dead letters keep arriving. */
  private static final int MAX_POLLS = 500;

  private static final int MARK_EVERY = 100;
  private static final long MARK_NANOS = 1_000_000_000L;
  private static final long FINAL_CHECK_MILLIS = 2_000;

  /** The stop ratio applies only after this many redriven records have failed again. */
  private static final long MIN_RETURNED = 5;

  /** Paces a run and receives its progress. It is called on the thread that calls {@link #run}. */
  public interface Listener {
    /** Called before each record. It may wait to limit the rate, or return false to end the run. */
    boolean beforeSend(long sent, long returned) throws InterruptedException;

    /** Receives the position and the problem of a dead letter that stays open. */
    default void skipped(String text) {}
  }

  /**
   * The outcome of a run.
   *
   * @param skipped the dead letters that could not be sent back
   * @param firstSkipped the first of those, with the reason
   * @param stopped whether too many records failed again
   * @param targets the topics that received records
   * @param groups the groups that the records belong to
   */
  public record Result(
      long sent,
      long returned,
      long skipped,
      String firstSkipped,
      boolean stopped,
      Set<String> targets,
      Set<String> groups) {}

  private final MillraceClient client;
  private final DeadLetters letters;
  private final DeadLetters.Marker marker;
  private final double stopRatio;
  private final Duration timeout;
  private final String run = MessageIds.next().toString();
  private final Set<String> targets = new TreeSet<>();
  private final Set<String> groups = new TreeSet<>();

  @SuppressWarnings("NullAway.Init") // Set by run.
  private Reader<byte[], byte[]> watch;

  private long sent;
  private long returned;
  private long skipped;
  private String firstSkipped = "";
  private long markedNanos = System.nanoTime();
  private boolean stopped;

  /** A run stops when the fraction {@code stopRatio} of the sent records has failed again. */
  public Redrive(MillraceClient client, DeadLetters letters, double stopRatio, Duration timeout) {
    this.client = client;
    this.letters = letters;
    this.marker = letters.marker();
    this.stopRatio = stopRatio;
    this.timeout = timeout;
  }

  public Result run(DeadLetters.Selection selection, Listener listener)
      throws InterruptedException {
    // The original topic may have accepted a record that fits its limit only when it is compressed.
    var config =
        ProducerConfig.builder()
            .linger(Duration.ZERO)
            .maxBlock(Duration.ZERO)
            .compression(Compression.GZIP);
    try (Producer<byte[], byte[]> producer = client.producer(config.build());
        Reader<byte[], byte[]> reader =
            Batches.reader(client, Prefetch.DEFAULT_RECORDS, DataLossPolicy.FAIL)) {
      watch = reader;
      watchFromNow();

      try {
        letters.forEachOpen(
            selection,
            letter -> {
              marker.checkCanMark(letter);
              if (!listener.beforeSend(sent, returned)) {
                return false;
              }
              String problem = send(producer, letter);
              if (problem == null) {
                markAsSent(letter);
              } else {
                String text =
                    "%s/%s/%s: %s"
                        .formatted(letter.topic(), letter.partition(), letter.offset(), problem);
                firstSkipped = skipped++ == 0 ? text : firstSkipped;
                listener.skipped(text);
              }
              countReturned(0);

              return !tooManyReturned();
            });
      } finally {
        marker.store();
      }
      if (!stopped) {
        countReturned(FINAL_CHECK_MILLIS);
        tooManyReturned();
      }
    }
    return new Result(sent, returned, skipped, firstSkipped, stopped, targets, groups);
  }

  /**
   * Sends one dead letter back. Returns null on success, or else what is wrong with this record. A
   * failure that the next record would have too is thrown.
   */
  private @Nullable String send(
      Producer<byte[], byte[]> producer, ConsumerRecord<byte[], byte[]> letter)
      throws InterruptedException {
    if (isForged(letter)) {
      return "its headers name another topic or group, so it may be forged";
    }
    ProducerRecord<byte[], byte[]> copy = copy(letter);
    if (targets.add(copy.topic())) {
      requireNotCompacted(copy.topic());
    }
    try {
      Calls.await(producer.send(copy), timeout);
      return null;
    } catch (RecordTooLargeException e) {
      return e.getMessage();
    }
  }

  private void markAsSent(ConsumerRecord<byte[], byte[]> letter) throws InterruptedException {
    FailureHeaders headers = FailureHeaders.of(letter);
    if (headers != null && headers.group() != null) {
      groups.add(headers.group());
    }
    marker.add(letter);
    if (++sent % MARK_EVERY == 0 || System.nanoTime() - markedNanos >= MARK_NANOS) {
      marker.store();
      markedNanos = System.nanoTime();
    }
  }

  private void requireNotCompacted(String topic) throws InterruptedException {
    if (Calls.await(client.admin().describeTopic(topic), timeout).cleanupPolicy()
        != CleanupPolicy.DELETE) {
      throw new MillraceException(
          ErrorCode.REJECTED,
          "topic %s is compacted, so a redriven record could replace a newer value; consume %s instead"
              .formatted(topic, letters.topic()));
    }
  }

  /**
   * Returns whether a dead letter's headers do not match its topic. Consumers write these headers,
   * so without this check they could make an operator write to any topic.
   */
  public boolean isForged(ConsumerRecord<byte[], byte[]> letter) {
    FailureHeaders headers = FailureHeaders.of(letter);
    return headers != null
        && (headers.group() == null
            || !ConsumerConfig.deadLetterTopic(headers.originTopic(), headers.group())
                .equals(letters.topic()));
  }

  /** Returns the topic to which a dead letter is sent, unless it is forged. */
  public String target(ConsumerRecord<byte[], byte[]> letter) {
    FailureHeaders headers = FailureHeaders.of(letter);
    if (headers != null) {
      return headers.originTopic();
    }
    String name = letters.topic();
    String withoutSuffix = name.substring(0, name.length() - DeadLetterTopics.SUFFIX.length());
    int group = withoutSuffix.lastIndexOf('.');
    return group < 0 ? withoutSuffix : withoutSuffix.substring(0, group);
  }

  /** The copy gets a new timestamp, so that neither retention nor a TTL removes it at once. */
  private ProducerRecord<byte[], byte[]> copy(ConsumerRecord<byte[], byte[]> letter) {
    List<Header> headers = new ArrayList<>(FailureHeaders.without(letter.headers()));
    // Of the headers that steered the first delivery, only the priority applies again.
    TextHeaders.add(
        headers,
        QueueHeaders.PRIORITY,
        TextHeaders.text(letter.storedHeaders(), QueueHeaders.PRIORITY));
    TextHeaders.add(headers, RUN, run);
    TextHeaders.add(
        headers,
        FailureHeaders.REDRIVE_GROUP,
        TextHeaders.text(letter.headers(), FailureHeaderNames.GROUP));
    String scope = QueueHeaders.redriveScope(target(letter), letter.key(), letter.value());
    TextHeaders.add(headers, QueueHeaders.REDRIVE_SCOPE, scope);
    return ProducerRecord.of(target(letter), letter.key(), letter.value()).withHeaders(headers);
  }

  /** Starts watching the dead-letter topic for records that fail again. */
  private void watchFromNow() throws InterruptedException {
    List<TopicPartition> watched = letters.partitions();
    watch.assign(watched);
    var ends = Calls.await(client.admin().listOffsets(watched, OffsetSpec.latest()), timeout);
    ends.forEach((tp, end) -> watch.seek(tp, end.offset()));
  }

  private void countReturned(long waitMillis) {
    long deadline = System.nanoTime() + waitMillis * 1_000_000;
    ByteBuffer id = StandardCharsets.UTF_8.encode(run);
    List<ConsumerRecord<byte[], byte[]>> batches;
    int polls = 0;
    do {
      batches = watch.poll(Duration.ofMillis(Math.min(waitMillis, 200)));
      for (var batch : batches) {
        Batches.forEach(
            batch,
            Long.MAX_VALUE,
            record -> {
              returned += id.equals(record.header(RUN)) ? 1 : 0;
              return true;
            });
      }
    } while (System.nanoTime() - deadline < 0 || (!batches.isEmpty() && ++polls < MAX_POLLS));
  }

  private boolean tooManyReturned() {
    stopped = returned >= MIN_RETURNED && returned >= Math.ceil(stopRatio * sent);
    return stopped;
  }
}
