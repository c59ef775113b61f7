package io.millrace.http.server;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.common.Account;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.HostPort;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class HttpServerTest {

  private final CountDownLatch unblock = new CountDownLatch(1);
  private final List<String> fatalErrors = new CopyOnWriteArrayList<>();
  private final List<Socket> sockets = new ArrayList<>();
  private final AtomicInteger blocked = new AtomicInteger();
  private HttpServer server;
  private InetSocketAddress address;

  @BeforeEach
  void start() throws IOException {
    server = newServer();
    address = server.start(new HostPort("127.0.0.1", 0));
  }

  private HttpServer newServer() {
    return new HttpServer(
        new BrokerExecutors(1, new FatalErrorHandler(fatalErrors::add)),
        Map.of(
            "/health",
            request -> Response.text(200, "live"),
            "/metrics",
            request -> Response.text(200, "names")),
        Set.of("/metrics"),
        this::console,
        new AllowedHosts(List.of("ops.example")),
        null);
  }

  private Response console(Request request) throws InterruptedException {
    String user = request.parameters().get("user");
    if (user != null) {
      request.onLogin().accept(new Account(user, user.equals("admin")));
    }
    if (request.path().equals("/block")) {
      blocked.incrementAndGet();
      unblock.await();
    }
    if (request.path().equals("/bug")) {
      throw new IllegalStateException("secret");
    }
    return Response.text(200, request.path() + request.parameters());
  }

  @AfterEach
  void stop() throws IOException {
    for (Socket socket : sockets) {
      socket.close();
    }
    server.close();
    assertThat(fatalErrors).isEmpty();
  }

  private Socket send(String text) throws IOException {
    var socket = new Socket(address.getAddress(), address.getPort());
    sockets.add(socket);
    socket.getOutputStream().write(text.getBytes(UTF_8));
    return socket;
  }

  private static String read(Socket socket) throws IOException {
    return new String(socket.getInputStream().readAllBytes(), UTF_8);
  }

  private static String get(String target, String host) {
    return "GET " + target + " HTTP/1.1\r\nHost: " + host + "\r\n\r\n";
  }

  private void assertStatus(int status, String request) throws IOException {
    assertThat(read(send(request))).as("%.80s", request).startsWith("HTTP/1.1 " + status);
  }

  @Test
  void decodesTheTargetAndRespondsOncePerConnection() throws IOException {
    Socket socket = send(get("/a%20b?key=%C3%A4", "localhost").repeat(3));
    socket.shutdownOutput();
    assertThat(read(socket))
        .containsOnlyOnce("200 OK")
        .contains("nosniff", "default-src 'self'")
        .endsWith("/a b{key=ä}\n");
  }

  @Test
  void headHasALengthButNoBody() throws IOException {
    assertThat(read(send("HEAD /health HTTP/1.0\r\n\r\n")))
        .contains("200 OK", "Content-Length: 5")
        .endsWith("\r\n\r\n");
  }

  @Test
  void rejectsTraversalAndMalformedTargets() throws IOException {
    for (String target :
        "/../x /a/.. /%2e%2E/x /a%2f..%2fx /./x //x /a\\b /a%5c.. /a%00 /%zz /?a=% x".split(" ")) {
      assertStatus(400, get(target, "localhost"));
    }
  }

  @Test
  void rejectsMalformedAndOversizedRequests() throws IOException {
    assertStatus(400, "garbage\r\n\r\n");
    assertStatus(400, "GET / HTTP/1.1\r\nHost: localhost\r\nContent-Length: -1\r\n\r\n");
    assertStatus(400, get("/" + "x".repeat(100_000), "localhost"));
    assertStatus(400, get("/health", "x".repeat(100_000)));
    assertStatus(
        413, "POST /health HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n" + "x".repeat(1_000_000));
  }

  @Test
  void takesAnUnencodedValueOf64KibAfterTheForm() throws IOException {
    String value = "%&+\n".repeat(16 * 1024);
    String post = "POST /a HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\n";
    String body = "k=a+b\n" + value;
    assertThat(read(send(post + "Content-Length: " + body.length() + "\r\n\r\n" + body)))
        .contains("k=a b", "value=" + value);
  }

  @Test
  void acceptsAPostOnlyFromItsOwnOrigin() throws IOException {
    String post = "POST /a HTTP/1.1\r\nHost: %s\r\n%sContent-Length: 5\r\n\r\nk=a+b";
    assertThat(read(send(post.formatted("localhost:1", "Origin: http://localhost:1\r\n"))))
        .endsWith("/a{k=a b}\n");
    assertStatus(403, post.formatted("localhost:1", ""));
    for (String origin : List.of("null", "http://localhost:2", "http://evil.example")) {
      assertStatus(403, post.formatted("localhost:1", "Origin: " + origin + "\r\n"));
    }
    assertStatus(403, post.formatted("evil.example", "Origin: http://evil.example\r\n"));
  }

  @Test
  void checksTheHostOnlyOnTheConsole() throws IOException {
    for (String host :
        List.of("localhost:80", "127.0.0.1", "[::1]", "[::1]:80", "OPS.example:443")) {
      assertStatus(200, get("/", host));
    }
    for (String host :
        List.of("evil.example", "localhost.evil.example", "127.0.0.1.evil.example:80", "")) {
      assertStatus(403, get("/", host));
      assertStatus(200, get("/health", host));
    }
    assertStatus(400, "GET / HTTP/1.1\r\n\r\n");
    assertStatus(400, get("/", "localhost\r\nHost: evil.example"));
  }

  @Test
  void failingRouteRevealsNothingAndFreesItsPermit() throws IOException {
    for (int i = 0; i <= Workers.MAX_PENDING; i++) {
      assertThat(read(send(get("/bug", "localhost"))))
          .startsWith("HTTP/1.1 500")
          .doesNotContain("secret");
    }
  }

  @Test
  void overloadedConsoleDoesNotDelayHealthChecks() throws IOException {
    for (int i = 0; i <= Workers.MAX_PENDING; i++) {
      send(get("/block", "localhost"));
    }
    await().until(this::anyResponded);
    assertStatus(503, get("/", "localhost"));
    assertStatus(200, get("/health", "localhost"));

    unblock.countDown();
    await().untilAsserted(() -> assertStatus(200, get("/", "localhost")));
  }

  @Test
  void userWithManyPendingRequestsLeavesRoomForOthersAtItsAddress() throws IOException {
    for (int i = 1; i <= Workers.MAX_PENDING / 2; i++) {
      send(get("/block?user=greedy", "localhost"));
      int sent = i;
      await().until(() -> blocked.get() == sent);
    }
    assertThat(read(send(get("/?user=greedy", "localhost"))))
        .startsWith("HTTP/1.1 503")
        .contains("16 of them by greedy");
    assertStatus(200, get("/?user=other", "localhost"));
    assertStatus(200, get("/?user=admin", "localhost"));
  }

  private boolean anyResponded() throws IOException {
    for (Socket socket : sockets) {
      if (socket.getInputStream().available() > 0) {
        return true;
      }
    }
    return false;
  }

  @Test
  void evictsTheOldestConnectionAtTheLimit() throws IOException {
    Socket oldest = send("");
    for (int i = 0; i < HttpServer.MAX_CONNECTIONS; i++) {
      assertStatus(200, get("/health", "localhost"));
    }
    oldest.setSoTimeout(20_000); // Less than the time after which any connection is closed.
    assertThat(read(oldest)).isEmpty();
  }

  @Test
  void explainsAPortInUse() {
    try (HttpServer second = newServer()) {
      assertThatThrownBy(() -> second.start(new HostPort("127.0.0.1", address.getPort())))
          .hasMessageContainingAll("127.0.0.1:" + address.getPort(), "http.listen");
    }
  }

  @Test
  void onlyTheChosenMonitoringRoutesCheckTheHost() throws IOException {
    assertStatus(403, get("/metrics", "other.example"));
    assertStatus(200, get("/metrics", "ops.example"));
    assertStatus(200, get("/health", "other.example"));
  }
}
