package io.millrace.client.internal.network;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.Records;
import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.HelloResponse;
import io.netty.buffer.ByteBuf;
import io.netty.channel.embedded.EmbeddedChannel;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Tests a connection to a host name that has two IP addresses. */
class SeveralAddressesTest {

  private final EmbeddedChannel timers = new EmbeddedChannel();
  private final EmbeddedChannel first = new EmbeddedChannel();
  private final EmbeddedChannel second = new EmbeddedChannel();
  private final List<Throwable> failures = new ArrayList<>();
  private final BrokerConnection connection =
      new BrokerConnection(
          new BrokerAddress("mill", 1),
          Records.settings(ClientConfig.of("mill:1")),
          new Handshake(),
          new FakeConnector(first, second),
          timers.eventLoop(),
          new FatalErrorHandler(failures::add),
          () -> {});

  /**
   * Sends a request. The first HELLO gets correlation id 1, the request 2, and a second HELLO 3.
   */
  private void send() {
    timers.freezeTime();
    var handler =
        new ResponseHandler<FetchResponse>() {
          @Override
          public void onResponse(FetchResponse response, ByteBuf payload) {}

          @Override
          public void onFailure(MillraceException failure) {
            failures.add(failure);
          }
        };
    connection.send(
        new PendingRequest<>(
            Api.FETCH, FetchRequest.getDefaultInstance(), null, 3_600_000, 0, handler));
  }

  @AfterEach
  void close() {
    List.of(first, second, timers).forEach(EmbeddedChannel::finishAndReleaseAll);
  }

  @Test
  void skipsAnAddressThatRefuses() {
    first.close();
    send();
    assertSecondGetsTheRequest(1);
  }

  @Test
  void skipsAnAddressThatClosesDuringTheHandshake() {
    send();
    first.close();
    assertSecondGetsTheRequest(3);
  }

  @Test
  void skipsAFrozenBroker() {
    send();
    timers.advanceTimeBy(1, TimeUnit.MINUTES);
    timers.runPendingTasks();
    assertSecondGetsTheRequest(3);
  }

  @Test
  void forgetsARejectionOnceAnotherAddressAccepts() {
    send();
    rejectAtFirst();
    assertSecondGetsTheRequest(3);
    second.close();
    assertFailure(ErrorCode.DISCONNECTED, "closed by the broker");
  }

  @Test
  void aRefusedConnectionDoesNotHideARejection() {
    second.close();
    send();
    rejectAtFirst();
    assertFailure(ErrorCode.UNAUTHENTICATED, "unknown user");
  }

  @Test
  void aSentRequestIsNotRepeatedAtAnotherAddress() {
    send();
    respond(first, 1, hello());
    first.close();
    assertFailure(ErrorCode.DISCONNECTED, "closed by the broker");
    assertThat(second.outboundMessages()).isEmpty();
  }

  @Test
  void shutdownTriesNoFurtherAddress() {
    send();
    connection.shutdown("the client was closed");
    assertFailure(ErrorCode.UNREACHABLE, "the client was closed");
    assertThat(second.outboundMessages()).isEmpty();
  }

  private void rejectAtFirst() {
    HelloResponse.Builder rejection = hello();
    rejection.getContextBuilder().setError(Errors.info(ErrorCode.UNAUTHENTICATED, "unknown user"));
    respond(first, 1, rejection);
  }

  private void assertSecondGetsTheRequest(int helloCorrelation) {
    respond(second, helloCorrelation, hello());
    assertThat(second.outboundMessages()).as("one HELLO and the request").hasSize(2);
    assertThat(failures).isEmpty();
  }

  private void assertFailure(ErrorCode code, String text) {
    assertThat(failures).hasSize(1);
    assertThat(failures.get(0)).hasMessageContaining(text);
    assertThat(((MillraceException) failures.get(0)).code()).isEqualTo(code);
  }

  private static HelloResponse.Builder hello() {
    return HelloResponse.newBuilder().setMinVersion(1).setMaxVersion(1);
  }

  private static void respond(
      EmbeddedChannel channel, int correlation, HelloResponse.Builder hello) {
    channel.writeInbound(
        BrokerConnectionTest.responseFrame(Api.HELLO, correlation, hello.build(), 0));
  }
}
