package io.millrace.client.internal.fetch;

import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Decides which fetch requests to send.
 *
 * <p>A partition is fetched while its buffered and unacknowledged records are below its {@linkplain
 * FairCredit fair share}. Brokers send whole batches, so it can exceed the share by one batch. The
 * excess stays buffered until there is credit for it. {@link ReadAhead} multiplies the shares of a
 * fast consumer. To avoid tiny fetches, a buffer is refilled only when it is at most half full.
 *
 * <p>Normally one request per broker covers all of its partitions. A partition that becomes
 * fetchable during a long poll must not wait for it, so it goes into another request with a tenth
 * of the wait. The waits shrink to zero, which bounds the number of concurrent requests and lets
 * the partitions merge into one request again.
 *
 * <p>Called under the fetcher's lock. Does no I/O.
 */
final class FetchPlanner {

  private static final int WAIT_DIVISOR = 10;
  private static final int NO_REQUEST = -1;

  private final FetchState state;
  private final FetchSizeLimit sizeLimit;
  private final FetchRequest template;

  /**
   * @param template the fields that all requests share: group, member, minimum size and longest
   *     wait
   */
  FetchPlanner(FetchState state, FetchSizeLimit sizeLimit, FetchRequest template) {
    this.state = state;
    this.sizeLimit = sizeLimit;
    this.template = template;
  }

  /** Returns the requests to send now and registers them as in flight. */
  List<InFlightFetch> plan(ClusterView view, long now) {
    long factor = state.readAhead.factor(now);
    long share = factor * new FairCredit(state).share();
    long byteShare = byteShare();
    List<InFlightFetch> fetches = new ArrayList<>();
    for (var entry : fetchableByLeader(view, share, byteShare, now).entrySet()) {
      List<Cursor> cursors = entry.getValue();
      int waitMillis = waitMillis(entry.getKey(), cursors);
      long freeBytes = freeBytes();
      if (waitMillis == NO_REQUEST || freeBytes <= 0) {
        continue;
      }
      // Reserve only a fraction, so that long polls on idle brokers never exhaust the buffer.
      long bytes = Math.min(sizeLimit.bytesFor(cursors), freeBytes / (view.brokers().size() + 1));
      FetchRequest request =
          request(cursors, share, byteShare)
              .setPrefetchRecords(factor * state.prefetch.records())
              .setMaxWaitMillis(waitMillis)
              .setMaxBytes((int) Math.max(1, bytes))
              .build();
      InFlightFetch fetch = new InFlightFetch(entry.getKey(), cursors, request, bytes, now);
      cursors.forEach(cursor -> cursor.fetch = fetch);
      state.inFlight.add(fetch);
      fetches.add(fetch);
    }
    return fetches;
  }

  /** Divides the buffer among the busy partitions, with one spare part for the idle ones. */
  private long byteShare() {
    long busy =
        state.cursors.values().stream()
            .filter(c -> c.mayHaveBacklog || c.bufferedBytes > 0)
            .count();
    long parts = busy < Math.max(state.cursors.size(), state.expectedPartitions) ? busy + 1 : busy;
    return Math.max(1, state.prefetch.bytes() / Math.max(1, parts));
  }

  private long freeBytes() {
    return state.prefetch.bytes()
        - state.cursors.values().stream().mapToLong(cursor -> cursor.bufferedBytes).sum()
        - state.inFlight.stream().mapToLong(InFlightFetch::reservedBytes).sum();
  }

  /** The partitions that have waited longest for records come first, and so do their leaders. */
  private Map<Integer, List<Cursor>> fetchableByLeader(
      ClusterView view, long share, long byteShare, long now) {
    List<Cursor> fetchable = new ArrayList<>();
    state.awaitingCredit = false;
    for (Cursor cursor : state.cursors.values()) {
      if (cursor.fetch != null || !cursor.isActive() || cursor.retryAtNanos > now) {
        continue;
      }
      if (cursor.inFlight() >= share
          || cursor.bufferedRecords() > share / 2
          || cursor.bufferedBytes > byteShare / 2) {
        state.awaitingCredit = true;
        // Records may accumulate unnoticed while the partition is not being fetched.
        cursor.mayHaveBacklog = true;
      } else if (cursor.leader(view) != TopicView.NO_LEADER) {
        fetchable.add(cursor);
      }
    }
    fetchable.sort(Comparator.comparingLong(cursor -> cursor.lastFetchTurn));
    Map<Integer, List<Cursor>> byLeader = new LinkedHashMap<>();
    for (Cursor cursor : fetchable) {
      byLeader.computeIfAbsent(cursor.leader(view), leader -> new ArrayList<>()).add(cursor);
    }
    return byLeader;
  }

  private int waitMillis(int broker, List<Cursor> cursors) {
    boolean backlog = cursors.stream().anyMatch(cursor -> cursor.mayHaveBacklog);
    int waitMillis = backlog ? 0 : template.getMaxWaitMillis();
    for (InFlightFetch other : state.inFlight) {
      if (other.broker() == broker) {
        int otherWait = other.request().getMaxWaitMillis();
        waitMillis = Math.min(waitMillis, otherWait / WAIT_DIVISOR);
        if (otherWait == 0 || (waitMillis == 0 && !backlog)) {
          return NO_REQUEST;
        }
      }
    }
    return waitMillis;
  }

  private FetchRequest.Builder request(List<Cursor> cursors, long share, long byteShare) {
    FetchRequest.Builder request = template.toBuilder();
    long inFlight = 0;
    for (Cursor cursor : cursors) {
      FetchPartition.Builder partition =
          FetchPartition.newBuilder()
              .setTopicId(cursor.topicId)
              .setPartition(cursor.partition.partition())
              .setPosition(cursor.fetchOffset)
              .setLastFetchedTerm(cursor.lastFetchedTerm)
              .setProcessed(cursor.processed)
              .setInFlightRecords(cursor.inFlight())
              .setPrefetchRecords(share)
              .setMaxBytes((int) Math.min(Integer.MAX_VALUE, byteShare - cursor.bufferedBytes))
              .setClaimEpoch(cursor.claimEpoch);
      if (cursor.unreadableOffset >= cursor.fetchOffset) {
        partition.setUnreadable(cursor.unreadableOffset);
      }
      request.addPartitions(partition);
      inFlight += cursor.inFlight();
    }
    return request.setInFlightRecords(inFlight);
  }
}
