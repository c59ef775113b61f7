package io.millrace.transaction;

import io.millrace.broker.cluster.metadata.GroupPartition;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.transaction.message.TransactionState;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;

/**
 * Sends the markers of decided transactions to their partitions, and retries until the
 * coordinator's term ends. A partition gets its marker without waiting for the others, so only the
 * readers of an unavailable partition are held up. Confined to the coordinator's thread.
 */
final class MarkerSender {

  private static final long RETRY_MILLIS = 50;

  /** The markers of one transaction. */
  private final class Delivery {
    final CompletableFuture<Void> applied = new CompletableFuture<>();
    final TransactionMarker marker;
    final Set<GroupPartition> missing;
    final List<GroupPartition> toRetry = new ArrayList<>();

    Delivery(TransactionState state) {
      missing = TransactionRegistry.partitions(state);
      marker =
          TransactionMarker.newBuilder()
              .setProducerId(state.getWriterId())
              .setNumber(state.getNumber())
              .setCommit(TransactionRegistry.isCommit(state))
              .build();
      send(missing);
    }

    void send(Collection<GroupPartition> partitions) {
      if (missing.isEmpty()) {
        applied.complete(null);
      } else if (!closed) {
        environment.send(marker, List.copyOf(partitions), this::attemptEnded);
      }
    }

    void attemptEnded(GroupPartition partition, boolean succeeded) {
      if (succeeded) {
        missing.remove(partition);
        if (missing.isEmpty()) {
          applied.complete(null);
        }
        return;
      }
      toRetry.add(partition);
      if (toRetry.size() == 1) {
        FatalErrorHandler.watch(environment.delay(RETRY_MILLIS).thenRun(this::retry));
      }
    }

    void retry() {
      List<GroupPartition> partitions = List.copyOf(toRetry);
      toRetry.clear();
      send(partitions);
    }
  }

  private final TransactionRegistry registry;
  private final TransactionCoordinator.Environment environment;
  private final Map<Long, Delivery> byNumber = new HashMap<>();
  private boolean closed;

  MarkerSender(TransactionRegistry registry, TransactionCoordinator.Environment environment) {
    this.registry = registry;
    this.environment = environment;
  }

  /**
   * Starts to send the markers that an id's state calls for, unless that has begun.
   *
   * @return a future that completes when all partitions have applied theirs
   */
  CompletableFuture<Void> send(TransactionState state) {
    return TransactionRegistry.isEnding(state)
        ? byNumber.computeIfAbsent(state.getNumber(), number -> new Delivery(state)).applied
        : CompletableFuture.completedFuture(null);
  }

  boolean areApplied(TransactionState state) {
    Delivery delivery = byNumber.get(state.getNumber());
    return delivery != null && delivery.applied.isDone();
  }

  /** Forgets the transactions that the log shows as finished. */
  void forgetFinished() {
    byNumber
        .keySet()
        .retainAll(
            registry.unfinished().stream()
                .map(TransactionState::getNumber)
                .collect(Collectors.toSet()));
  }

  void close() {
    closed = true;
  }
}
