package io.millrace.http.server;

import io.millrace.broker.common.Account;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpMethod;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.QueryStringDecoder;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A validated GET, HEAD or POST request.
 *
 * @param path the decoded path. It starts with a slash and has no dot segments, repeated slashes,
 *     backslashes or control characters.
 * @param parameters the first value of each query parameter, or of each form field of a POST,
 *     decoded. A form may be followed by a line break and the field {@code value} without encoding,
 *     which would triple its size.
 * @param isPost whether it is a POST, which is then known to come from a page of this server
 * @param onLogin charges the request to its user, or throws {@link HttpException} if that user has
 *     too many pending requests
 */
public record Request(
    String path,
    boolean isPost,
    Map<String, String> parameters,
    Credentials credentials,
    Consumer<Account> onLogin) {

  private static final Pattern UNSAFE_PATH = Pattern.compile("/\\.\\.?(/|$)|//|[\\\\\\p{Cntrl}]");

  /** Validates a request, or throws {@link HttpException}. */
  static Request parse(HttpRequest request, String body, Credentials credentials) {
    if (request.decoderResult().isFailure()) {
      throw new HttpException(
          400, "Malformed request: " + request.decoderResult().cause().getMessage());
    }
    boolean isPost = request.method().equals(HttpMethod.POST);
    if (isPost) {
      requireSameOrigin(request);
    } else if (!request.method().equals(HttpMethod.GET)
        && !request.method().equals(HttpMethod.HEAD)) {
      throw new HttpException(405, "Use GET, HEAD or POST");
    }
    try {
      return decode(new QueryStringDecoder(request.uri()), isPost ? body : null, credentials);
    } catch (IllegalArgumentException e) {
      throw new HttpException(400, "Malformed URL: " + e.getMessage());
    }
  }

  /**
   * Prevents cross-site request forgery. Any website can make a browser post a form here, with the
   * user's login. But the browser names that site in the Origin header, which a page cannot set.
   */
  private static void requireSameOrigin(HttpRequest request) {
    String origin = request.headers().get(HttpHeaderNames.ORIGIN, "none");
    String host = request.headers().get(HttpHeaderNames.HOST);
    if (!origin.equalsIgnoreCase("http://" + host) && !origin.equalsIgnoreCase("https://" + host)) {
      throw new HttpException(
          403,
          "The origin %s is not the host %s. A proxy must pass on the Host header"
              .formatted(origin, host));
    }
  }

  private static Request decode(
      QueryStringDecoder target, @Nullable String form, Credentials credentials) {
    if (!target.path().startsWith("/") || UNSAFE_PATH.matcher(target.path()).find()) {
      throw new HttpException(400, "The path must be absolute and normalized");
    }
    Map<String, String> parameters = new HashMap<>();
    QueryStringDecoder fields = target;
    if (form != null) {
      String[] parts = form.split("\n", 2);
      fields = new QueryStringDecoder(parts[0], false);
      if (parts.length == 2) {
        parameters.put("value", parts[1]);
      }
    }
    fields.parameters().forEach((name, values) -> parameters.put(name, values.get(0)));
    return new Request(
        target.path(), form != null, Map.copyOf(parameters), credentials, account -> {});
  }

  Request withOnLogin(Consumer<Account> action) {
    return new Request(path, isPost, parameters, credentials, action);
  }

  /** Returns whether a parameter is present and not empty. */
  public boolean has(String name) {
    return !parameters.getOrDefault(name, "").isEmpty();
  }

  /** Returns a required parameter, or throws {@link HttpException}. */
  public String text(String name) {
    String value = parameters.get(name);
    if (value == null) {
      throw new HttpException(400, "The parameter '" + name + "' is required");
    }
    return value;
  }

  /** Returns a required number that is not negative, or throws {@link HttpException}. */
  public long number(String name, int maxDigits) {
    String value = text(name);
    if (value.length() > maxDigits || !value.matches("[0-9]+")) {
      throw new HttpException(
          400,
          "The parameter %s must have 1 to %s digits, but is '%s'"
              .formatted(name, maxDigits, value));
    }
    return Long.parseLong(value);
  }
}
