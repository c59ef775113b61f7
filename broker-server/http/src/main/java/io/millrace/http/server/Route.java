package io.millrace.http.server;

/** Computes the response to a request. It is called concurrently and may block. */
@FunctionalInterface
public interface Route {

  /**
   * Handles a request.
   *
   * @throws HttpException to respond with its status. Other exceptions are logged and result in
   *     500.
   */
  Response handle(Request request) throws Exception;
}
