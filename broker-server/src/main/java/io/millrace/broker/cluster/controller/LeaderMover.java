package io.millrace.broker.cluster.controller;

import java.util.concurrent.CompletableFuture;

/** Asks the broker that leads a partition to hand its leadership over. */
public interface LeaderMover {

  /** The leader began to hand over, or said why not. */
  record Result(boolean started, String reason) {}

  /**
   * Never blocks, never throws. The leader itself refuses if the other replica is behind or does
   * not run: only it knows. It drains its sequencer first, so no produce request fails because of
   * the move.
   */
  CompletableFuture<Result> move(LeaderBalancePlanner.Move move);
}
