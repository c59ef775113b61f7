package io.millrace.embedded;

import io.millrace.broker.Broker;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import io.millrace.http.HttpListener;
import io.millrace.kafka.config.KafkaSettings;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;

/**
 * Gives a restarted broker the ports that it had before. An application under test keeps its
 * bootstrap addresses, so it would never find a cluster whose brokers had all moved.
 *
 * <p>While a broker is down, a socket that does not listen holds each port, so that the kernel does
 * not hand it to another test. Linux refuses connections to such a port, and macOS ignores them.
 * Not thread-safe.
 */
final class StablePorts implements AutoCloseable {

  private record Port(int broker, String setting) {}

  private final Map<Port, InetSocketAddress> addresses = new HashMap<>();
  private final Map<Port, Socket> reserved = new HashMap<>();

  /** Records the ports that a broker has bound. */
  void remember(int id, Broker broker, BrokerConfig config) {
    if (!config.isSet(BrokerConfig.ADVERTISED)) {
      var bound = new HostPort(config.get(BrokerConfig.LISTEN).host(), broker.address().getPort());
      addresses.put(new Port(id, BrokerConfig.LISTEN.name()), bound.resolve());
    }
    for (ConfigKey<HostPort> setting : List.of(KafkaSettings.LISTEN, HttpListener.LISTEN)) {
      if (broker.address(setting) != null) {
        addresses.put(new Port(id, setting.name()), broker.address(setting));
      }
    }
  }

  /** Reserves the ports of a broker that has just stopped. */
  void reserve(int id) {
    addresses.forEach(
        (port, address) -> {
          if (port.broker == id) {
            try {
              reserved.put(port, new Socket());
              reserved.get(port).setReuseAddress(true);
              reserved.get(port).bind(address);
            } catch (IOException taken) {
              // The next start reports it, if the port is still in use then.
            }
          }
        });
  }

  /** Releases a broker's ports, and puts them into its settings in place of port 0. */
  void reuse(int id, Properties settings) throws IOException {
    for (var entry : addresses.entrySet()) {
      Port port = entry.getKey();
      if (port.broker == id) {
        String any = settings.getProperty(port.setting, "");
        settings.setProperty(
            port.setting, any.replaceFirst(":0$", ":" + entry.getValue().getPort()));
        if (reserved.containsKey(port)) {
          reserved.remove(port).close();
        }
      }
    }
  }

  /** Lets a stopped broker start on other ports. */
  void forget(int id) throws IOException {
    reuse(id, new Properties());
    addresses.keySet().removeIf(port -> port.broker == id);
  }

  @Override
  public void close() throws IOException {
    for (Socket socket : reserved.values()) {
      socket.close();
    }
  }
}
