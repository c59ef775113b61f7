package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.metadata.ClusterView;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Decides which fetches go out: one long poll per broker for all its partitions. While it is under
 * way a second, short one may go for partitions that were just sought or whose kept back records
 * can be released; with the next long poll they are together again.
 *
 * <p>Credit is one number for the whole reader, but a broker knows only what its request says. So
 * each request gets a part: what is free is divided among the brokers that could be asked now, and
 * counts as used until the answer is here. What a batch brings over that is kept back and does not
 * count: only what the application may be given does, so kept back records of one broker never stop
 * another for good. Where nothing is free and all that waits here is kept back, a fetch that asks
 * for no records lets the broker raise the limit.
 *
 * <p>Threads: under the reader's lock. Pure but for the cursors it looks at.
 */
final class FetchPlanner {

  /** A long poll and a short fetch beside it. */
  private static final int MAX_CALLS_PER_BROKER = 2;

  /** A broker that takes the last credit while others could be asked must not keep it for long. */
  private static final int CROWDED_WAIT_MILLIS = 20;

  private final ReaderConfig config;
  private final FetchSizeLimit size;
  private final FetchResponseHandler answers;
  private final GroupIdentity group;

  /**
   * Number of the newest fetch to a broker: with little credit the one asked longest ago is next.
   */
  private final Map<Integer, Long> lastAsked = new HashMap<>();

  private long asked;

  FetchPlanner(
      ReaderConfig config, FetchSizeLimit size, FetchResponseHandler answers, GroupIdentity group) {
    this.config = config;
    this.size = size;
    this.answers = answers;
    this.group = group;
  }

  /**
   * @param stray records in hand of partitions that are no longer among the cursors
   */
  List<InFlightFetch> plan(
      Collection<Cursor> cursors,
      Collection<InFlightFetch> underWay,
      long stray,
      ClusterView view,
      long now) {
    Map<Integer, List<Cursor>> byBroker = new TreeMap<>();
    long used = stray;
    long usedBytes = 0;
    for (Cursor cursor : cursors) {
      used += cursor.hasPosition() ? cursor.deliverable() : 0;
      usedBytes += cursor.bufferedBytes;
      int leader = leaderIfFetchable(cursor, view, now);
      if (leader != TopicView.NO_LEADER) {
        byBroker.computeIfAbsent(leader, b -> new ArrayList<>()).add(cursor);
      } else if (cursor.fetch == null) {
        // The others may take all credit now, for as long as they wait for new records.
        cursor.mayHaveBacklog = true;
      }
    }
    Map<Integer, Integer> callsTo = new HashMap<>();
    long reserved = 0;
    long reservedBytes = 0;
    for (InFlightFetch call : underWay) {
      reserved += call.records();
      reservedBytes += call.bytes();
      callsTo.merge(call.broker(), 1, Integer::sum);
    }
    byBroker.keySet().removeIf(b -> callsTo.getOrDefault(b, 0) >= MAX_CALLS_PER_BROKER);
    List<InFlightFetch> calls = new ArrayList<>();
    List<Integer> brokers = new ArrayList<>(byBroker.keySet());
    brokers.sort(Comparator.comparingLong(broker -> lastAsked.getOrDefault(broker, 0L)));
    for (int i = 0; i < brokers.size(); i++) {
      int broker = brokers.get(i);
      int left = brokers.size() - i;
      long free = config.prefetchRecords() - used - reserved;
      long freeBytes = config.prefetchBytes() - usedBytes - reservedBytes;
      boolean late = isLate(byBroker.get(broker), free, freeBytes);
      InFlightFetch call =
          call(
              broker,
              byBroker.get(broker),
              callsTo.containsKey(broker) || late,
              roundUp(late ? free + reserved : free, left),
              roundUp(late ? freeBytes + reservedBytes : freeBytes, left),
              left > 1 && free <= left ? crowdedWait(byBroker, broker) : config.maxWaitMillis(),
              view,
              now);
      if (call != null) {
        lastAsked.put(broker, ++asked);
        reserved += call.records();
        reservedBytes += call.bytes();
        calls.add(call);
      }
    }
    return calls;
  }

  /**
   * A partition that a group's member was given when its credit was already on long polls to other
   * brokers, which may have nothing. It is asked once, shortly, as if they had nothing: what is
   * handed over is counted by the feed, not here.
   */
  private boolean isLate(List<Cursor> cursors, long free, long freeBytes) {
    return group != GroupIdentity.NONE
        && (free <= 0 || freeBytes <= 0)
        && cursors.stream().anyMatch(c -> c.mayHaveBacklog);
  }

