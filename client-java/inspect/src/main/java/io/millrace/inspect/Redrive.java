package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.errors.RecordTooLargeException;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.TextHeaders;
import io.millrace.client.producer.MessageIds;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.Compression;
import io.millrace.common.ErrorCode;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.Header;
import io.millrace.common.MillraceException;
import io.millrace.common.QueueHeaders;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Sends dead letters back for processing.
 *
 * <p>A record is appended to its original topic, with a header that makes all other groups skip it.
 * It is marked after its ack, so the run after a crash may resend up to 100 records. A record waits
 * for the ack of the previous one with its key, because it would overtake one whose send fails.
 *
 * <p>The run begins with a few records, and each that is processed lets it send two more, as in
 * TCP's slow start (RFC 5681). One that fails again earns nothing. So a handler that is still
 * broken gets five records, whereas a few bad ones among many good ones do not stop the run:
 *
 * <pre>
 * sent   processed   failed again
 *    5           0              0    the run waits
 *   13           4              1    it continues
 *    5           0              5    instead: it stops
 * </pre>
 *
 * <p>Only a record's failure headers say where it came from. The topic's name does not, because
 * {@code a.b.c.dlq} may belong to {@code a} or to {@code a.b}. A record without them goes to the
 * topic that the caller names. All groups there process it, and the run waits for none of them.
 *
 * <p>A dead letter that cannot be sent back is reported and stays open, and the run continues. Not
 * thread-safe.
 */
public final class Redrive {

  private static final int FIRST_RECORDS = 5;

  /** The most records that may be unfinished or have failed again. */
  private static final int MAX_UNPROCESSED = 500;

  private static final int MARK_EVERY = 100;
  private static final long MAX_IN_FLIGHT_BYTES = 1 << 20;
  private static final long MARK_MILLIS = 1_000;
  private static final long MAX_POLL_MILLIS = 100;

  /** Paces a run and receives its progress. It is called on the thread that calls {@link #run}. */
  public interface Listener {
    /** Called before each record. It may wait to limit the rate, or return false to end the run. */
    boolean beforeSend(long sent, long processed) throws InterruptedException;

    /** Called while the run waits for records to be processed. Returning false ends the run. */
    default boolean waiting(long sent, long processed) {
      return true;
    }

    /** Called once for each topic, before the first record is sent to it. */
    default void sendingTo(String topic) {}

    /** Receives the position and the problem of a dead letter that stays open. */
    default void skipped(String text) {}
  }

  /**
   * The outcome of a run. Without waiting, no record counts as processed or failed.
   *
   * @param skipped the dead letters that could not be sent back
   * @param stopped whether the run has left selected dead letters unsent
   * @param problem why not every selected record is done, or null if all are
   */
  public record Result(
      long sent,
      long processed,
      long failedAgain,
      long skipped,
      boolean stopped,
      @Nullable String problem) {}

  /**
   * What a run would do.
   *
   * @param targets the number of dead letters that each topic would get
   * @param skipped the dead letters that have no target, and would stay open
   * @param withoutOrigin the dead letters without failure headers, whether skipped or not
   */
  public record Plan(Map<String, Long> targets, long skipped, long withoutOrigin) {}

  /** A dead letter whose copy has been handed to the producer. */
  private record Send(
      ConsumerRecord<byte[], byte[]> letter, CompletableFuture<RecordMetadata> ack) {}

  private final MillraceClient client;
  private final DeadLetters letters;
  private final DeadLetters.Marker marker;
  private final @Nullable String defaultTarget;
  private final boolean waits;
  private final Duration timeout;
  private final String run = MessageIds.next().toString();
  private final RedrivenCopies copies;

  /** For each original topic, the first offset in each partition since the topic last grew. */
  private final Map<String, List<Long>> grownAt = new HashMap<>();

  private final Queue<Send> inFlight = new ArrayDeque<>();
  private long inFlightBytes;
  private long sent;
  private long sentWithoutOrigin;
  private long skipped;
  private String firstSkipped = "";
  private Deadline markDue = Deadline.after(MARK_MILLIS);
  private boolean stopped;
  private boolean stalled;

