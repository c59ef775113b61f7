package io.millrace.tools.fault.torture.cluster;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.tools.FreePorts;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketException;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIf;

/** A proxy that injected nothing would let every torture run pass. */
@EnabledIf("io.millrace.tools.fault.torture.cluster.ClientProxy#isSupported")
class ClientProxyTest {

  @AutoClose private final ClientProxy proxy = new ClientProxy();
  @AutoClose private Socket client;
  @AutoClose private Socket broker;

  @BeforeEach
  void connect() throws IOException {
    int port = FreePorts.find(1);
    var forwarded = InetAddress.getByName(ClientProxy.forwarded(ClientProxy.BROKER_HOST));
    try (var listener = new ServerSocket(port, 1, forwarded)) {
      proxy.serve(1, ClientProxy.BROKER_HOST + ":" + port);
      client = new Socket("127.0.0.1", port);
      broker = listener.accept();
    }
    respond();
  }

  private void respond() throws IOException {
    broker.getOutputStream().write(7);
    assertThat(client.getInputStream().read()).isEqualTo(7);
  }

  @Test
  void resetsTheConnectionInsteadOfSomeResponse() {
    proxy.inject(Fault.CLIENT_RESET, 1);

    assertThatThrownBy(
            () -> {
              for (int i = 0; i < 1000; i++) {
                respond();
              }
            })
        .isInstanceOf(SocketException.class);
  }

  @Test
  void blackHoleDropsResponses() throws IOException {
    proxy.inject(Fault.CLIENT_BLACK_HOLE, 1);
    broker.getOutputStream().write(7);
    broker.close();

    assertThat(client.getInputStream().readAllBytes()).isEmpty();
  }

  @Test
  void faultsOfOtherBrokersHaveNoEffect() throws IOException {
    proxy.inject(Fault.CLIENT_BLACK_HOLE, 2);

    respond();
  }
}
