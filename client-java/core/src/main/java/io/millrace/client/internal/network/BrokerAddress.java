package io.millrace.client.internal.network;

import io.millrace.client.internal.util.Checks;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The host and port of a broker. */
public record BrokerAddress(String host, int port) {

  private static final int MAX_PORT = 65_535;
  private static final Pattern FORMAT = Pattern.compile("(?:\\[(.+)]|([^:\\[\\s]+)):(\\d{1,9})");

  /** Parses {@code host:port} or {@code [ipv6]:port}. */
  public static BrokerAddress parse(String text) {
    Matcher parts = FORMAT.matcher(text.strip());
    if (!parts.matches()) {
      throw new IllegalArgumentException(
          "the address '" + text + "' is not host:port or [ipv6]:port, such as localhost:19801");
    }
    int port = Integer.parseInt(parts.group(3));
    Checks.between("the port of '" + text + "'", port, 1, MAX_PORT);
    return new BrokerAddress(parts.group(1) != null ? parts.group(1) : parts.group(2), port);
  }

  @Override
  public String toString() {
    return host.indexOf(':') >= 0 ? "[" + host + "]:" + port : host + ":" + port;
  }
}
