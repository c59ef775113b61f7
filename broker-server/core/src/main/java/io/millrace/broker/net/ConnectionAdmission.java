package io.millrace.broker.net;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.ConnectionEviction;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.limit.Limit;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ReachedLimit;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * Limits the connections of all ports of a server, and the memory of their requests.
 *
 * <p>A new connection is never rejected, because only its handshake shows whether it belongs to a
 * broker or an administrator. Instead, connections that stay in the handshake are evicted. A client
 * is counted against {@code max.connections} when its handshake completes, and a broker never is.
 *
 * <p>A status client is never rejected either. The administrators' reserve alone would not ensure
 * that, because applications that log in as an administrator fill it too. From its HELLO until it
 * is counted, a status client has one of a few separate places. Only other status clients can evict
 * it from there, so clients that keep reconnecting do not interrupt its login.
 *
 * <p>Thread-safe.
 */
final class ConnectionAdmission {

  /** Enough for several commands and consoles at once. */
  static final int RESERVED_CONNECTIONS = 32;

  private static final String REMEDY =
      "Close some, or raise max.connections (its default follows the heap size and ulimit -Hn)";

  /** The heap of the client requests that have no response yet. */
  final SharedBudget requests;

  private final SharedBudget clients;
  private final int maxPending;
  private final NetworkMetrics metrics;

  /** Connections that may still be in their handshake, oldest first. */
  @GuardedBy("this")
  private final List<NettyConnection> pending = new ArrayList<>();

  /** The status clients that are not counted in the limit, oldest first. */
  @GuardedBy("this")
  private final List<NettyConnection> statusClients = new ArrayList<>();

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
      // Rejected connections go first. They stay open only until their client has read the error.
      List<NettyConnection> rejected = pending.stream().filter(NettyConnection::isClosing).toList();
      rejected.forEach(each -> each.close(CloseReason.TOO_MANY_CONNECTIONS));
      pending.removeAll(rejected);
    }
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
  synchronized void admit(NettyConnection connection, Account account) {
    if (clients.tryAcquire(account, 1)) {
      connection.onFinished(() -> clients.release(account, 1));
      statusClients.remove(connection);
    } else if (!connection.isStatusClient()) {
      String text = "Too many connections: %s. %s".formatted(clients.describeUse(account), REMEDY);
      metrics.errors.recordEvent("max.connections", text);
      throw new RejectedException(ErrorCode.REJECTED, "%s", text);
    }
  }

  /** Moves a connection in its handshake to the places of status clients. */
  synchronized void addStatusClient(NettyConnection connection) {
    pending.remove(connection);
    statusClients.removeIf(each -> !each.channel().isOpen());
    statusClients.add(connection);
    if (statusClients.size() > RESERVED_CONNECTIONS) {
      ConnectionEviction.evict(statusClients, NettyConnection::address)
          .close(CloseReason.TOO_MANY_CONNECTIONS);
    }
  }

  /**
   * Describes for the status why connections are being rejected. That is the whole limit if it has
   * been reached, and otherwise the share of each user who has reached it.
   */
  Stream<ReachedLimit> reached() {
    var limit = new Limit("client connections", clients.limit(), REMEDY);
    List<ReachedLimit> whole = limit.reached("", clients.used(), clients.limit(), 0).toList();
    if (!whole.isEmpty()) {
      return whole.stream();
    }
    // Without logins, each connection is an account of its own, which never asks for a second.
    return clients.holders().stream()
        .filter(user -> clients.heldBy(user) > 1)
        .flatMap(
            user -> {
              long held = clients.heldBy(user);
              return limit.reached(user.name(), held, held + clients.room(user), 0);
            });
  }
}
