package io.millrace.broker.cluster.controller;

import java.util.concurrent.CompletableFuture;

/** Asks the leader of a partition to transfer its leadership. */
public interface LeaderMover {

  /** Whether the transfer started, and otherwise the reason. */
  record Result(boolean started, String reason) {}

  /**
   * Requests a transfer without blocking. The leader rejects it if the destination is down or
   * lagging. It completes in-flight appends first, so that no produce request fails.
   */
  CompletableFuture<Result> move(LeaderBalancePlanner.Move move);
}
