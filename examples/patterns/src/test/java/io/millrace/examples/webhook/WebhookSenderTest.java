package io.millrace.examples.webhook;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.examples.webhook.WebhookSender.Result;
import io.millrace.examples.webhook.WebhookSender.Status;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class WebhookSenderTest {

  private static final Event EVENT = new Event("msg_1", "a", "{\"city\":\"Tromsø\"}");
  private static final String OLD = SigningKey.newSecret();
  private static final String NEW = SigningKey.newSecret();
  private static final PublicAddressResolver LOOPBACK = new PublicAddressResolver("127.0.0.1/32");
  private static final Duration NEVER = Duration.ofHours(1);

  @Test
  void standardWebhooksLibraryVerifiesWithEitherActiveKeyAndNoOther() throws Exception {
    assertThat(sendTo(OLD, 204).status()).isEqualTo(Status.DELIVERED);
    assertThat(sendTo(NEW, 204).status()).isEqualTo(Status.DELIVERED);
    assertThat(sendTo(SigningKey.newSecret(), 204))
        .isEqualTo(new Result(Status.FAILED, "HTTP 401"));
  }

  @Test
  void goneEndpointIsUndeliverable() throws Exception {
    assertThat(sendTo(NEW, 410).status()).isEqualTo(Status.UNDELIVERABLE);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"localhost", "127.0.0.1", "2130706433", "0.0.0.0", "[::1]", "[::ffff:127.0.0.1]"})
  void namesAndLiteralsOfThisHostAreNeverContacted(String host) throws Exception {
    try (var server = new CustomerServer(NEW, 204)) {
      URI url = URI.create("http://" + host + ":" + server.url().getPort());
      assertThat(send(url, new PublicAddressResolver(), NEVER).status())
          .isEqualTo(Status.UNDELIVERABLE);
      assertThat(server.requests()).isZero();
    }
  }

  @Test
  void onlyPublicAddressesResolve() throws Exception {
    String blocked =
        "10.1.2.3 172.31.255.255 192.168.0.1 100.64.0.0 100.127.255.255 169.254.169.254 127.0.0.2"
            + " 224.0.0.1 255.255.255.255 :: fe80::1%1 fd00:ec2::254 ff02::1 ::ffff:10.0.0.1"
            + " ::10.0.0.1 64:ff9b::a00:1 2002:a00:1:: 2001::1";
    for (String host : blocked.split(" ")) {
      assertThatThrownBy(() -> LOOPBACK.resolve(host), "%s", host)
          .hasMessageContaining("not a public");
    }
    for (String host : List.of("1.1.1.1", "100.128.0.0", "172.32.0.0", "2001:4860::1")) {
      assertThat(LOOPBACK.resolve(host)).hasSize(1);
    }
  }

  @Test
  void redirectIsNotFollowed() throws Exception {
    try (var target = new CustomerServer(NEW, 204)) {
      String head = "HTTP/1.1 307 Moved\r\nLocation: " + target.url() + "\r\n\r\n";
      assertThat(endlessResponse(head, " ", NEVER))
          .isEqualTo(new Result(Status.FAILED, "HTTP 307"));
      assertThat(target.requests()).isZero();
    }
  }

  @Test
  void endlessBodyIsTruncated() throws Exception {
    assertThat(endlessResponse("HTTP/1.1 200 OK\r\n\r\n", "x", NEVER).detail())
        .isEqualTo("HTTP 200 " + "x".repeat(WebhookSender.MAX_RESPONSE_BYTES));
  }

  @ParameterizedTest
  @ValueSource(strings = {"x", "a: b\r\n"})
  void endlessHeadersFail(String repeated) throws Exception {
    assertThat(endlessResponse("HTTP/1.1 200 OK\r\n", repeated, NEVER).detail())
        .contains("exceeded");
  }

  @Test
  void deadlineEndsAResponseThatIsNeverIdle() throws Exception {
    assertThat(endlessResponse("", "HTTP/1.1 102 Processing\r\n\r\n", Duration.ofMillis(500)))
        .isEqualTo(new Result(Status.FAILED, "timed out after 500 ms"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"http", "https"})
  void deadlineEndsASilentConnection(String scheme) throws Exception {
    try (var server = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
      URI url = URI.create(scheme + "://127.0.0.1:" + server.getLocalPort());
      assertThat(send(url, LOOPBACK, Duration.ofMillis(500)).detail()).contains("timed out");
    }
  }

  private static Result endlessResponse(String head, String repeated, Duration timeout)
      throws Exception {
    FutureTask<Void> writer;
    Result result;
    try (var server = new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"))) {
      writer =
          new FutureTask<>(
              () -> {
                try (Socket socket = server.accept()) {
                  socket.getOutputStream().write(head.getBytes(UTF_8));
                  while (true) {
                    socket.getOutputStream().write(repeated.getBytes(UTF_8));
                  }
                }
              });
      new Thread(writer).start();
      result = send(URI.create("http://127.0.0.1:" + server.getLocalPort()), LOOPBACK, timeout);
    }
    assertThatThrownBy(writer::get).hasCauseInstanceOf(IOException.class);
    return result;
  }

  private static Result sendTo(String secret, int status) throws Exception {
    try (var server = new CustomerServer(secret, status)) {
      return send(server.url(), LOOPBACK, NEVER);
    }
  }

  private static Result send(URI url, PublicAddressResolver resolver, Duration timeout) {
    var endpoint = new Endpoint(url, List.of(new SigningKey(OLD), new SigningKey(NEW)), 1);
    try (var sender = new WebhookSender(resolver, timeout)) {
      return sender.send(endpoint, EVENT);
    }
  }
}
