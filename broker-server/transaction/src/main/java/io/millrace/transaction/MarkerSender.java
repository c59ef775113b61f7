package io.millrace.transaction;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * Sends the markers of decided transactions to their partitions, and retries until the
 * coordinator's term ends. A partition gets its marker without waiting for the others, so only the
 * readers of an unavailable partition are held up.
 *
 * <p>Thousands of transactions can time out together, each with hundreds of partitions. So the
 * markers wait in a queue for each partition. A partition may always have one in flight, and takes
 * further ones from a shared allowance. After a failure it gets only the one, in a request without
 * healthy partitions, because a response waits for the slowest partition of its request.
 *
 * <p>Confined to the coordinator's thread.
 */
final class MarkerSender {

  static final int MAX_IN_FLIGHT_PER_PARTITION = 32;

  /** The limit on all markers in flight, without the first of each partition. */
  static final int MAX_SHARED_IN_FLIGHT = 2000;

  private static final long RETRY_MILLIS = 50;

  /** The markers of one transaction. */
  private static final class Delivery {
    final CompletableFuture<Void> applied = new CompletableFuture<>();
    final TransactionMarker marker;
    int missing;

    Delivery(TransactionState state) {
      marker =
          TransactionMarker.newBuilder()
              .setProducerId(state.getWriterId())
              .setNumber(state.getNumber())
              .setCommit(TransactionRegistry.isCommit(state))
              .build();
    }
  }

  /** The markers that one partition lacks. */
  private static final class Backlog {
    final Deque<Delivery> waiting = new ArrayDeque<>();
    int inFlight;
    boolean failing;
  }

  private final TransactionCoordinator.Environment environment;
  private final Map<Long, Delivery> byNumber = new HashMap<>();
  private final Map<PartitionKey, Backlog> backlogs = new HashMap<>();
  private final Set<PartitionKey> toContinue = new LinkedHashSet<>();
  private final Set<PartitionKey> toRetry = new LinkedHashSet<>();
  private int sharedInFlight;
  private boolean closed;

  MarkerSender(TransactionCoordinator.Environment environment) {
    this.environment = environment;
  }

  /**
   * Starts to send the markers that an id's state calls for, unless that has begun.
   *
   * @return a future that completes when all partitions have applied theirs
   */
  CompletableFuture<Void> send(TransactionState state) {
    return TransactionRegistry.isEnding(state)
        ? byNumber.computeIfAbsent(state.getNumber(), number -> start(state)).applied
        : CompletableFuture.completedFuture(null);
  }

  private Delivery start(TransactionState state) {
    Delivery delivery = new Delivery(state);
    Set<PartitionKey> partitions = TransactionRegistry.partitions(state);
    delivery.missing = partitions.size();
    if (partitions.isEmpty()) {
      delivery.applied.complete(null);
    }
    for (PartitionKey partition : partitions) {
      backlogs.computeIfAbsent(partition, absent -> new Backlog()).waiting.add(delivery);
    }
    sendWaiting(partitions, false);
    return delivery;
  }

  /** Sends what the limits allow to either the failing or the healthy ones of the partitions. */
  private void sendWaiting(Collection<PartitionKey> partitions, boolean failing) {
    Map<Delivery, List<PartitionKey>> attempts = new LinkedHashMap<>();
    for (PartitionKey partition : partitions) {
      Backlog backlog = backlogs.get(partition);
      while (backlog != null && backlog.failing == failing && maySend(backlog)) {
        if (backlog.inFlight++ > 0) {
          sharedInFlight++;
        }
        attempts.computeIfAbsent(backlog.waiting.remove(), key -> new ArrayList<>()).add(partition);
      }
    }
    attempts.forEach(
        (delivery, targets) ->
            environment.send(
                delivery.marker, targets, (target, ok) -> attemptEnded(delivery, target, ok)));
  }

  private boolean maySend(Backlog backlog) {
    boolean onlyOne = backlog.failing || sharedInFlight >= MAX_SHARED_IN_FLIGHT;
    int limit = onlyOne ? 1 : MAX_IN_FLIGHT_PER_PARTITION;
    return !closed && !backlog.waiting.isEmpty() && backlog.inFlight < limit;
  }

  private void attemptEnded(Delivery delivery, PartitionKey partition, boolean succeeded) {
    Backlog backlog = backlogs.get(partition);
    if (--requireNonNull(backlog).inFlight > 0) {
      sharedInFlight--;
    }
    backlog.failing = !succeeded;
    if (!succeeded) {
      backlog.waiting.addFirst(delivery);
    }
    if (!backlog.waiting.isEmpty()) {
      sendLater(partition, backlog.failing);
    } else if (backlog.inFlight == 0) {
      backlogs.remove(partition);
    }
    if (succeeded && --delivery.missing == 0) {
      delivery.applied.complete(null);
    }
  }

  /** Collects the partitions of a response, so that their next markers share a request too. */
  private void sendLater(PartitionKey partition, boolean failing) {
    Set<PartitionKey> due = failing ? toRetry : toContinue;
    if (due.add(partition) && due.size() == 1) {
      Runnable send =
          () -> {
            List<PartitionKey> partitions = List.copyOf(due);
            due.clear();
            sendWaiting(partitions, failing);
          };
      FatalErrorHandler.watch(environment.delay(failing ? RETRY_MILLIS : 0).thenRun(send));
    }
  }

  boolean areApplied(TransactionState state) {
    Delivery delivery = byNumber.get(state.getNumber());
    return delivery != null && delivery.applied.isDone();
  }

  /** Forgets all transactions except those that the log shows as unfinished. */
  void retainOnly(List<TransactionState> unfinished) {
    Set<Long> numbers =
        unfinished.stream().map(TransactionState::getNumber).collect(Collectors.toSet());
    byNumber.keySet().retainAll(numbers);
  }

  void close() {
    closed = true;
  }
}
