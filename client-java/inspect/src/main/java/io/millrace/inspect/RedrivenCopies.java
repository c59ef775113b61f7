package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.TopicPartition;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Finds out what has become of the records that a {@link Redrive} has sent. A copy is finished when
 * its group or queue says so. It has failed again if it is in the dead-letter topic by then, which
 * the id of the run in its header shows. A queue also finishes records that expire or are purged,
 * and keeps only their total. Any of those may have been a copy, so each counts as one. Not
 * thread-safe.
 */
final class RedrivenCopies {

  private record Copy(TopicPartition partition, long offset) {}

  private final MillraceClient client;
  private final Admin admin;
  private final DeadLetters letters;
  private final ByteBuffer run;
  private final Duration timeout;
  private final List<Copy> unfinished = new ArrayList<>();

  /** The offsets of the dead-letter topic up to which returned copies are counted. */
  private Map<TopicPartition, Long> counted = new HashMap<>();

  private String group = "";
  private @Nullable String queue;
  private long finished;
  private long failed;
  private long discardedBefore;
  private long discardedSince;
  private String lastFailure = "";

  RedrivenCopies(MillraceClient client, DeadLetters letters, String run, Duration timeout) {
    this.client = client;
    this.admin = client.admin();
    this.letters = letters;
    this.run = StandardCharsets.UTF_8.encode(run);
    this.timeout = timeout;
    letters.partitions().forEach(partition -> counted.put(partition, letters.end(partition)));
  }

  /** Adds a copy for a group or a queue, which is the same for all of one dead-letter topic. */
  void add(String consumer, TopicPartition partition, long offset) throws InterruptedException {
    if (group.isEmpty()) {
      group = consumer;
      for (QueueSpec each : Calls.await(admin.queues().list(), timeout)) {
        if (DeadLetterNames.topic(each.topic(), each.name()).equals(letters.topic())) {
          queue = each.name();
          discardedBefore = discardedBy(queue);
        }
      }
    }
    unfinished.add(new Copy(partition, offset));
  }

  long unfinished() {
    return unfinished.size();
  }

  long processed() {
    return Math.max(0, finished - failed - discardedSince);
  }

  /** Returns how many of the finished copies may never have reached a handler. */
  long discarded() {
    return Math.max(0, finished - failed - processed());
  }

  long failed() {
    return failed;
  }

  String lastFailure() {
    return lastFailure;
  }

  /** Returns "group NAME" or "queue NAME". */
  String consumer() {
    return queue == null ? "group " + group : "queue " + queue;
  }

  /** Returns the command that shows why the copies are not finished. */
  String diagnosisCommand() {
    return queue == null ? "group why " + group : "queue describe " + queue;
  }

  /** Asks the brokers, and returns whether more copies have finished. */
  boolean update() throws InterruptedException {
    int before = unfinished.size();
    if (queue == null) {
      var partitions = unfinished.stream().map(Copy::partition).distinct().toList();
      var offsets = Calls.await(admin.committedOffsets(group, partitions), timeout);
      unfinished.removeIf(
          copy ->
              offsets.containsKey(copy.partition)
                  && offsets.get(copy.partition).isProcessed(copy.offset));
    } else {
      Map<Copy, CompletableFuture<QueueAdmin.RecordStatus>> states = new HashMap<>();
      for (Copy copy : unfinished) {
        states.put(copy, admin.queues().where(queue, copy.partition.partition(), copy.offset));
      }
      for (var state : states.entrySet()) {
        if (Calls.await(state.getValue(), timeout).state() == QueueAdmin.RecordState.FINISHED) {
          unfinished.remove(state.getKey());
        }
      }
      discardedSince = discardedBy(queue) - discardedBefore;
    }
    finished += before - unfinished.size();
    countFailed();
    return unfinished.size() < before;
  }

  private long discardedBy(String name) throws InterruptedException {
    QueueAdmin.Counts counts = Calls.await(admin.queues().describe(name), timeout).counts();
    return counts.expired() + counts.purged();
  }

  private void countFailed() throws InterruptedException {
    Map<TopicPartition, Long> ends =
        Offsets.list(client, letters.partitions(), OffsetSpec.latest());
    if (ends.equals(counted)) {
      return;
    }
    var reader = Batches.reader(client, Prefetch.DEFAULT_RECORDS, DataLossPolicy.FAIL);
    try (var scanner = new RecordScanner(reader, counted, ends)) {
      for (var batch = scanner.next(timeout); batch != null; batch = scanner.next(timeout)) {
        TopicPartition partition = batch.topicPartition();
        Batches.forEach(
            batch,
            requireNonNull(ends.get(partition)),
            record -> {
              if (run.equals(record.header(FailureHeaderNames.REDRIVE_RUN))) {
                failed++;
                ByteBuffer reason = record.header(FailureHeaderNames.REASON);
                lastFailure =
                    reason == null ? "" : StandardCharsets.UTF_8.decode(reason).toString();
              }
              return true;
            });
      }
    }
    counted = ends;
  }
}
