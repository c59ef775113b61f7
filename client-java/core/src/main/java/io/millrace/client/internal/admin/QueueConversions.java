package io.millrace.client.internal.admin;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.QueueAdmin.Counts;
import io.millrace.client.admin.QueueAdmin.Description;
import io.millrace.client.admin.QueueAdmin.PartitionStatus;
import io.millrace.client.admin.QueueAdmin.RecordState;
import io.millrace.client.admin.QueueAdmin.RecordStatus;
import io.millrace.client.admin.QueueAdmin.WaitingRecord;
import io.millrace.client.admin.QueueChange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.internal.util.Checks;
import io.millrace.protocol.message.QueueChanges;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.protocol.message.QueuePartitionStats;
import io.millrace.protocol.message.QueueRecordInfo;
import io.millrace.protocol.message.QueueSettings;
import io.millrace.protocol.message.QueueTotals;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.function.ToLongFunction;

/** Converts between the queue messages and the types of the public API. */
final class QueueConversions {

  private QueueConversions() {}

  static QueueSettings settings(QueueSpec spec) {
    var settings =
        QueueSettings.newBuilder()
            .setLeaseMillis(spec.lease().toMillis())
            .setMaxAttempts(spec.maxAttempts())
            .setInitialBackoffMillis(Checks.millis("initial backoff", spec.initialBackoff(), 0))
            .setMaxBackoffMillis(Checks.millis("max backoff", spec.maxBackoff(), 0))
            .setOrdered(spec.ordered())
            .setBlockKeyOnFailure(spec.blockKeyOnFailure())
            .setTtlMillis(Checks.millis("ttl", spec.ttl(), 0))
            .setDeadLetterExpired(spec.deadLetterExpired())
            .setDedupWindowMillis(Checks.millis("dedupWindow", spec.dedupWindow(), 0))
            .setStartAtLatest(spec.startAtLatest());
    return withFilters(settings, spec.filters());
  }

  private static QueueSettings withFilters(
      QueueSettings.Builder settings, List<QueueSpec.Filter> filters) {
    for (QueueSpec.Filter filter : filters) {
      settings.addFiltersBuilder().setHeader(filter.header()).addAllPatterns(filter.patterns());
    }
    return settings.build();
  }

  static QueueChanges changes(QueueChange change) {
    var changes = QueueChanges.newBuilder();
    millis("lease", change.lease()).ifPresent(changes::setLeaseMillis);
    change.maxAttempts().ifPresent(changes::setMaxAttempts);
    millis("initial backoff", change.initialBackoff()).ifPresent(changes::setInitialBackoffMillis);
    millis("max backoff", change.maxBackoff()).ifPresent(changes::setMaxBackoffMillis);
    millis("ttl", change.ttl()).ifPresent(changes::setTtlMillis);
    change.deadLetterExpired().ifPresent(changes::setDeadLetterExpired);
    change.ordered().ifPresent(changes::setOrdered);
    change.blockKeyOnFailure().ifPresent(changes::setBlockKeyOnFailure);
    millis("dedupWindow", change.dedupWindow()).ifPresent(changes::setDedupWindowMillis);
    change
        .filters()
        .ifPresent(all -> changes.setFiltersOf(withFilters(QueueSettings.newBuilder(), all)));
    return changes.build();
  }

  private static Optional<Long> millis(String name, Optional<Duration> time) {
    return time.map(present -> Checks.millis(name, present, 0));
  }

  static QueueSpec spec(QueueInfo queue) {
    QueueSettings settings = queue.getSettings();
    List<QueueSpec.Filter> filters =
        settings.getFiltersList().stream()
            .map(
                each -> new QueueSpec.Filter(each.getHeader(), List.copyOf(each.getPatternsList())))
            .toList();
    return new QueueSpec(
        queue.getName(),
        queue.getTopic(),
        Duration.ofMillis(settings.getLeaseMillis()),
        settings.getMaxAttempts(),
        Duration.ofMillis(settings.getInitialBackoffMillis()),
        Duration.ofMillis(settings.getMaxBackoffMillis()),
        settings.getOrdered(),
        settings.getBlockKeyOnFailure(),
        Duration.ofMillis(settings.getTtlMillis()),
        settings.getDeadLetterExpired(),
        Duration.ofMillis(settings.getDedupWindowMillis()),
        filters,
        settings.getStartAtLatest());
  }

