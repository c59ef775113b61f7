package io.millrace.broker.api;

import io.millrace.protocol.frame.ApiKind;
import java.util.EnumMap;
import java.util.Map;
import java.util.function.BiFunction;

/** Maps each request kind to its handler. Filled before the server starts and read-only after. */
public final class Routes {

  private final Map<ApiKind, RequestHandler> handlers = new EnumMap<>(ApiKind.class);

  /**
   * Adds a route and returns this table.
   *
   * @throws IllegalArgumentException if the kind already has a handler
   */
  public Routes add(ApiKind kind, RequestHandler handler) {
    if (handlers.putIfAbsent(kind, handler) != null) {
      throw new IllegalArgumentException(kind + " already has a handler");
    }
    return this;
  }

  /** Replaces every handler with a wrapper around it. */
  public void wrapAll(BiFunction<ApiKind, RequestHandler, RequestHandler> wrapper) {
    handlers.replaceAll(wrapper);
  }

  /** Returns the handler for a request kind, or null. */
  public RequestHandler find(ApiKind kind) {
    return handlers.get(kind);
  }
}
