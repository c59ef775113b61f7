package io.millrace.tools.where;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.Admin.OffsetAndTime;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.client.internal.inspect.RecordScanner;
import io.millrace.client.internal.produce.Murmur2;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.dlq.DeadLetters;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Searches retry and dead-letter topics for copies of a record, using their origin headers.
 *
 * <p>A copy keeps the original's key and timestamp. The search therefore starts at that timestamp,
 * and reads the key's partition before the others. It stops at the given bounds and reports how
 * many records it skipped. Not thread-safe.
 */
final class CopySearch {

  private static final long POLL_MILLIS = 200;

  /** The maximum number of records to read, and the maximum time to read them. */
  record Bounds(long records, Duration time) {}

  /** The original record. Its timestamp is -1 if unknown. */
  record Target(RecordLocation location, byte[] key, long timestampMillis) {}

  /**
   * The result of a search.
   *
   * @param copies the copies by consumer group
   * @param read the number of records searched
   * @param notRead the number of candidate records that were skipped
   * @param removed whether retention has deleted records that could have been copies
   * @param stopReason the bound that stopped the search, or null
   */
  record Result(
      Map<String, List<RecordCopy>> copies,
      long read,
      long notRead,
      boolean removed,
      String stopReason) {

    static final Result NOTHING = new Result(Map.of(), 0, 0, false, null);

    boolean isComplete() {
      return notRead == 0 && !removed;
    }

    List<RecordCopy> of(String group) {
      return copies.getOrDefault(group, List.of());
    }

    String description() {
      String looked = Formats.count(read, "record") + " searched";
      if (stopReason != null) {
        looked += ", " + Formats.count(notRead, "record") + " skipped: " + stopReason;
      }
      return looked + (removed ? "; older records were deleted" : "");
    }
  }

  /** A consumer group's retry topic, or its dead-letter topic if the stage is 0. */
  private record CopyTopic(String name, String group, int stage) {}

  private final MillraceClient client;
  private final Admin admin;
  private final Duration timeout;
  private final Target target;
  private final Bounds bounds;
  private final Map<TopicPartition, CopyTopic> topics = new LinkedHashMap<>();
  private final Map<TopicPartition, Long> positions = new HashMap<>();
  private final Map<TopicPartition, Long> ends = new HashMap<>();
  private final List<ConsumerRecord<byte[], byte[]>> hits = new ArrayList<>();
  private long read;
  private long leftNanos;
  private boolean removed;
  private String stopReason;

  CopySearch(MillraceClient client, Duration timeout, Target target, Bounds bounds) {
    this.client = client;
    this.admin = client.admin();
    this.timeout = timeout;
    this.target = target;
    this.bounds = bounds;
    this.leftNanos = bounds.time().toNanos();
  }

  Result run(Collection<String> groups) throws InterruptedException {
    List<TopicPartition> likely = new ArrayList<>();
    List<TopicPartition> others = new ArrayList<>();
    for (CopyTopic topic : copyTopics(groups)) {
      int partitions = Calls.await(admin.describeTopic(topic.name()), timeout).partitions().size();
      int hashed = target.key() == null ? -1 : Murmur2.partition(target.key(), partitions);
      for (int p = 0; p < partitions; p++) {
        TopicPartition tp = new TopicPartition(topic.name(), p);
        topics.put(tp, topic);
        (hashed < 0 || p == hashed ? likely : others).add(tp);
      }
    }
    if (topics.isEmpty()) {
      return Result.NOTHING;
    }
    Map<String, List<RecordCopy>> copies = search(likely);
    boolean open = copies.values().stream().flatMap(List::stream).anyMatch(RecordCopy::isPending);
    if (!open || groups.size() > 1) {
      copies = search(others);
    }
    long notRead = stopReason == null ? 0 : unread();
    return new Result(copies, read, notRead, removed, notRead == 0 ? null : stopReason);
  }

  private List<CopyTopic> copyTopics(Collection<String> groups) throws InterruptedException {
    List<CopyTopic> found = new ArrayList<>();
    List<String> names = Calls.await(admin.listTopics(), timeout);
    String origin = target.location().topic();
    for (String group : groups) {
      for (String name : names) {
        if (name.equals(ConsumerConfig.deadLetterTopic(origin, group))) {
          found.add(new CopyTopic(name, group, 0));
        }
        for (int stage = 1; stage <= FailurePolicy.MAX_RETRY_TOPICS; stage++) {
          if (name.equals(ConsumerConfig.retryTopic(origin, group, stage))) {
            found.add(new CopyTopic(name, group, stage));
          }
        }
      }
    }
    return found;
  }