  /** Where others only wait for credit to hand over what is here, no time is spent at all. */
  private int crowdedWait(Map<Integer, List<Cursor>> byBroker, int broker) {
    for (Map.Entry<Integer, List<Cursor>> other : byBroker.entrySet()) {
      if (other.getKey() != broker && other.getValue().stream().anyMatch(Cursor::starvesByCredit)) {
        return 0;
      }
    }
    return Math.min(CROWDED_WAIT_MILLIS, config.maxWaitMillis());
  }

  private static long roundUp(long free, int parts) {
    return free <= 0 ? 0 : (free + parts - 1) / parts;
  }

  private static int leaderIfFetchable(Cursor cursor, ClusterView view, long now) {
    if (cursor.failure != null
        || !cursor.hasPosition()
        || cursor.fetch != null
        || cursor.isPaused(now)
        || cursor.notBeforeNanos > now
        || cursor.isAtCap()) {
      return TopicView.NO_LEADER;
    }
    int leader = FetchState.leader(cursor, view);
    return view.broker(leader) == null ? TopicView.NO_LEADER : leader;
  }

  /**
   * Null when there is no credit and none is needed to go on.
   *
   * @param beside a long poll to this broker is under way: this one must be short
   * @param maxWaitMillis of a long poll
   */
  private InFlightFetch call(
      int broker,
      List<Cursor> cursors,
      boolean beside,
      long free,
      long freeBytes,
      int maxWaitMillis,
      ClusterView view,
      long now) {
    List<Cursor> asked = beside ? cursors.stream().filter(c -> c.mayHaveBacklog).toList() : cursors;
    long held = held(asked);
    // As the broker counts: all that is here, against what all of it may be.
    long limit = deliverable(asked) + free;
    boolean credit = !asked.isEmpty() && limit > held && freeBytes > 0;
    if (!credit) {
      asked = free <= 0 ? List.of() : toRelease(cursors, free);
      if (asked.isEmpty()) {
        return null;
      }
      held = held(asked);
      limit = Math.min(deliverable(asked) + free, held);
    }
    long heldBytes = asked.stream().mapToLong(c -> c.bufferedBytes).sum();
    // What is here already may be had at once: no reason to wait for more.
    boolean keptBack = asked.stream().anyMatch(Cursor::keepsBack);
    FetchRequest.Builder request =
        FetchRequest.newBuilder()
            .setMinBytes(config.minBytes())
            .setMaxWaitMillis(credit && !beside && !keptBack ? maxWaitMillis : 0)
            .setMaxBytes(size.bytesFor(asked))
            .setPrefetchRecords(limit)
            .setInFlightRecords(held)
            .setPrefetchBytes(credit ? heldBytes + freeBytes : 1)
            .setInFlightBytes(credit ? heldBytes : 1)
            .setGroup(group.group())
            .setMember(group.member());
    List<InFlightFetch.Part> parts = new ArrayList<>(asked.size());
    for (Cursor cursor : asked) {
      parts.add(new InFlightFetch.Part(cursor, cursor.generation, cursor.fetchOffset));
      FetchPartition.Builder part =
          FetchPartition.newBuilder()
              .setTopicId(view.topic(cursor.partition.topic()).id())
              .setPartition(cursor.partition.partition())
              .setPosition(cursor.fetchOffset)
              .setLastFetchedTerm(cursor.lastFetchedTerm)
              .setProcessed(cursor.processed)
              .setInFlightRecords(cursor.held())
              .setPrefetchRecords(cursor.cap)
              .setClaimEpoch(cursor.claimEpoch);
      if (cursor.unreadableOffset >= cursor.fetchOffset) {
        part.setUnreadable(cursor.unreadableOffset);
      }
      request.addPartitions(part);
    }
    long records = credit ? limit - held : Math.min(free, held);
    return new InFlightFetch(
        answers,
        broker,
        view.broker(broker),
        parts,
        !credit,
        records,
        credit ? freeBytes : 0,
        request.build(),
        now);
  }

  /**
   * Whose kept back records a fetch without credit asks for: everybody's if there is enough for
   * all, else those of one partition, each in turn. Of the others in a request a broker must take
   * all to be with the application, so together they could get nothing though credit is free.
   */
  private List<Cursor> toRelease(List<Cursor> cursors, long free) {
    List<Cursor> starving = cursors.stream().filter(Cursor::starvesByCredit).toList();
    if (held(starving) - deliverable(starving) <= free) {
      return starving;
    }
    Cursor next = Collections.min(starving, Comparator.comparingLong(c -> c.lastRelease));
    next.lastRelease = ++asked;
    return List.of(next);
  }

  private static long held(List<Cursor> cursors) {
    return cursors.stream().mapToLong(Cursor::held).sum();
  }

  private static long deliverable(List<Cursor> cursors) {
    return cursors.stream().mapToLong(Cursor::deliverable).sum();
  }
}
