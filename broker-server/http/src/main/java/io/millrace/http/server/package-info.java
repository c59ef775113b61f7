/**
 * A small HTTP/1.1 server on Netty.
 *
 * <p>{@link io.millrace.http.server.HttpServer} serves one GET or HEAD request per connection, so
 * there is no pipelining and no request body to buffer. {@link io.millrace.http.server.Request}
 * validates the input, and a {@link io.millrace.http.server.Route} computes the response on a
 * worker thread. Connections, pending requests, header sizes and time are all limited.
 */
package io.millrace.http.server;
