package io.millrace.broker.api;

/**
 * Handles one kind of request.
 *
 * <p>Handlers run on the connection's event loop, in arrival order, and must not block. They may
 * respond later from any thread. A thrown exception goes to {@link Responder#fail(Throwable)}.
 */
@FunctionalInterface
public interface RequestHandler {

  void handle(RequestContext request, Responder responder);
}
