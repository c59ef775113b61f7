package io.millrace.broker.api;

import io.millrace.protocol.frame.ApiKind;
import java.util.EnumMap;
import java.util.Map;
import java.util.function.BiFunction;
import org.jspecify.annotations.Nullable;

/** Maps each request kind to its handler. Filled before the server starts and read-only after. */
public final class Routes {

  private final Map<ApiKind, RequestHandler> handlers = new EnumMap<>(ApiKind.class);

  /** Null until a module sets it. */
  private @Nullable BiFunction<ApiKind, RequestHandler, RequestHandler> guard;

  /**
   * Adds a route and returns this table.
   *
   * @throws IllegalArgumentException if the kind already has a handler
   */
  public Routes add(ApiKind kind, RequestHandler handler) {
    if (handlers.putIfAbsent(kind, guard == null ? handler : guard.apply(kind, handler)) != null) {
      throw new IllegalArgumentException(kind + " already has a handler");
    }
    return this;
  }

  /**
   * Wraps every handler, including those that are added later. So a request is guarded even if its
   * module is installed after the guard.
   *
   * @throws IllegalStateException if there is a guard already, because it must stay the outermost
   */
  public void guardAll(BiFunction<ApiKind, RequestHandler, RequestHandler> guard) {
    if (this.guard != null) {
      throw new IllegalStateException("only one module can guard the requests");
    }
    this.guard = guard;
    handlers.replaceAll(guard);
  }

  /** Returns the handler for a request kind, or null. */
  public @Nullable RequestHandler find(ApiKind kind) {
    return handlers.get(kind);
  }
}
