package io.millrace.http.server;

import io.millrace.broker.common.Account;
import io.netty.handler.codec.http.HttpMethod;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.QueryStringDecoder;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;

/**
 * A validated GET or HEAD request.
 *
 * @param path the decoded path. It starts with a slash and has no dot segments, repeated slashes,
 *     backslashes or control characters.
 * @param parameters the first value of each query parameter, decoded
 * @param onLogin charges the request to its user, or throws {@link HttpException} if that user has
 *     too many pending requests
 */
public record Request(
    String path,
    Map<String, String> parameters,
    Credentials credentials,
    Consumer<Account> onLogin) {

  private static final Pattern UNSAFE_PATH = Pattern.compile("/\\.\\.?(/|$)|//|[\\\\\\p{Cntrl}]");

  /** Validates a request, or throws {@link HttpException}. */
  static Request parse(HttpRequest request, Credentials credentials) {
    if (request.decoderResult().isFailure()) {
      throw new HttpException(
          400, "Malformed request: " + request.decoderResult().cause().getMessage());
    }
    if (!request.method().equals(HttpMethod.GET) && !request.method().equals(HttpMethod.HEAD)) {
      throw new HttpException(405, "This server is read-only. Use GET or HEAD");
    }
    try {
      return decode(new QueryStringDecoder(request.uri()), credentials);
    } catch (IllegalArgumentException e) {
      throw new HttpException(400, "Malformed URL: " + e.getMessage());
    }
  }

  private static Request decode(QueryStringDecoder target, Credentials credentials) {
    if (!target.path().startsWith("/") || UNSAFE_PATH.matcher(target.path()).find()) {
      throw new HttpException(400, "The path must be absolute and normalized");
    }
    Map<String, String> parameters = new HashMap<>();
    target.parameters().forEach((name, values) -> parameters.put(name, values.get(0)));
    return new Request(target.path(), Map.copyOf(parameters), credentials, account -> {});
  }

  Request withOnLogin(Consumer<Account> action) {
    return new Request(path, parameters, credentials, action);
  }
}
