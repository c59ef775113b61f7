package io.millrace.examples.webhook;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.standardwebhooks.Webhook;
import com.standardwebhooks.exceptions.WebhookVerificationException;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpHeaders;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A customer's server on the loopback interface. It verifies with the Standard Webhooks library.
 */
final class CustomerServer implements AutoCloseable {

  /** The status that makes the server accept requests and never respond. */
  static final int HANG = 0;

  private final HttpServer server;
  private final Webhook verifier;
  private final AtomicInteger requests = new AtomicInteger();
  private final List<String> accepted = new CopyOnWriteArrayList<>();
  private volatile int status;

  CustomerServer(String secret, int status) throws Exception {
    this.status = status;
    verifier = new Webhook(secret);
    server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext("/", this::handle);
    server.start();
  }

  private void handle(HttpExchange exchange) throws IOException {
    int response = status;
    try {
      String body = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
      verifier.verify(
          body, HttpHeaders.of(exchange.getRequestHeaders(), (name, value) -> true).map());
    } catch (WebhookVerificationException e) {
      response = 401;
    }
    requests.incrementAndGet();
    if (response == 204) {
      accepted.add(exchange.getRequestHeaders().getFirst("webhook-id"));
    }
    if (response != HANG) {
      exchange.sendResponseHeaders(response, -1);
      exchange.close();
    }
  }

  URI url() {
    return URI.create("http://127.0.0.1:" + server.getAddress().getPort());
  }

  void respondWith(int status) {
    this.status = status;
  }

  int requests() {
    return requests.get();
  }

  /** Returns the ids of the events that got the status 204, in order. */
  List<String> accepted() {
    return accepted;
  }

  @Override
  public void close() {
    server.stop(0);
  }
}
