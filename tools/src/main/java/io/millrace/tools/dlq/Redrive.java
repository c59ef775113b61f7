package io.millrace.tools.dlq;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.Reader;
import io.millrace.client.internal.dispatch.FailurePublisher;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.client.internal.util.TextHeaders;
import io.millrace.client.producer.MessageIds;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Throttler;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * Sends dead letters back for processing.
 *
 * <p>A record goes to its group's first retry topic, which no other group reads, or to the original
 * topic if its headers name no group. Records are sent one at a time to preserve their order, and
 * are marked after they are acknowledged. After a crash, the next run may resend a few.
 *
 * <p>Each record carries the id of this run. The run counts that id in the dead-letter topic and
 * the later retry topics, and stops if too many records fail again. Not thread-safe.
 */
final class Redrive {

  /** The header that identifies the latest run to send a record. */
  static final String RUN = "redrive-run";

  private static final int MARK_EVERY = 100;
  private static final long MARK_NANOS = 1_000_000_000L;
  private static final long FINAL_CHECK_MILLIS = 2_000;

  /**
   * The settings of a run.
   *
   * @param ratePerSecond records per second, or 0 for no limit
   * @param stopRatio the fraction of sent records that must fail again to stop the run
   * @param minReturned the minimum number of such records
   */
  record Plan(
      DeadLetterOptions.Selection selection,
      double ratePerSecond,
      double stopRatio,
      long minReturned) {}

  /**
   * The outcome of a run.
   *
   * @param stopped whether too many records failed again
   * @param targets the topics that received records
   * @param groups the groups that the records belong to
   */
  record Result(
      long sent, long returned, boolean stopped, Set<String> targets, Set<String> groups) {}

  private final MillraceClient client;
  private final DeadLetters letters;
  private final Plan plan;
  private final Duration timeout;
  private final String run = MessageIds.next().toString();
  private final Set<String> topics;
  private final Set<String> targets = new TreeSet<>();
  private final Set<String> groups = new TreeSet<>();
  private Reader<byte[], byte[]> watch;
  private long sent;
  private long returned;
  private boolean stopped;

  Redrive(MillraceClient client, DeadLetters letters, Plan plan, Duration timeout)
      throws InterruptedException {
    this.client = client;
    this.letters = letters;
    this.plan = plan;
    this.timeout = timeout;
    this.topics = new HashSet<>(Calls.await(client.admin().listTopics(), timeout));
  }

  Result run(Progress progress) throws InterruptedException {
    try (Producer<byte[], byte[]> producer =
            client.producer(ProducerConfig.builder().linger(Duration.ZERO).build());
        Reader<byte[], byte[]> reader = client.reader()) {
      watch = reader;
      watchFromNow();
      Throttler throttler = new Throttler(plan.ratePerSecond());
      DeadLetters.Marker marker = letters.marker();
      long[] markedNanos = {System.nanoTime()};
      long[] unmarked = {0};
      try {
        letters.forEachOpen(
            plan.selection(),
            letter -> {
              marker.checkCanMark(letter);
              throttler.await();
              ProducerRecord<byte[], byte[]> copy = copy(letter);
              createIfMissingRetryTopic(copy.topic());
              Calls.await(producer.send(copy), timeout);
              targets.add(copy.topic());
              FailureHeaders headers = FailureHeaders.of(letter);
              if (headers != null && headers.group() != null) {
                groups.add(headers.group());
              }
              marker.add(letter);
              sent++;
              long now = System.nanoTime();
              if (++unmarked[0] >= MARK_EVERY || now - markedNanos[0] >= MARK_NANOS) {
                marker.store();
                unmarked[0] = 0;
                markedNanos[0] = now;
              }
              countReturned(0);
              if (progress.due()) {
                progress.show(
                    Formats.count(sent, "record") + " sent, " + returned + " failed again");
              }
              return !tooManyReturned();
            });
      } finally {
        marker.store();
      }
      if (!stopped) {
        countReturned(FINAL_CHECK_MILLIS);
        tooManyReturned();
      }
      progress.clear();
    }
    return new Result(sent, returned, stopped, targets, groups);
  }

