package io.millrace.tools.partition;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.MillraceException;
import io.millrace.inspect.BrokerResponses;
import io.millrace.inspect.Calls;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.EntriesDigest;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.tools.partition.DigestComparison.Mismatch;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Compares the index, term and checksum of every entry that all replicas have applied, and their
 * compacted records.
 */
public final class ReplicaVerifier {

  /** Ranges per comparison. A mismatching range is subdivided again. */
  private static final int RANGES = 64;

  private static final Duration DIGEST_TIMEOUT = Duration.ofSeconds(60);

  private static final String DIFFER = "differ: ";

  /** The result for one partition. An empty problem means that the replicas are equal. */
  public record Verdict(
      List<Integer> brokers, @Nullable DigestComparison compared, String problem) {
    public boolean hasDiverged() {
      return problem.startsWith(DIFFER);
    }

    public boolean isEqual() {
      return problem.isEmpty();
    }
  }

  private final Admin admin;
  private final String topic;
  private final Duration requestTimeout;
  private final Map<Integer, BrokerStatusResponse> statuses;

  /** Fetches the state of all replicas, and reports unreachable brokers to {@code warnings}. */
  public ReplicaVerifier(
      Admin admin, String topic, Duration requestTimeout, Consumer<String> warnings)
      throws InterruptedException {
    this.admin = admin;
    this.topic = topic;
    this.requestTimeout = requestTimeout;
    this.statuses = statuses(warnings);
  }

  private Map<Integer, BrokerStatusResponse> statuses(Consumer<String> warnings)
      throws InterruptedException {
    return BrokerResponses.askAll(admin, ClusterOperations.of(admin)::brokerStatus, requestTimeout)
        .reachable(warnings);
  }

  public Verdict verify(TopicDescription.Partition described) throws InterruptedException {
    var replicas = new TreeMap<Integer, ReplicaStatus>();
    var missing = new ArrayList<String>();
    for (TopicDescription.Replica replica : described.replicas()) {
      ReplicaStatus status = statusOf(statuses.get(replica.broker()), described.partition());
      if (status == null) {
        missing.add("broker " + replica.broker() + " is unreachable");
      } else if (status.getRole() == ReplicaRole.ROLE_NONE) {
        missing.add(
            "the replica of broker " + replica.broker() + " is down: " + status.getReason());
      } else {
        replicas.put(replica.broker(), status);
      }
    }
    List<Integer> brokers = List.copyOf(replicas.keySet());
    String problem = String.join("; ", missing);
    if (replicas.isEmpty()) {
      return new Verdict(brokers, null, problem.isEmpty() ? "no replica is known" : problem);
    }
    long from = replicas.values().stream().mapToLong(ReplicaStatus::getFirstIndex).max().orElse(1);
    long next =
        1 + replicas.values().stream().mapToLong(ReplicaStatus::getAppliedIndex).min().orElse(0);
    String group = replicas.values().iterator().next().getGroup();
    try {
      DigestComparison compared = compare(brokers, group, from, next);
      String found =
          compared.comparedTo() == 0
              ? nothingCompared(replicas)
              : compared.mismatch() == null
                  ? ""
                  : DIFFER + narrowed(brokers, group, compared.mismatch());
      if (found.isEmpty()) {
        found = compareCompacted(replicas);
      }
      return new Verdict(
          brokers, compared, found + (found.isEmpty() || problem.isEmpty() ? "" : "; ") + problem);
    } catch (MillraceException e) {
      return new Verdict(brokers, null, "cannot be read: " + e.getMessage());
    }
  }

  /**
   * Explains why no entry was compared. Returns an empty string if the replicas end at the same
   * index and have nothing to compare, as in a new partition.
   */
  static String nothingCompared(Map<Integer, ReplicaStatus> replicas) {
    Comparator<Map.Entry<Integer, ReplicaStatus>> byEnd =
        Comparator.comparingLong(each -> each.getValue().getAppliedIndex());
    var shortest = replicas.entrySet().stream().min(byEnd).orElseThrow();
    long end = shortest.getValue().getAppliedIndex();
    long longestEnd =
        replicas.values().stream().mapToLong(ReplicaStatus::getAppliedIndex).max().orElseThrow();
    long begin =
        replicas.values().stream().mapToLong(ReplicaStatus::getFirstIndex).max().orElseThrow();
    if (begin <= end) {
      return "nothing could be compared: entries %s to %s were deleted during the comparison"
          .formatted(begin, end);
    }
    return end == longestEnd
        ? ""
        : "nothing could be compared: broker %s ends at entry %s, others begin at %s"
            .formatted(shortest.getKey(), end, begin);
  }

