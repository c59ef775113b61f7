package io.millrace.http.server;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.broker.credentials.ServerTls;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpRequest;
import java.net.InetAddress;
import java.util.Base64;
import org.jspecify.annotations.Nullable;

/**
 * The identity that a request claims. The password has not been checked.
 *
 * @param user the name in the Basic credentials (RFC 7617), or null without them
 * @param certificateName the common name of a verified client certificate, or null
 */
public record Credentials(
    @Nullable String user, String password, @Nullable String certificateName, InetAddress address) {
  private static final String SCHEME = "Basic ";

  static Credentials of(HttpRequest request, SocketChannel channel) {
    String pair = decode(request.headers().get(HttpHeaderNames.AUTHORIZATION, ""));
    int colon = pair.indexOf(':');
    return new Credentials(
        colon < 0 ? null : pair.substring(0, colon),
        pair.substring(colon + 1),
        ServerTls.principalOf(channel),
        channel.remoteAddress().getAddress());
  }

  /** Returns "user:password", or an empty string for any other header. */
  private static String decode(String header) {
    if (!header.regionMatches(true, 0, SCHEME, 0, SCHEME.length())) {
      return "";
    }
    try {
      return new String(
          Base64.getDecoder().decode(header.substring(SCHEME.length()).trim()), UTF_8);
    } catch (IllegalArgumentException notBase64) {
      return "";
    }
  }

  /** Omits the password. */
  @Override
  public String toString() {
    return user + " at " + address;
  }
}
