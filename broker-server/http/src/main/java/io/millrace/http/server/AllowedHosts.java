package io.millrace.http.server;

import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.util.NetUtil;
import java.util.List;
import java.util.regex.Pattern;

/**
 * Checks the Host header to prevent DNS rebinding. In that attack, a website points its own name at
 * this server, so that the visitor's browser lets it read the responses. It needs a name that the
 * attacker controls, so IP addresses and {@code localhost} are always allowed.
 */
public record AllowedHosts(List<String> names) {

  private static final Pattern PORT = Pattern.compile(":\\d+$");

  /** Throws {@link HttpException} unless the request is addressed to an allowed host. */
  void check(HttpRequest request) {
    List<String> headers = request.headers().getAll(HttpHeaderNames.HOST);
    if (headers.size() != 1) {
      throw new HttpException(400, "The request needs exactly one Host header");
    }
    String host = PORT.matcher(headers.get(0)).replaceFirst("");
    if (!isAllowed(host)) {
      throw new HttpException(
          403, "Host " + host + " is not allowed. Add it to the setting http.allowed.hosts");
    }
  }

  private boolean isAllowed(String host) {
    return host.equalsIgnoreCase("localhost")
        || NetUtil.isValidIpV4Address(host)
        || NetUtil.isValidIpV6Address(host)
        || names.stream().anyMatch(host::equalsIgnoreCase);
  }
}
