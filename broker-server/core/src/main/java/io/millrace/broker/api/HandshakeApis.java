package io.millrace.broker.api;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.credentials.PeerTls;
import io.millrace.broker.credentials.PeerTranscript;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.ClientIds;
import io.millrace.protocol.frame.FrameFormat;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.PeerHelloRequest;
import io.millrace.protocol.message.PeerHelloResponse;
import io.millrace.protocol.message.PeerProofRequest;
import io.millrace.protocol.message.PeerProofResponse;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Handles the first requests of a connection: HELLO from a client, or PEER_HELLO and PEER_PROOF
 * from a broker.
 *
 * <p>Brokers authenticate each other by challenge and response with the cluster secret. The
 * initiator sends its proof first, so an attacker receives nothing derived from the secret.
 *
 * @param authorizer decides whether a broker that knows the secret may connect, and throws {@link
 *     RejectedException} to deny it. It must not block.
 */
public record HandshakeApis(
    LocalBroker self,
    String instance,
    int maxFrameBytes,
    String version,
    PeerCredentials credentials,
    Consumer<PeerHelloRequest> authorizer,
    DeduplicatingErrorLog errors) {

  public void register(Routes routes) {
    routes.add(ApiKind.HELLO, this::hello);
    routes.add(ApiKind.PEER_HELLO, this::peerHello);
    routes.add(ApiKind.PEER_PROOF, this::peerProof);
  }

  private void hello(RequestContext request, Responder responder) {
    HelloRequest hello = request.header(HelloRequest.parser());
    checkVersion(hello.getMinVersion(), hello.getMaxVersion());
    boolean loginRequired = request.connection().requiresLogin();
    if (conflict(hello.getClusterInstance(), instance)) {
      // The instance is usually a path, which an anonymous client of a secure broker must not see.
      rejectCluster(responder, hello.getClusterInstance(), loginRequired ? "another" : instance);
      return;
    }
    if (conflict(hello.getClusterId(), self.clusterId())) {
      rejectCluster(responder, hello.getClusterId(), self.clusterId());
      return;
    }
    if (!hello.getDialedHost().isEmpty()) {
      request.connection().setDialedAddress(dialedAddress(hello));
    }
    request.connection().activity().setClient("native", hello.getContext().getClientId());
    request.connection().activity().setSoftware(hello.getClientName());
    if (hello.getContext().getClientId().equals(ClientIds.STATUS)) {
      request.connection().markAsStatusClient();
    }
    if (!loginRequired) {
      try {
        request.connection().acceptClient();
      } catch (RejectedException e) {
        responder.failAndClose(e.code(), e.text());
        return;
      }
    }
    responder.respond(
        HelloResponse.newBuilder()
            .setClusterId(self.clusterId())
            .setBrokerId(self.id())
            .setMinVersion(FrameFormat.VERSION)
            .setMaxVersion(FrameFormat.VERSION)
            .setMaxFrameBytes(maxFrameBytes)
            .setFeatureLevel(MetadataState.MAX_FEATURE_LEVEL)
            .setBrokerVersion(version)
            .setLoginRequired(loginRequired)
            .build());
  }

  private static HostPort dialedAddress(HelloRequest hello) {
    try {
      return new HostPort(hello.getDialedHost(), hello.getDialedPort());
    } catch (IllegalArgumentException e) {
      throw RequestLimits.malformed(
          "Invalid dialed address: %s:%d", hello.getDialedHost(), hello.getDialedPort());
    }
  }

  private static boolean conflict(String expected, String actual) {
    return !expected.isEmpty() && !actual.isEmpty() && !expected.equals(actual);
  }

  private static void rejectCluster(Responder responder, String expected, String actual) {
    responder.failAndClose(
        ErrorCode.CLUSTER_MISMATCH,
        "Expected cluster %s, but the broker belongs to %s. Check the bootstrap addresses"
            .formatted(expected, actual));
  }

  private void peerHello(RequestContext request, Responder responder) {
    PeerHelloRequest hello = request.header(PeerHelloRequest.parser());
    try {
      checkVersion(hello.getMinVersion(), hello.getMaxVersion());
      checkIdentity(hello);
      checkCredentials(hello.getBrokerId(), request.connection().certificateNames());
    } catch (RejectedException e) {
      responder.failAndClose(e.code(), e.text());
      return;
    }
    PeerHelloResponse response =
        PeerHelloResponse.newBuilder()
            .setBrokerId(self.id())
            .setIncarnation(self.incarnation().toString())
            .setVersion(FrameFormat.VERSION)
            .setNonce(ByteString.copyFrom(ClusterSecret.nonce()))
            .build();
    request.connection().challengePeer(new PeerTranscript(hello, self.id(), response));
    responder.respond(response);
  }

  private void peerProof(RequestContext request, Responder responder) {
    Connection connection = request.connection();
    // Only a challenged connection may send PEER_PROOF, and only a broker with a secret challenges.
    PeerTranscript challenge = requireNonNull(connection.takeChallenge());
    ClusterSecret secret = requireNonNull(credentials.secret());
    int peer = challenge.hello().getBrokerId();
    byte[] proof = request.header(PeerProofRequest.parser()).getProof().toByteArray();
    try {
      if (!challenge.isInitiatorProof(proof, secret)) {
        throw new RejectedException(
            ErrorCode.UNAUTHENTICATED,
            "Broker %d has the wrong cluster secret. Use the same cluster.secret.file everywhere",
            peer);
      }
      authorizer.accept(challenge.hello());
    } catch (RejectedException e) {
      // An unauthenticated id must not be part of the key, or an attacker could use up all keys.
      String key = e.code() == ErrorCode.UNAUTHENTICATED ? "PEER_PROOF" : e.code() + " " + peer;
      errors.recordEvent(key, "Rejected " + connection.remote() + ": " + e.text());
      responder.failAndClose(e.code(), e.text());
      return;
    }
    connection.acceptPeer(peer);
    ByteString ownProof = ByteString.copyFrom(challenge.acceptorProof(secret));
    responder.respond(PeerProofResponse.newBuilder().setProof(ownProof).build());
  }

  private static void checkVersion(int min, int max) {
    if (min > FrameFormat.VERSION || max < FrameFormat.VERSION) {
      throw new RejectedException(
          ErrorCode.UNSUPPORTED_VERSION,
          "Protocol versions %d..%d are not supported. Use version %d",
          min,
          max,
          FrameFormat.VERSION);
    }
  }

  private void checkIdentity(PeerHelloRequest hello) {
    if (!hello.getClusterId().equals(self.clusterId())) {
      throw new RejectedException(
          ErrorCode.CLUSTER_MISMATCH,
          "Broker %d of cluster %s connected to broker %d of cluster %s. Check cluster.brokers",
          hello.getBrokerId(),
          hello.getClusterId(),
          self.id(),
          self.clusterId());
    }
    if (hello.getBrokerId() == self.id()) {
      throw new RejectedException(
          ErrorCode.REJECTED,
          "Two brokers have id %d (incarnations %s and %s). Change one broker.id",
          self.id(),
          hello.getIncarnation(),
          self.incarnation());
    }
    if (hello.getBrokerId() < 1) {
      throw RequestLimits.malformed("Broker id %d must be at least 1", hello.getBrokerId());
    }
    if (hello.getNonce().size() != ClusterSecret.BYTES) {
      throw RequestLimits.malformed(
          "Nonce has %d bytes, expected %d", hello.getNonce().size(), ClusterSecret.BYTES);
    }
  }

  private void checkCredentials(int peer, @Nullable Set<String> certificateNames) {
    if (credentials.secret() == null) {
      throw new RejectedException(
          ErrorCode.UNAUTHENTICATED,
          "Broker %d has no cluster secret and accepts no peers. Set cluster.secret.file",
          self.id());
    }
    if (credentials.requiresTls()) {
      Status status =
          certificateNames == null
              ? Failure.rejected("TLS is required between brokers. Set peer.tls.* on every broker")
              : PeerTls.checkName(certificateNames, peer);
      if (status instanceof Failure error) {
        throw new RejectedException(
            ErrorCode.UNAUTHENTICATED, "Broker %d: %s", peer, error.message());
      }
    }
  }
}
