package io.millrace.broker.api;

import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.protocol.message.PeerHelloRequest;
import java.util.function.Consumer;
import org.slf4j.LoggerFactory;

/** Route tables for tests that run a server without a broker. */
public final class TestRoutes {

  private TestRoutes() {}

  /** Returns a table that contains only the handshake. */
  public static Routes handshake(
      LocalBroker self,
      int maxFrameBytes,
      PeerCredentials credentials,
      Consumer<PeerHelloRequest> authorizer) {
    Routes routes = new Routes();
    var errors = new DeduplicatingErrorLog(LoggerFactory.getLogger(TestRoutes.class));
    new HandshakeApis(self, "original", maxFrameBytes, "test", credentials, authorizer, errors)
        .register(routes);
    return routes;
  }
}
