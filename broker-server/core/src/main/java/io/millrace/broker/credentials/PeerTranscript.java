package io.millrace.broker.credentials;

import com.google.protobuf.ByteString;
import io.millrace.protocol.message.PeerHelloRequest;
import io.millrace.protocol.message.PeerHelloResponse;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import java.security.MessageDigest;

/**
 * The handshake messages over which two brokers prove that they know the cluster secret.
 *
 * <p>Both sides contribute a nonce, which prevents replay. The proofs have different labels and
 * cover both broker ids, which prevents reflecting a proof or relaying it to a third broker.
 *
 * <p>The HMAC input is big-endian. Strings and byte arrays have an int32 length prefix.
 *
 * <pre>
 * label      "millrace peer initiator 1" or "millrace peer acceptor 1"
 * cluster    string
 * initiator  broker id int32, incarnation string, host string, port int32
 * acceptor   broker id int32, incarnation string
 * channel    int32
 * versions   min offered, max offered, chosen; int32 each
 * nonces     initiator's, acceptor's
 * </pre>
 *
 * @param acceptorId id of the broker that accepts the connection
 */
public record PeerTranscript(PeerHelloRequest hello, int acceptorId, PeerHelloResponse response) {

  private static final String INITIATOR = "millrace peer initiator 1";
  private static final String ACCEPTOR = "millrace peer acceptor 1";

  public byte[] initiatorProof(ClusterSecret secret) {
    return secret.hash(bytes(INITIATOR));
  }

  public byte[] acceptorProof(ClusterSecret secret) {
    return secret.hash(bytes(ACCEPTOR));
  }

  /** Compares in constant time, so that the duration does not reveal the expected proof. */
  public boolean isInitiatorProof(byte[] proof, ClusterSecret secret) {
    return MessageDigest.isEqual(proof, initiatorProof(secret));
  }

  /** Compares in constant time, like {@link #isInitiatorProof}. */
  public boolean isAcceptorProof(byte[] proof, ClusterSecret secret) {
    return MessageDigest.isEqual(proof, acceptorProof(secret));
  }

  private byte[] bytes(String label) {
    ByteBuf out = Unpooled.buffer();
    write(out, ByteString.copyFromUtf8(label));
    write(out, hello.getClusterIdBytes());
    out.writeInt(hello.getBrokerId());
    write(out, hello.getIncarnationBytes());
    write(out, hello.getHostBytes());
    out.writeInt(hello.getPort());
    out.writeInt(acceptorId);
    write(out, response.getIncarnationBytes());
    out.writeInt(hello.getChannelValue());
    out.writeInt(hello.getMinVersion()).writeInt(hello.getMaxVersion());
    out.writeInt(response.getVersion());
    write(out, hello.getNonce());
    write(out, response.getNonce());
    byte[] bytes = ByteBufUtil.getBytes(out);
    out.release();
    return bytes;
  }

  private static void write(ByteBuf out, ByteString value) {
    out.writeInt(value.size()).writeBytes(value.toByteArray());
  }
}
