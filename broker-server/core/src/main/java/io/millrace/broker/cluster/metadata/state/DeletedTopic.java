package io.millrace.broker.cluster.metadata.state;

import java.util.Comparator;
import java.util.List;
import java.util.UUID;

/**
 * The tombstone of a topic whose directories may still exist. It authorizes brokers to delete them.
 * The directory of a topic that is merely unknown is quarantined instead.
 *
 * @param remaining replicas that have not been reported as removed; never empty
 */
public record DeletedTopic(UUID id, String name, List<Remaining> remaining) {

  public record Remaining(int partition, ReplicaEntry replica) {
    static final Comparator<Remaining> ORDER =
        Comparator.comparingInt(Remaining::partition)
            .thenComparingInt(r -> r.replica().broker())
            .thenComparingInt(r -> r.replica().generation());
  }

  public DeletedTopic {
    remaining = remaining.stream().sorted(Remaining.ORDER).toList();
  }
}
