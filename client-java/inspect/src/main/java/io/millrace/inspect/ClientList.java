package io.millrace.inspect;

import io.millrace.client.admin.Admin;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.ClientInfo;
import io.millrace.protocol.message.ClientListResponse;
import io.millrace.protocol.message.ClientRates;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;

/**
 * The clients of a cluster, with the busiest first.
 *
 * @param truncated whether less busy clients are left out. A broker lists at most 1,000.
 * @param errors one text for each broker that has not responded
 */
public record ClientList(List<Client> clients, boolean truncated, List<String> errors) {

  private static final int TOPICS = 3;

  /**
   * The connections that have the same id, user, IP address, protocol and software, on all brokers.
   * Rates are per second, over the last five to ten seconds. They are rounded up, so that zero
   * means none.
   *
   * @param user null without logins
   * @param address with the port of the busiest open connection, if there is one
   * @param software null if the client does not report it
   * @param topics the busiest ones
   */
  public record Client(
      String clientId,
      @Nullable String user,
      String address,
      String protocol,
      @Nullable String software,
      int connections,
      long writtenBytes,
      long writtenRecords,
      long readBytes,
      long readRecords,
      long requests,
      List<String> topics) {}

  /**
   * Asks all brokers. Blocks for up to twice the timeout.
   *
   * @param topic the only topic to count, or empty for all
   * @throws MillraceException if no broker responds with a list
   */
  public static ClientList fetch(Admin admin, String topic, Duration timeout)
      throws InterruptedException {
    var operations = ClusterOperations.of(admin);
    var lists =
        BrokerResponses.askAll(admin, id -> operations.listClients(id, topic), timeout)
            .requireAny();
    return merge(
        List.copyOf(lists.responses().values()),
        lists.errors("the clients of broker %s are unknown: %s"));
  }

  static ClientList merge(List<ClientListResponse> responses, List<String> errors) {
    Map<List<String>, List<ClientInfo>> parts = new LinkedHashMap<>();
    for (ClientListResponse response : responses) {
      for (ClientInfo info : response.getClientsList()) {
        var identity =
            List.of(
                info.getClientId(),
                info.getUser(),
                info.getHost(),
                info.getProtocol(),
                info.getSoftware());
        parts.computeIfAbsent(identity, absent -> new ArrayList<>()).add(info);
      }
    }
    Comparator<Client> busiestFirst =
        Comparator.comparingLong((Client each) -> -each.writtenBytes - each.readBytes)
            .thenComparingLong(each -> -each.requests)
            .thenComparing(Client::clientId);
    return new ClientList(
        parts.values().stream().map(ClientList::sum).sorted(busiestFirst).toList(),
        responses.stream().anyMatch(response -> response.getOmitted() > 0),
        errors);
  }

  private static Client sum(List<ClientInfo> parts) {
    ClientInfo busiest =
        Collections.max(
            parts,
            Comparator.comparing((ClientInfo part) -> part.getPort() != 0)
                .thenComparingDouble(part -> bytes(part.getTotal())));
    Map<String, Double> bytesByTopic = new TreeMap<>();
    for (ClientInfo part : parts) {
      part.getTopicsList()
          .forEach(each -> bytesByTopic.merge(each.getTopic(), bytes(each), Double::sum));
    }
    return new Client(
        busiest.getClientId(),
        busiest.getUser().isEmpty() ? null : busiest.getUser(),
        busiest.getPort() == 0
            ? busiest.getHost()
            : new BrokerAddress(busiest.getHost(), busiest.getPort()).toString(),
        busiest.getProtocol(),
        busiest.getSoftware().isEmpty() ? null : busiest.getSoftware(),
        parts.stream().mapToInt(ClientInfo::getConnections).sum(),
        rate(parts, part -> part.getTotal().getWrittenBytes()),
        rate(parts, part -> part.getTotal().getWrittenRecords()),
        rate(parts, part -> part.getTotal().getReadBytes()),
        rate(parts, part -> part.getTotal().getReadRecords()),
        rate(parts, ClientInfo::getRequestsPerSecond),
        bytesByTopic.entrySet().stream()
            .sorted(Map.Entry.comparingByValue(Comparator.reverseOrder()))
            .limit(TOPICS)
            .map(Map.Entry::getKey)
            .toList());
  }

  private static double bytes(ClientRates rates) {
    return rates.getWrittenBytes() + rates.getReadBytes();
  }

  private static long rate(List<ClientInfo> parts, ToDoubleFunction<ClientInfo> value) {
    return (long) Math.ceil(parts.stream().mapToDouble(value).sum());
  }

  /** Returns this list without the clients after the first {@code count}. */
  public ClientList first(int count) {
    return new ClientList(
        clients.stream().limit(count).toList(), truncated || clients.size() > count, errors);
  }
}