  private Map<String, List<RecordCopy>> search(List<TopicPartition> partitions)
      throws InterruptedException {
    if (!partitions.isEmpty()) {
      resolveRanges(partitions);
      if (stopReason == null) {
        read(partitions);
      }
    }
    return copies();
  }

  /** Finds the offset range to search in each partition. */
  private void resolveRanges(List<TopicPartition> partitions) throws InterruptedException {
    Map<TopicPartition, OffsetAndTime> starts =
        Calls.await(admin.listOffsets(partitions, OffsetSpec.earliest()), timeout);
    Map<TopicPartition, OffsetAndTime> from =
        target.timestampMillis() < 0
            ? starts
            : Calls.await(
                admin.listOffsets(partitions, OffsetSpec.atTime(target.timestampMillis())),
                timeout);
    Map<TopicPartition, OffsetAndTime> to =
        Calls.await(admin.listOffsets(partitions, OffsetSpec.latest()), timeout);
    for (TopicPartition tp : partitions) {
      positions.put(tp, from.get(tp).offset());
      ends.put(tp, to.get(tp).offset());
      removed |= starts.get(tp).offset() > 0;
    }
  }

  private void read(List<TopicPartition> partitions) {
    Map<TopicPartition, Long> from = new HashMap<>();
    partitions.forEach(tp -> from.put(tp, positions.get(tp)));
    long began = System.nanoTime();
    try (RecordScanner scanner = new RecordScanner(client, from, ends, DataLossPolicy.SKIP)) {
      while (!scanner.isDone()) {
        if (read >= bounds.records()) {
          stopReason = "the search stopped after " + Formats.count(bounds.records(), "record");
          return;
        }
        if (System.nanoTime() - began >= leftNanos) {
          stopReason = "the search stopped after " + Formats.millis(bounds.time().toMillis());
          return;
        }
        var record = scanner.poll(Duration.ofMillis(POLL_MILLIS));
        if (record != null) {
          inspect(record);
        }
      }
      partitions.forEach(tp -> positions.put(tp, ends.get(tp)));
    } finally {
      leftNanos -= System.nanoTime() - began;
    }
  }

  private void inspect(ConsumerRecord<byte[], byte[]> record) {
    positions.put(record.topicPartition(), record.offset() + 1);
    read++;
    FailureHeaders headers = FailureHeaders.of(record);
    RecordLocation location = target.location();
    if (headers != null
        && headers.originTopic().equals(location.topic())
        && headers.originPartition() == location.partition()
        && headers.originOffset() == location.offset()) {
      hits.add(record);
    }
  }

  private long unread() {
    return positions.entrySet().stream()
        .mapToLong(each -> Math.max(0, ends.get(each.getKey()) - each.getValue()))
        .sum();
  }

  /** Returns the copies found so far, and checks whether each is still pending. */
  private Map<String, List<RecordCopy>> copies() throws InterruptedException {
    Map<String, List<RecordCopy>> copies = new HashMap<>();
    Map<String, List<TopicPartition>> query =
        hits.stream()
            .map(hit -> new TopicPartition(hit.topic(), hit.partition()))
            .distinct()
            .collect(Collectors.groupingBy(tp -> trackingGroup(topics.get(tp))));
    Map<TopicPartition, CommittedOffset> commits = new HashMap<>();
    for (Map.Entry<String, List<TopicPartition>> each : query.entrySet()) {
      commits.putAll(Calls.await(admin.committedOffsets(each.getKey(), each.getValue()), timeout));
    }
    for (ConsumerRecord<byte[], byte[]> hit : hits) {
      TopicPartition tp = new TopicPartition(hit.topic(), hit.partition());
      CopyTopic topic = topics.get(tp);
      CommittedOffset commit = commits.get(tp);
      copies
          .computeIfAbsent(topic.group(), g -> new ArrayList<>())
          .add(
              new RecordCopy(
                  new RecordLocation(hit.topic(), hit.partition(), hit.offset()),
                  topic.stage(),
                  commit == null || !commit.isProcessed(hit.offset()),
                  FailureHeaders.of(hit)));
    }
    return copies;
  }

  private static String trackingGroup(CopyTopic topic) {
    return topic.stage() == 0 ? DeadLetters.PROGRESS_GROUP : topic.group();
  }
}