  /**
   * @param defaultTarget the topic for records without failure headers, or null to skip them
   * @param waits false to send all records, even if none is processed
   * @param timeout limits each request, and the wait for the next record to finish
   */
  public Redrive(
      MillraceClient client,
      DeadLetters letters,
      @Nullable String defaultTarget,
      boolean waits,
      Duration timeout) {
    if (letters.topic().equals(defaultTarget)) {
      throw new IllegalArgumentException(
          defaultTarget
              + " is the dead-letter topic itself; name the topic that its records came from");
    }
    this.defaultTarget = defaultTarget;
    this.client = client;
    this.letters = letters;
    this.marker = letters.marker();
    this.waits = waits;
    this.timeout = timeout;
    this.copies = new RedrivenCopies(client, letters, run, timeout);
  }

  /** Changes nothing. Throws as a run would if a target is missing or compacted. */
  public Plan plan(DeadLetters.Selection selection) throws InterruptedException {
    Map<String, Long> targets = new TreeMap<>();
    long[] withoutTarget = {0};
    long[] withoutOrigin = {0};
    letters.forEachOpen(
        selection,
        letter -> {
          withoutOrigin[0] += FailureHeaders.of(letter) == null ? 1 : 0;
          String topic = target(letter);
          if (topic == null) {
            withoutTarget[0]++;
          } else if (targets.merge(topic, 1L, Long::sum) == 1) {
            lookUp(topic);
          }
          return true;
        });
    return new Plan(targets, withoutTarget[0], withoutOrigin[0]);
  }

  /** Throws with the code GROUP_ACTIVE if another command is working on these dead letters. */
  public Result run(DeadLetters.Selection selection, Listener listener)
      throws InterruptedException {
    // The original topic may have accepted a record that fits its limit only when it is compressed.
    var config =
        ProducerConfig.builder()
            .linger(Duration.ZERO)
            .maxBlock(Duration.ZERO)
            .compression(Compression.GZIP);
    marker.claim();
    try (marker) {
      try (Producer<byte[], byte[]> producer = client.producer(config.build())) {
        letters.forEachOpen(selection, new Sender(producer, listener));
        awaitAcks(listener);
      } finally {
        // After an error, the next run must not repeat the sends that have succeeded.
        inFlight.stream()
            .filter(send -> send.ack.isDone() && !send.ack.isCompletedExceptionally())
            .forEach(send -> marker.add(send.letter));
      }
      if (!stopped) {
        awaitOutcomes(() -> copies.unfinished() == 0, listener);
      }
    }
    return new Result(sent, copies.processed(), copies.failed(), skipped, stopped, problem());
  }

  private final class Sender implements DeadLetters.Visitor {
    private final Producer<byte[], byte[]> producer;
    private final Listener listener;

    Sender(Producer<byte[], byte[]> producer, Listener listener) {
      this.producer = producer;
      this.listener = listener;
    }

    @Override
    public boolean visit(ConsumerRecord<byte[], byte[]> letter) throws InterruptedException {
      if (!hasRoom() || !canJoinThoseInFlight(letter)) {
        flush();
      }
      marker.checkCanMark(letter);
      stopped =
          !awaitOutcomes(Redrive.this::hasRoom, listener)
              || !listener.beforeSend(sent, copies.processed());
      if (!stopped) {
        // After a long pause, this finds out that another command has taken over.
        storeMarksIfDue(listener);
        send(producer, letter, listener);
      }
      return !stopped;
    }

    @Override
    public void flush() throws InterruptedException {
      awaitAcks(listener);
    }
  }

  private boolean canJoinThoseInFlight(ConsumerRecord<byte[], byte[]> letter) {
    byte[] key = letter.key();
    return sent % MARK_EVERY + inFlight.size() < MARK_EVERY
        && inFlightBytes < MAX_IN_FLIGHT_BYTES
        && (key == null || inFlight.stream().noneMatch(s -> Arrays.equals(key, s.letter.key())));
  }

  private boolean hasRoom() {
    long processed = copies.processed();
    long unprocessed = sent - sentWithoutOrigin + inFlight.size() - processed;
    return !waits || unprocessed < Math.min(FIRST_RECORDS + processed, MAX_UNPROCESSED);
  }

