package io.millrace.broker.net;

import io.millrace.broker.common.Account;
import io.millrace.broker.common.ConnectionEviction;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.SharedBudget;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.List;

/**
 * Limits the connections of all ports of a server, and the memory of their requests.
 *
 * <p>A new connection is never rejected, because only its handshake shows whether it belongs to a
 * broker or an administrator. Instead, connections that stay in the handshake are evicted. A client
 * is counted against {@code max.connections} when its handshake completes, and a broker never is.
 *
 * <p>Thread-safe.
 */
final class ConnectionAdmission {

  /** Enough for several commands and consoles at once. */
  static final int RESERVED_CONNECTIONS = 32;

  /** The heap of the client requests that have no response yet. */
  final SharedBudget requests;

  private final SharedBudget clients;
  private final int maxPending;
  private final NetworkMetrics metrics;

  /** Connections that may still be in their handshake, oldest first. Guarded by this. */
  private final List<NettyConnection> pending = new ArrayList<>();

  ConnectionAdmission(NetworkConfig config, NetworkMetrics metrics) {
    this.requests = new SharedBudget(config.requestBytes(), config.requestBytes() / 8);
    this.clients = new SharedBudget(config.maxConnections(), RESERVED_CONNECTIONS);
    this.maxPending = config.maxPendingConnections();
    this.metrics = metrics;
  }

  /** Adds a new connection, and evicts another if too many are in their handshake. */
  synchronized void opened(NettyConnection connection) {
    pending.removeIf(each -> each.role().isAdmitted() || !each.channel().isOpen());
    pending.add(connection);
    if (pending.size() > maxPending) {
      NettyConnection evicted = ConnectionEviction.evict(pending, NettyConnection::address);
      evicted.close(CloseReason.TOO_MANY_CONNECTIONS);
      metrics.errors.recordEvent(
          "pending connections",
          "Closed the unfinished handshake of %s, because auth.max.pending.connections is %d"
              .formatted(evicted.remote(), maxPending));
    }
  }

  /**
   * Counts a client's connection until it is closed and holds no request.
   *
   * @throws RejectedException if the account may not have another connection
   */
  void admit(NettyConnection connection, Account account) {
    if (!clients.tryAcquire(account, 1)) {
      String text =
          "Too many connections: %s. Close some, or raise max.connections"
              .formatted(clients.describeUse(account));
      metrics.errors.recordEvent("max.connections", text);
      throw new RejectedException(ErrorCode.REJECTED, "%s", text);
    }
    connection.onFinished(() -> clients.release(account, 1));
  }
}