  /** Compares the files that have reached the same point. Returns an empty string if they match. */
  private String compareCompacted(Map<Integer, ReplicaStatus> replicas)
      throws InterruptedException {
    var firstByBounds = new HashMap<List<Long>, Integer>();
    for (int broker : replicas.keySet()) {
      CompactedInfo file = requireNonNull(replicas.get(broker)).getCompacted();
      if (file.getBytes() > 0) {
        readCompacted(broker, replicas.get(broker).getGroup());
      }
      Integer other =
          firstByBounds.putIfAbsent(
              List.of(file.getStartOffset(), file.getEndOffset(), file.getTombstoneHorizon()),
              broker);
      if (other != null
          && requireNonNull(replicas.get(other)).getCompacted().getDigest() != file.getDigest()) {
        return DIFFER + "the compacted records of brokers " + other + " and " + broker;
      }
    }
    return "";
  }

  /** Has a broker verify the checksums of its compacted file. */
  private void readCompacted(int broker, String group) throws InterruptedException {
    long offset = 0;
    while (offset >= 0) {
      var request =
          PartitionDigestsRequest.newBuilder().setGroup(group).setCompactedOffset(offset).build();
      offset =
          Calls.await(ClusterOperations.of(admin).digests(broker, request), DIGEST_TIMEOUT)
              .getNextCompactedOffset();
    }
  }

  private @Nullable ReplicaStatus statusOf(@Nullable BrokerStatusResponse broker, int number) {
    return broker == null
        ? null
        : broker.getReplicasList().stream()
            .filter(each -> each.getTopic().equals(topic) && each.getPartition() == number)
            .findFirst()
            .orElse(null);
  }

  /**
   * Compares the entries in {@code [from, next)}. A broker reads for a limited time per request, so
   * a long log takes several rounds of requests. The brokers read at the same time.
   */
  private DigestComparison compare(List<Integer> brokers, String group, long from, long next)
      throws InterruptedException {
    var request =
        PartitionDigestsRequest.newBuilder()
            .setGroup(group)
            .setNextIndex(next)
            .setEntriesEach(Math.max(1, (next - from + RANGES - 1) / RANGES));
    var digests = new TreeMap<Integer, List<EntriesDigest>>();
    var firstUnread = new TreeMap<Integer, Long>(); // Of the brokers that have not finished.
    for (int broker : brokers) {
      digests.put(broker, new ArrayList<>());
      if (from < next) {
        firstUnread.put(broker, from);
      }
    }
    ClusterOperations operations = ClusterOperations.of(admin);
    while (!firstUnread.isEmpty()) {
      var round = new TreeMap<Integer, CompletableFuture<PartitionDigestsResponse>>();
      firstUnread.forEach(
          (broker, index) ->
              round.put(broker, operations.digests(broker, request.setFromIndex(index).build())));
      for (int broker : round.keySet()) {
        PartitionDigestsResponse response =
            Calls.await(requireNonNull(round.get(broker)), DIGEST_TIMEOUT);
        requireNonNull(digests.get(broker)).addAll(response.getDigestsList());
        long requested = requireNonNull(firstUnread.remove(broker));
        // A broker that made no progress has no more entries.
        if (response.getNextIndex() > requested && response.getNextIndex() < next) {
          firstUnread.put(broker, response.getNextIndex());
        }
      }
    }
    return DigestComparison.of(digests);
  }

  /** Narrows a mismatching range down to its first differing entry. */
  private Mismatch narrowed(List<Integer> brokers, String group, Mismatch coarse)
      throws InterruptedException {
    Mismatch now = coarse;
    while (now.nextIndex() - now.firstIndex() > 1) {
      DigestComparison finer = compare(brokers, group, now.firstIndex(), now.nextIndex());
      if (finer.mismatch() == null
          || finer.mismatch().nextIndex() - finer.mismatch().firstIndex()
              >= now.nextIndex() - now.firstIndex()) {
        return now; // Part of the range was deleted concurrently.
      }
      now = finer.mismatch();
    }
    return now;
  }
}
