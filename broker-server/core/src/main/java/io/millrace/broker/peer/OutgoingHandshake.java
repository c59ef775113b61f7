package io.millrace.broker.peer;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerTls;
import io.millrace.broker.credentials.PeerTranscript;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.PeerHelloRequest;
import io.millrace.protocol.message.PeerHelloResponse;
import io.millrace.protocol.message.PeerProofRequest;
import io.millrace.protocol.message.PeerProofResponse;
import io.netty.handler.ssl.SslHandler;
import java.net.InetSocketAddress;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * The initiator's side of the peer handshake: PEER_HELLO exchanges identities and nonces, and
 * PEER_PROOF exchanges proofs of the cluster secret.
 *
 * <p>Runs on the connection's event loop. Each check returns a {@link Status}.
 */
final class OutgoingHandshake {

  /** Sends a handshake request. */
  interface Sender {
    void send(ApiKind kind, Message request, PeerNetwork.ResponseHandler handler);
  }

  private static final int PROTOCOL_VERSION = 1;

  private final int brokerId;
  private final ClusterSecret secret;
  private final PeerNetwork.PeerCheck check;
  private final PeerHelloRequest hello;

  @SuppressWarnings("NullAway.Init") // Set by onHelloResponse.
  private PeerTranscript transcript;

  OutgoingHandshake(
      PeerNetwork.LocalIdentity identity,
      int brokerId,
      PeerChannel channel,
      ClusterSecret secret,
      PeerNetwork.PeerCheck check) {
    this.brokerId = brokerId;
    this.secret = secret;
    this.check = check;
    InetSocketAddress advertised = identity.advertised().get();
    hello =
        PeerHelloRequest.newBuilder()
            .setClusterId(identity.clusterId())
            .setBrokerId(identity.brokerId())
            .setIncarnation(identity.incarnation())
            .setHost(advertised.getHostString())
            .setPort(advertised.getPort())
            .setChannel(channel)
            .setMinVersion(PROTOCOL_VERSION)
            .setMaxVersion(PROTOCOL_VERSION)
            .setNonce(ByteString.copyFrom(ClusterSecret.nonce()))
            .setKnowsNoCluster(!check.knowsCluster())
            .setReceiverIncarnation(check.incarnationOf(brokerId))
            .setJoins(identity.joins().getAsBoolean())
            .setRegistrationIndex(identity.registrationIndex().getAsLong())
            .build();
  }

  /**
   * Starts the handshake.
   *
   * @param tls if present, its certificate must identify the peer
   * @param onComplete called once
   */
  void begin(@Nullable SslHandler tls, Sender sender, Consumer<Status> onComplete) {
    if (tls == null) {
      exchange(sender, onComplete);
      return;
    }
    tls.handshakeFuture()
        .addListener(
            done -> {
              Status status = checkTls(tls, done.cause());
              if (status.isOk()) {
                exchange(sender, onComplete);
              } else {
                onComplete.accept(status);
              }
            });
  }

  private Status checkTls(SslHandler tls, @Nullable Throwable failure) {
    return failure == null
        ? PeerTls.checkName(PeerTls.peerNames(tls), brokerId)
        : Failure.rejected(
            "TLS handshake failed (%s); check peer.tls.* on both brokers"
                .formatted(PeerTls.rootCause(failure)));
  }

  private void exchange(Sender sender, Consumer<Status> onComplete) {
    sender.send(
        ApiKind.PEER_HELLO,
        hello,
        handler(
            frame -> onHelloResponse(frame.header(PeerHelloResponse.parser())),
            status -> {
              if (status.isOk()) {
                prove(sender, onComplete);
              } else {
                onComplete.accept(status);
              }
            }));
  }

  private void prove(Sender sender, Consumer<Status> onComplete) {
    sender.send(
        ApiKind.PEER_PROOF,
        proof(),
        handler(frame -> onProofResponse(frame.header(PeerProofResponse.parser())), onComplete));
  }

  private static PeerNetwork.ResponseHandler handler(
      Function<Frame, Status> check, Consumer<Status> onComplete) {
    return new PeerNetwork.ResponseHandler() {
      @Override
      public void onResponse(Frame frame) {
        Status status;
        try {
          status = check.apply(frame);
        } catch (MalformedFrameException e) {
          status = Failure.rejected("malformed handshake response: " + e.getMessage());
        } finally {
          frame.release();
        }
        onComplete.accept(status);
      }

      @Override
      public void onFailure(PeerRequestException failure) {
        onComplete.accept(new Failure(failure.code(), failure.text()));
      }
    };
  }

  PeerHelloRequest hello() {
    return hello;
  }

  /** Checks the response to PEER_HELLO. */
  Status onHelloResponse(PeerHelloResponse response) {
    if (response.getContext().hasError()) {
      return Failure.rejected(response.getContext().getError().getText());
    }
    if (response.getBrokerId() != brokerId) {
      return Failure.rejected(
          "found broker %s at the address of broker %s; correct cluster.brokers"
              .formatted(response.getBrokerId(), brokerId));
    }
    if (response.getNonce().size() != ClusterSecret.BYTES) {
      return Failure.rejected(
          "its nonce has " + response.getNonce().size() + " bytes, not " + ClusterSecret.BYTES);
    }
    transcript = new PeerTranscript(hello, brokerId, response);
    return Status.OK;
  }

  PeerProofRequest proof() {
    return PeerProofRequest.newBuilder()
        .setProof(ByteString.copyFrom(transcript.initiatorProof(secret)))
        .build();
  }

  /** Checks the response to PEER_PROOF. */
  Status onProofResponse(PeerProofResponse response) {
    if (response.getContext().hasError()) {
      return Failure.rejected(response.getContext().getError().getText());
    }
    if (!transcript.isAcceptorProof(response.getProof().toByteArray(), secret)) {
      return Failure.rejected(
          "it does not know the secret of this cluster; give all brokers the same"
              + " cluster.secret.file");
    }
    // Checked last. If the local knowledge is stale, the peer has now learned this broker's address
    // and will connect with its newer registration.
    return check.checkIncarnation(brokerId, transcript.response().getIncarnation());
  }
}