  /** Returns false if the condition cannot be met, or no record has finished within the timeout. */
  private boolean awaitOutcomes(BooleanSupplier condition, Listener listener)
      throws InterruptedException {
    Deadline patience = Deadline.after(timeout.toMillis());
    for (long pause = 1; !condition.getAsBoolean(); pause = Math.min(2 * pause, MAX_POLL_MILLIS)) {
      stalled = patience.remainingMillis() == 0;
      if (copies.unfinished() == 0 || stalled || !listener.waiting(sent, copies.processed())) {
        return false;
      }
      Thread.sleep(pause);
      storeMarksIfDue(listener);
      if (copies.update()) {
        patience = Deadline.after(timeout.toMillis());
      }
    }
    return true;
  }

  private @Nullable String problem() {
    List<String> problems = new ArrayList<>();
    if (copies.failed() > 0) {
      problems.add(
          "%s failed again, the last with: %s"
              .formatted(Formats.count(copies.failed(), "record"), copies.lastFailure()));
    }
    if (copies.discarded() > 0) {
      problems.add(
          "up to %s expired or were purged in %s"
              .formatted(Formats.count(copies.discarded(), "record"), copies.consumer()));
    }
    if (copies.unfinished() > 0) {
      problems.add(
          "%s has yet to finish %s"
              .formatted(copies.consumer(), Formats.count(copies.unfinished(), "record")));
    }
    if (stalled) {
      problems.add(
          "none has finished for %s, so it may be stopped or still retrying, see '%s'"
              .formatted(Formats.millis(timeout.toMillis()), copies.diagnosisCommand()));
    }
    if (skipped > 0) {
      problems.add(
          "%s could not be redriven, starting with %s. Inspect what is left with 'dlq show', and remove it with 'dlq purge'"
              .formatted(Formats.count(skipped, "dead letter"), firstSkipped));
    }
    if (stopped) {
      problems.add(
          0, "stopped after " + Formats.count(sent, "record") + ", and the others stay open");
    }
    return problems.isEmpty() ? null : String.join("; ", problems);
  }

  private void storeMarksIfDue(Listener listener) throws InterruptedException {
    if (markDue.remainingMillis() == 0) {
      awaitAcks(listener);
      marker.store();
      markDue = Deadline.after(MARK_MILLIS);
    }
  }

  private void send(
      Producer<byte[], byte[]> producer, ConsumerRecord<byte[], byte[]> letter, Listener listener)
      throws InterruptedException {
    String topic = target(letter);
    if (topic == null) {
      awaitAcks(listener);
      String problem =
          FailureHeaders.of(letter) == null
              ? "it has no failure headers, so name its target, as with 'dlq redrive --to'"
              : "its headers name another topic or group, so it may be forged";
      skip(letter, problem, listener);
      return;
    }
    if (!grownAt.containsKey(topic)) {
      grownAt.put(topic, lookUp(topic));
      listener.sendingTo(topic);
    }
    ProducerRecord<byte[], byte[]> copy = inOriginalPartition(copy(letter, topic), letter);
    inFlight.add(new Send(letter, producer.send(copy)));
    inFlightBytes += length(copy.key()) + length(copy.value());
    copy.headers()
        .forEach(header -> inFlightBytes += header.key().length() + length(header.value()));
  }

  private static int length(byte @Nullable [] bytes) {
    return bytes == null ? 0 : bytes.length;
  }

  /**
   * Marks the dead letters in flight as their acks arrive. Skips a record that is too large, and
   * throws a failure that the next record would have too.
   */
  private void awaitAcks(Listener listener) throws InterruptedException {
    for (Send send = inFlight.peek(); send != null; send = inFlight.peek()) {
      try {
        RecordMetadata stored = Calls.await(send.ack, timeout);
        inFlight.remove();
        acknowledged(send.letter, stored);
      } catch (RecordTooLargeException e) {
        inFlight.remove();
        skip(send.letter, e.getMessage(), listener);
      }
    }
    inFlightBytes = 0;
  }