  /** Returns the topic to which a dead letter is sent. */
  String target(ConsumerRecord<byte[], byte[]> letter) {
    FailureHeaders headers = FailureHeaders.of(letter);
    String origin = origin(letter, headers);
    String group = headers == null ? null : headers.group();
    return group == null ? origin : ConsumerConfig.retryTopic(origin, group, 1);
  }

  /** Members always subscribe to their retry topics, even if their failure policy uses none. */
  private void createIfMissingRetryTopic(String topic) throws InterruptedException {
    if (topic.endsWith(".retry-1") && topics.add(topic)) {
      TopicDescription model = Calls.await(client.admin().describeTopic(letters.topic()), timeout);
      Calls.await(client.admin().createTopic(FailurePublisher.specLike(model, topic)), timeout);
    }
  }

  private String origin(ConsumerRecord<byte[], byte[]> letter, FailureHeaders headers) {
    if (headers != null) {
      return headers.originTopic();
    }
    String name = letters.topic();
    String withoutSuffix = name.substring(0, name.length() - DeadLetters.SUFFIX.length());
    int group = withoutSuffix.lastIndexOf('.');
    return group < 0 ? withoutSuffix : withoutSuffix.substring(0, group);
  }

  private ProducerRecord<byte[], byte[]> copy(ConsumerRecord<byte[], byte[]> letter) {
    FailureHeaders before = FailureHeaders.of(letter);
    String target = target(letter);
    boolean toRetryTopic = before != null && !target.equals(before.originTopic());
    List<Header> headers =
        new ArrayList<>(
            toRetryTopic
                ? before.withRetry(1, 0).withDetails(before.reason(), null).addTo(letter.headers())
                : FailureHeaders.without(letter.headers()));
    headers.removeIf(h -> h.key().equals(RUN));
    headers.add(new Header(RUN, run.getBytes(UTF_8)));
    ProducerRecord<byte[], byte[]> copy =
        ProducerRecord.of(target, letter.key(), letter.value()).withHeaders(headers);
    return letter.timestampMillis() < 0 ? copy : copy.withTimestamp(letter.timestampMillis());
  }

  /** Starts watching the topics in which a redriven record would appear if it failed again. */
  private void watchFromNow() throws InterruptedException {
    String base =
        letters.topic().substring(0, letters.topic().length() - DeadLetters.SUFFIX.length());
    List<TopicPartition> watched = new ArrayList<>(letters.partitions());
    for (String topic : topics) {
      boolean later = topic.startsWith(base + ".retry-") && !topic.endsWith(".retry-1");
      if (later) {
        int count = Calls.await(client.admin().describeTopic(topic), timeout).partitions().size();
        for (int p = 0; p < count; p++) {
          watched.add(new TopicPartition(topic, p));
        }
      }
    }
    watch.assign(watched);
    var ends = Calls.await(client.admin().listOffsets(watched, OffsetSpec.latest()), timeout);
    ends.forEach((tp, end) -> watch.seek(tp, end.offset()));
  }

  private void countReturned(long waitMillis) {
    long deadline = System.nanoTime() + waitMillis * 1_000_000;
    do {
      for (ConsumerRecord<byte[], byte[]> record :
          watch.poll(Duration.ofMillis(Math.min(waitMillis, 200)))) {
        if (run.equals(TextHeaders.text(record.headers(), RUN))) {
          returned++;
        }
      }
    } while (System.nanoTime() - deadline < 0);
  }

  private boolean tooManyReturned() {
    stopped = returned >= plan.minReturned() && returned >= Math.ceil(plan.stopRatio() * sent);
    return stopped;
  }
}
