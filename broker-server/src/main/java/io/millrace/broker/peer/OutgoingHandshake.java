package io.millrace.broker.peer;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.broker.security.ClusterSecret;
import io.millrace.broker.security.PeerTls;
import io.millrace.broker.security.PeerTranscript;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.MalformedFrameException;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.PeerHelloRequest;
import io.millrace.protocol.message.PeerHelloResponse;
import io.millrace.protocol.message.PeerProofRequest;
import io.millrace.protocol.message.PeerProofResponse;
import io.millrace.protocol.message.ResponseContext;
import io.netty.handler.ssl.SslHandler;
import java.net.InetSocketAddress;
import java.util.function.Consumer;
import java.util.function.Function;

/**
 * The initiator's side of the peer handshake: PEER_HELLO exchanges identities and nonces, and
 * PEER_PROOF exchanges proofs of the cluster secret.
 *
 * <p>Runs on the connection's event loop. Each check returns an error message, or null on success.
 */
final class OutgoingHandshake {

  /** Sends a handshake request. */
  interface Asker {
    void ask(ApiKind kind, Message request, PeerNetwork.ResponseHandler handler);
  }

  private static final int PROTOCOL_VERSION = 1;

  private final int brokerId;
  private final ClusterSecret secret;
  private final PeerNetwork.PeerCheck check;
  private final PeerHelloRequest hello;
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
            .setJoins(identity.joins().getAsBoolean())
            .setRegistrationIndex(identity.registrationIndex().getAsLong())
            .build();
  }

  /**
   * Starts the handshake.
   *
   * @param tlsOrNull if present, its certificate must identify the peer
   * @param ended called once with an error message, or with null on success
   */
  void begin(SslHandler tlsOrNull, Asker asker, Consumer<String> ended) {
    if (tlsOrNull == null) {
      exchange(asker, ended);
      return;
    }
    tlsOrNull
        .handshakeFuture()
        .addListener(
            done -> {
              String refusal = tlsRefusal(tlsOrNull, done.cause());
              if (refusal == null) {
                exchange(asker, ended);
              } else {
                ended.accept(refusal);
              }
            });
  }

  private String tlsRefusal(SslHandler tls, Throwable failureOrNull) {
    return failureOrNull == null
        ? PeerTls.checkName(PeerTls.peerNames(tls), brokerId)
        : "TLS handshake failed (%s); check peer.tls.* on both brokers"
            .formatted(PeerTls.rootCause(failureOrNull));
  }

  private void exchange(Asker asker, Consumer<String> ended) {
    asker.ask(
        ApiKind.PEER_HELLO,
        hello,
        answer(
            frame -> challenged(frame.header(PeerHelloResponse.parser())),
            refusal -> {
              if (refusal == null) {
                prove(asker, ended);
              } else {
                ended.accept(refusal);
              }
            }));
  }

  private void prove(Asker asker, Consumer<String> ended) {
    asker.ask(
        ApiKind.PEER_PROOF,
        proof(),
        answer(frame -> proven(frame.header(PeerProofResponse.parser())), ended));
  }

  private static PeerNetwork.ResponseHandler answer(
      Function<Frame, String> check, Consumer<String> ended) {
    return new PeerNetwork.ResponseHandler() {
      @Override
      public void onResponse(Frame frame) {
        String refusal;
        try {
          refusal = check.apply(frame);
        } catch (MalformedFrameException e) {
          refusal = "malformed handshake response: " + e.getMessage();
        } finally {
          frame.release();
        }
        ended.accept(refusal);
      }

      @Override
      public void onFailure(PeerRequestException failure) {
        ended.accept(failure.getMessage());
      }
    };
  }

  PeerHelloRequest hello() {
    return hello;
  }

  /** Checks the response to PEER_HELLO. */
  String challenged(PeerHelloResponse answer) {
    if (answer.getContext().hasError()) {
      return error(answer.getContext());
    }
    if (answer.getBrokerId() != brokerId) {
      return "found broker %s at the address of broker %s; correct cluster.brokers"
          .formatted(answer.getBrokerId(), brokerId);
    }
    if (answer.getNonce().size() != ClusterSecret.BYTES) {
      return "its nonce has " + answer.getNonce().size() + " bytes, not " + ClusterSecret.BYTES;
    }
    transcript = new PeerTranscript(hello, brokerId, answer);
    return null;
  }

  PeerProofRequest proof() {
    return PeerProofRequest.newBuilder()
        .setProof(ByteString.copyFrom(transcript.initiatorProof(secret)))
        .build();
  }

  /** Checks the response to PEER_PROOF. */
  String proven(PeerProofResponse answer) {
    if (answer.getContext().hasError()) {
      return error(answer.getContext());
    }
    if (!transcript.isAcceptorProof(answer.getProof().toByteArray(), secret)) {
      return "it does not know the secret of this cluster; give all brokers the same"
          + " cluster.secret.file";
    }
    // Checked last. If the local knowledge is stale, the peer has now learned this broker's address
    // and will connect with its newer registration.
    return check.refusal(brokerId, transcript.response().getIncarnation());
  }

  private static String error(ResponseContext context) {
    return context.getError().getText();
  }
}
