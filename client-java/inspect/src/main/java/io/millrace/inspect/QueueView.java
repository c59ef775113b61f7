package io.millrace.inspect;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * A queue as operators see it.
 *
 * @param counts the totals, or null unless all partitions responded
 * @param unfinished the total of unfinished records, or null like {@code counts}
 * @param errors one message for each partition that did not respond
 */
public record QueueView(
    String name,
    QueueSpec spec,
    QueueAdmin.@Nullable Counts counts,
    @Nullable Long unfinished,
    List<Partition> partitions,
    List<DeadRecord> dead,
    Map<String, Long> consumers,
    List<String> errors) {

  /** One partition of the queue. {@code offset} is that of its first unfinished record. */
  public record Partition(
      int partition, QueueAdmin.Counts counts, long unfinished, long offset, String problem) {}

  /** A record that has failed and is still in the queue. */
  public record DeadRecord(int partition, long offset, String key, int attempts, String reason) {}

  /** Builds the view, with at most {@code maxDead} of the failed records. */
  public static QueueView of(QueueAdmin.Description queue, int maxDead) {
    List<Partition> partitions = new ArrayList<>();
    List<DeadRecord> dead = new ArrayList<>();
    for (QueueAdmin.PartitionStatus each : queue.partitions()) {
      int number = each.partition();
      partitions.add(
          new Partition(
              number,
              each.counts(),
              each.counts().unfinished(),
              each.firstUnfinishedOffset(),
              each.problem()));
      each.dead().stream()
          .limit(maxDead - dead.size())
          .map(r -> new DeadRecord(number, r.offset(), r.key(), r.attempts(), r.reason()))
          .forEach(dead::add);
    }
    QueueAdmin.Counts counts = queue.errors().isEmpty() ? queue.counts() : null;
    Long unfinished = counts == null ? null : counts.unfinished();
    return new QueueView(
        queue.spec().name(),
        queue.spec(),
        counts,
        unfinished,
        partitions,
        dead,
        queue.consumers(),
        queue.errors());
  }
}