  private void acknowledged(ConsumerRecord<byte[], byte[]> letter, RecordMetadata stored)
      throws InterruptedException {
    marker.add(letter);
    FailureHeaders origin = FailureHeaders.of(letter);
    if (origin == null) {
      sentWithoutOrigin++;
    } else if (waits) {
      var partition = new TopicPartition(origin.originTopic(), stored.partition());
      copies.add(requireNonNull(origin.group()), partition, stored.offset());
    }
    if (++sent % MARK_EVERY == 0) {
      marker.store();
    }
  }

  private void skip(ConsumerRecord<byte[], byte[]> letter, String problem, Listener listener) {
    String text =
        "%s/%s/%s: %s".formatted(letter.topic(), letter.partition(), letter.offset(), problem);
    firstSkipped = skipped++ == 0 ? text : firstSkipped;
    listener.skipped(text);
  }

  /** Checks that a topic may get copies, and returns its entry for {@link #grownAt}. */
  private List<Long> lookUp(String topic) throws InterruptedException {
    TopicDescription found = Calls.await(client.admin().describeTopic(topic), timeout);
    if (found.cleanupPolicy() != CleanupPolicy.DELETE) {
      throw new MillraceException(
          ErrorCode.REJECTED,
          "topic %s is compacted, so a redriven record could replace a newer value; consume %s instead"
              .formatted(topic, letters.topic()));
    }
    List<TopicPartition> partitions = Offsets.partitions(found);
    var call =
        ClusterOperations.of(client.admin())
            .groupOffsets(DeadLetterTopics.PROGRESS_GROUP, partitions);
    var states = Calls.await(call, timeout);
    return partitions.stream()
        .map(each -> requireNonNull(states.get(each)).getGrownAtOffset())
        .toList();
  }

  /**
   * Returns a copy to the partition that has the other records of its key, however their producer
   * has chosen it. Once the topic has grown, that is unknown, and the key decides.
   */
  private ProducerRecord<byte[], byte[]> inOriginalPartition(
      ProducerRecord<byte[], byte[]> copy, ConsumerRecord<byte[], byte[]> letter) {
    FailureHeaders origin = FailureHeaders.of(letter);
    List<Long> firstOffsets = requireNonNull(grownAt.get(copy.topic()));
    boolean known =
        origin != null
            && origin.originPartition() >= 0
            && origin.originPartition() < firstOffsets.size()
            && origin.originOffset() >= firstOffsets.get(origin.originPartition());
    return known ? copy.withPartition(requireNonNull(origin).originPartition()) : copy;
  }

  /**
   * Returns the topic to which a dead letter is sent, or null if it has none. Headers that do not
   * match the dead-letter topic give none. Consumers write these headers, so without this check
   * they could make an operator write to any topic.
   */
  private @Nullable String target(ConsumerRecord<byte[], byte[]> letter) {
    FailureHeaders origin = FailureHeaders.of(letter);
    if (origin == null) {
      return defaultTarget;
    }
    boolean matches =
        origin.group() != null
            && ConsumerConfig.deadLetterTopic(origin.originTopic(), origin.group())
                .equals(letters.topic());
    return matches ? origin.originTopic() : null;
  }

  /** The copy gets a new timestamp, so that neither retention nor a TTL removes it at once. */
  private ProducerRecord<byte[], byte[]> copy(ConsumerRecord<byte[], byte[]> letter, String topic) {
    List<Header> headers = new ArrayList<>(FailureHeaders.without(letter.headers()));
    // Of the headers that steered the first delivery, only the priority applies again.
    TextHeaders.add(
        headers,
        QueueHeaders.PRIORITY,
        TextHeaders.text(letter.storedHeaders(), QueueHeaders.PRIORITY));
    TextHeaders.add(headers, FailureHeaderNames.REDRIVE_RUN, run);
    TextHeaders.add(
        headers,
        FailureHeaders.REDRIVE_GROUP,
        TextHeaders.text(letter.headers(), FailureHeaderNames.GROUP));
    String scope = QueueHeaders.redriveScope(topic, letter.key(), letter.value());
    TextHeaders.add(headers, QueueHeaders.REDRIVE_SCOPE, scope);
    return ProducerRecord.of(topic, letter.key(), letter.value()).withHeaders(headers);
  }
}
