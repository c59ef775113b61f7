package io.millrace.broker.cluster.controller;

import io.millrace.broker.common.Status;
import java.util.concurrent.CompletableFuture;

/** Asks the leader of a partition to transfer its leadership. */
public interface LeaderMover {

  /**
   * Requests a transfer without blocking. The leader rejects it if the destination is down or
   * lagging. It completes in-flight appends first, so that no produce request fails. Success means
   * that the transfer has started.
   */
  CompletableFuture<Status> move(LeaderBalancePlanner.Move move);
}
