package io.millrace.broker.config;

import java.net.InetAddress;
import java.net.InetSocketAddress;

/** An unresolved {@code host:port} address. IPv6 hosts are written in square brackets. */
public record HostPort(String host, int port) {

  public HostPort {
    if (host == null || host.isBlank()) {
      throw new IllegalArgumentException("the host is empty");
    }
    if (port < 0 || port > 65_535) {
      throw new IllegalArgumentException("port " + port + " is outside 0..65535");
    }
  }

  /** Parses {@code host:port}, or throws {@link IllegalArgumentException}. */
  public static HostPort parse(String text) {
    String trimmed = text.trim();
    int colon = trimmed.lastIndexOf(':');
    if (colon <= 0) {
      throw new IllegalArgumentException("\"" + text + "\" is not in the form host:port");
    }
    String host = trimmed.substring(0, colon);
    if (host.startsWith("[") && host.endsWith("]")) {
      host = host.substring(1, host.length() - 1);
    } else if (host.indexOf(':') >= 0) {
      throw new IllegalArgumentException(
          "\"" + text + "\" needs brackets around the IPv6 host, as in [::1]:7171");
    }
    String portText = trimmed.substring(colon + 1);
    int port;
    try {
      port = Integer.parseInt(portText);
    } catch (NumberFormatException notANumber) {
      throw new IllegalArgumentException(
          "\"" + text + "\" has the non-numeric port \"" + portText + "\"", notANumber);
    }
    return new HostPort(host, port);
  }

  /** Like {@link #parse}, but rejects an address that can only be bound. */
  public static HostPort parseConnectable(String text) {
    HostPort address = parse(text);
    if (address.isWildcard() || address.port == 0) {
      throw new IllegalArgumentException("must be a host and port that clients can connect to");
    }
    return address;
  }

  /** Returns whether other machines could reach this address. It may wait for a name lookup. */
  public boolean isExposed() {
    InetAddress address = resolve().getAddress();
    return address != null && !address.isLoopbackAddress(); // An unknown host cannot be bound.
  }

  /** Returns whether the host stands for all interfaces. */
  public boolean isWildcard() {
    return host.equals("0.0.0.0") || host.equals("::") || host.equals("*");
  }

  public InetSocketAddress resolve() {
    return host.equals("*") ? new InetSocketAddress(port) : new InetSocketAddress(host, port);
  }

  @Override
  public String toString() {
    return (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + port;
  }
}
