package io.millrace.broker.net;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.peer.NetworkFaults;
import io.netty.channel.EventLoopGroup;

/** The settings, memory budgets and meters that all connections of a server share. Thread-safe. */
final class ServerContext {

  final NetworkConfig config;
  final NetworkMetrics metrics;
  final NetworkFaults faults;
  final ConnectionAdmission admission;

  /** The event loops that a connection moves to after it has authenticated as a broker. */
  final EventLoopGroup peerLoops;

  /** The memory of the frames that are partly received from clients. */
  final FrameBudget clientInBudget;

  /** The same for brokers. It is separate, so that clients cannot delay replication. */
  final FrameBudget peerInBudget;

  /**
   * Admits one frame above {@code max.frame.bytes} at a time, for a port with a higher limit. In
   * the budget of the other frames, one such frame on a slow link could keep them all waiting.
   */
  final FrameBudget oversizedTurn = new FrameBudget(1);

  /** The bytes of the responses that are not written yet. */
  final ByteBudget outBudget;

  ServerContext(
      NetworkConfig config,
      NetworkMetrics metrics,
      NetworkFaults faults,
      EventLoopGroup peerLoops) {
    this.config = config;
    this.metrics = metrics;
    this.faults = faults;
    this.admission = new ConnectionAdmission(config, metrics);
    this.peerLoops = peerLoops;
    this.clientInBudget = new FrameBudget(config.inBytes());
    this.peerInBudget = new FrameBudget(config.inBytes());
    this.outBudget = new ByteBudget(config.outBytes());
  }
}