  /** Combines the completed requests for all partitions. */
  static Description description(
      QueueInfo queue,
      Map<Integer, CompletableFuture<QueueDescribeResponse>> calls,
      int maxWaiting) {
    List<QueueDescribeResponse> responses = new ArrayList<>();
    List<String> errors = new ArrayList<>();
    for (var call : calls.entrySet()) {
      try {
        responses.add(call.getValue().join());
      } catch (CompletionException e) {
        errors.add("partition " + call.getKey() + ": " + requireNonNull(e.getCause()).getMessage());
      }
    }
    Map<String, Long> consumers = new TreeMap<>();
    List<WaitingRecord> waiting = new ArrayList<>();
    for (QueueDescribeResponse response : responses) {
      response
          .getConsumersMap()
          .forEach((name, leased) -> consumers.merge(name, leased, Long::sum));
      for (QueueRecordInfo record : response.getWaitingList()) {
        waiting.add(
            new WaitingRecord(
                response.getStats().getPartition(), record.getTimestampMillis(), status(record)));
      }
    }
    return new Description(
        spec(queue),
        counts(responses.stream().map(QueueDescribeResponse::getStats).toList()),
        responses.stream().map(QueueConversions::partition).toList(),
        consumers,
        waiting.stream()
            .sorted(Comparator.comparingLong(WaitingRecord::timestampMillis))
            .limit(maxWaiting)
            .toList(),
        errors);
  }

  private static PartitionStatus partition(QueueDescribeResponse response) {
    QueuePartitionStats stats = response.getStats();
    return new PartitionStatus(
        stats.getPartition(),
        counts(List.of(stats)),
        stats.getFirstUnfinishedOffset(),
        stats.getProblem(),
        response.getDeadList().stream().map(QueueConversions::status).toList());
  }

  private static Counts counts(List<QueuePartitionStats> stats) {
    List<QueueTotals> totals = stats.stream().map(QueuePartitionStats::getTotals).toList();
    long oldest = stats.stream().mapToLong(QueuePartitionStats::getOldestAgeMillis).max().orElse(0);
    return new Counts(
        sum(stats, QueuePartitionStats::getReady),
        sum(stats, QueuePartitionStats::getInFlight),
        sum(stats, QueuePartitionStats::getDelayed),
        sum(stats, QueuePartitionStats::getBlocked),
        sum(stats, QueuePartitionStats::getDead),
        sum(stats, QueuePartitionStats::getUnindexed),
        Duration.ofMillis(oldest),
        sum(totals, QueueTotals::getAcked),
        sum(totals, QueueTotals::getRedelivered),
        sum(totals, QueueTotals::getDeadLettered),
        sum(totals, QueueTotals::getExpired),
        sum(totals, QueueTotals::getFiltered),
        sum(totals, QueueTotals::getDuplicates),
        sum(totals, QueueTotals::getPurged),
        sum(totals, QueueTotals::getLost));
  }

  static <T> long sum(Collection<T> items, ToLongFunction<T> count) {
    return items.stream().mapToLong(count).sum();
  }

  static RecordStatus status(QueueRecordInfo record) {
    RecordState state =
        switch (record.getState()) {
          case RECORD_ABSENT, UNRECOGNIZED -> RecordState.ABSENT;
          case RECORD_READY, RECORD_UNINDEXED -> RecordState.READY;
          case RECORD_IN_FLIGHT -> RecordState.IN_FLIGHT;
          case RECORD_DELAYED -> RecordState.DELAYED;
          case RECORD_BLOCKED -> RecordState.BLOCKED;
          case RECORD_DEAD -> RecordState.DEAD;
          case RECORD_FINISHED -> RecordState.FINISHED;
        };
    return new RecordStatus(
        record.getOffset(),
        state,
        record.getKey().toStringUtf8(),
        record.getAttempts(),
        Optional.of(record.getUntilMillis())
            .filter(millis -> millis > 0)
            .map(Instant::ofEpochMilli),
        record.getConsumer(),
        record.getReason());
  }
}
