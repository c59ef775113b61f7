package io.millrace.broker.net;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.api.ClientActivity;
import io.millrace.broker.api.ClientActivity.Identity;
import io.millrace.broker.api.Connection;
import io.millrace.broker.api.Scope;
import io.millrace.broker.api.Traffic;
import io.millrace.protocol.message.ClientInfo;
import io.millrace.protocol.message.ClientListResponse;
import io.millrace.protocol.message.ClientRates;
import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Lists a broker's clients. A client is all connections that have the same {@link Identity}.
 *
 * <p>The traffic of a closed connection stays with its client for as long as it is recent.
 * Otherwise, a program that connects anew for each record would never be seen. That is kept for the
 * {@value #MAX_CLIENTS} clients that have closed one last. Thread-safe.
 */
public final class ClientDirectory {

  private static final int MAX_CLIENTS = 1_000;
  private static final int LISTED_TOPICS = 5;

  private static final class Client {
    final Traffic traffic = new Traffic();
    int connections;
    int port;
    long bytesOfPort = -1;
  }

  private final Collection<NettyConnection> open;

  @GuardedBy("this")
  private final Map<Identity, ClientActivity> closed = new LinkedHashMap<>(16, 0.75f, true);

  ClientDirectory(Collection<NettyConnection> open) {
    this.open = open;
  }

  synchronized void onClosed(Connection connection) {
    if (connection.role() == Connection.Role.CLIENT && !connection.activity().isIdle()) {
      closed
          .computeIfAbsent(identityOf(connection), absent -> new ClientActivity())
          .absorb(connection.activity());
      if (closed.size() > MAX_CLIENTS) {
        closed.remove(closed.keySet().iterator().next());
      }
    }
  }

  private static Identity identityOf(Connection connection) {
    return connection.activity().identity(connection.address().getHostAddress());
  }

  private synchronized Map<Identity, ClientActivity> recentlyClosed() {
    closed.values().removeIf(ClientActivity::isIdle);
    return Map.copyOf(closed);
  }

  /**
   * Returns the busiest clients that the caller may see: all if it may read the cluster, and
   * otherwise those of its own user. It visits every connection, so keep it off the event loops.
   *
   * @param topic the only topic to count, or empty for all
   */
  public ClientListResponse list(String topic, Scope scope) {
    Map<Identity, Client> clients = new HashMap<>();
    recentlyClosed()
        .forEach(
            (identity, activity) -> {
              clients
                  .computeIfAbsent(identity, absent -> new Client())
                  .traffic
                  .add(recent(activity, topic));
            });
    for (NettyConnection connection : open) {
      if (connection.role() == Connection.Role.CLIENT) {
        Client client = clients.computeIfAbsent(identityOf(connection), absent -> new Client());
        Traffic traffic = recent(connection.activity(), topic);
        client.traffic.add(traffic);
        client.connections++;
        if (traffic.total.bytes() > client.bytesOfPort
            && connection.channel().remoteAddress() instanceof InetSocketAddress remote) {
          client.bytesOfPort = traffic.total.bytes();
          client.port = remote.getPort();
        }
      }
    }
    if (!scope.canSeeCluster()) {
      clients.keySet().removeIf(identity -> !identity.user().equals(scope.user()));
    }
    clients.values().removeIf(client -> !topic.isEmpty() && client.traffic.topics.isEmpty());

    double seconds = ClientActivity.recentSeconds();
    Comparator<Client> load =
        Comparator.comparingLong((Client client) -> client.traffic.total.bytes())
            .thenComparingLong(client -> client.traffic.requests);
    List<ClientInfo> busiest =
        clients.entrySet().stream()
            .sorted(Map.Entry.comparingByValue(load.reversed()))
            .limit(MAX_CLIENTS)
            .map(each -> describe(each.getKey(), each.getValue(), scope, seconds))
            .toList();
    return ClientListResponse.newBuilder()
        .addAllClients(busiest)
        .setOmitted(clients.size() - busiest.size())
        .build();
  }

  private static Traffic recent(ClientActivity activity, String topic) {
    return topic.isEmpty() ? activity.recent() : activity.recent().only(topic);
  }

  private static ClientInfo describe(
      Identity identity, Client client, Scope scope, double seconds) {
    var info =
        ClientInfo.newBuilder()
            .setClientId(identity.clientId())
            .setUser(identity.user())
            .setHost(identity.host())
            .setProtocol(identity.protocol())
            .setSoftware(identity.software())
            .setConnections(client.connections)
            .setPort(client.port)
            .setRequestsPerSecond(client.traffic.requests / seconds)
            .setTotal(rates(client.traffic.total, seconds));
    client.traffic.topics.stream()
        .sorted(Comparator.comparingLong(Traffic.Counts::bytes).reversed())
        .filter(each -> scope.canSeeTopic(each.topic))
        .limit(LISTED_TOPICS)
        .forEach(each -> info.addTopics(rates(each, seconds)));
    return info.build();
  }

  private static ClientRates rates(Traffic.Counts counts, double seconds) {
    return ClientRates.newBuilder()
        .setTopic(counts.topic)
        .setWrittenBytes(counts.writtenBytes / seconds)
        .setWrittenRecords(counts.writtenRecords / seconds)
        .setReadBytes(counts.readBytes / seconds)
        .setReadRecords(counts.readRecords / seconds)
        .build();
  }
}
