package io.millrace.broker.net;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.google.protobuf.ByteString;
import com.google.protobuf.CodedInputStream;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerTranscript;
import io.millrace.broker.jraft.RaftMessageType;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.FrameFormat;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.PeerHelloRequest;
import io.millrace.protocol.message.PeerHelloResponse;
import io.millrace.protocol.message.PeerProofRequest;
import io.millrace.protocol.message.PeerProofResponse;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledByteBufAllocator;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Arrays;

/** A blocking client that sends frames or arbitrary bytes. */
public final class RawClient implements AutoCloseable {

  static final int READ_TIMEOUT_MILLIS = 180_000;

  private final Socket socket;
  private final OutputStream out;
  private final DataInputStream in;

  /** One received response. */
  public record Response(int kindCode, int correlation, byte[] header, byte[] payload) {

    public <M extends Message> M header(Parser<M> parser) throws InvalidProtocolBufferException {
      return parser.parseFrom(header);
    }

    public ErrorInfo error() throws InvalidProtocolBufferException {
      return BareResponse.parseFrom(header).getContext().getError();
    }
  }

  public RawClient(InetSocketAddress address) throws IOException {
    this(address, 0);
  }

  /** Wraps a connected socket, such as a TLS socket. */
  public RawClient(Socket connected) throws IOException {
    socket = connected;
    socket.setSoTimeout(READ_TIMEOUT_MILLIS);
    out = socket.getOutputStream();
    in = new DataInputStream(socket.getInputStream());
  }

  /** A small receive buffer makes backpressure reach the broker quickly. */
  RawClient(InetSocketAddress address, int receiveBufferBytes) throws IOException {
    socket = new Socket();
    if (receiveBufferBytes > 0) {
      socket.setReceiveBufferSize(receiveBufferBytes);
    }
    socket.connect(address, READ_TIMEOUT_MILLIS);
    socket.setSoTimeout(READ_TIMEOUT_MILLIS);
    socket.setTcpNoDelay(true);
    out = socket.getOutputStream();
    in = new DataInputStream(socket.getInputStream());
  }

  public static byte[] frame(ApiKind kind, int correlation, Message header, byte[] payload) {
    ByteBuf frame =
        Frames.encode(
            UnpooledByteBufAllocator.DEFAULT,
            kind,
            false,
            correlation,
            header,
            Unpooled.wrappedBuffer(payload));
    try {
      return ByteBufUtil.getBytes(frame);
    } finally {
      frame.release();
    }
  }

  public void send(ApiKind kind, int correlation, Message header, byte... payload)
      throws IOException {
    write(frame(kind, correlation, header, payload));
  }

  public void write(byte[] bytes) throws IOException {
    out.write(bytes);
    out.flush();
  }

  /** Returns the next response. Like a broker, it skips the reports that a request is arriving. */
  public Response read() throws IOException {
    Response frame = readFrame();
    return frame.kindCode() == ApiKind.PEER_PING.code() && frame.correlation() == 0
        ? read()
        : frame;
  }

  /** Returns the next response or report. */
  Response readFrame() throws IOException {
    byte[] prefix = new byte[FrameFormat.PREFIX_BYTES];
    in.readFully(prefix);
    ByteBuffer fields = ByteBuffer.wrap(prefix);
    if (fields.getShort() != FrameFormat.MAGIC || fields.get() != FrameFormat.VERSION) {
      throw new IOException("no response frame: " + Arrays.toString(prefix));
    }
    boolean isResponse = fields.get() == FrameFormat.FLAG_RESPONSE;
    int kind = fields.getShort();
    int correlation = fields.getInt();
    byte[] body = new byte[fields.getInt()];
    in.readFully(body);
    if (!isResponse && kind != ApiKind.PEER_PING.code()) {
      throw new IOException("an unexpected request of kind " + kind);
    }
    CodedInputStream parser = CodedInputStream.newInstance(body);
    byte[] header = parser.readByteArray();
    byte[] payload = Arrays.copyOfRange(body, parser.getTotalBytesRead(), body.length);
    return new Response(kind, correlation, header, payload);
  }

  boolean hasInput() throws IOException {
    return in.available() > 0;
  }

  /** Sends HELLO and returns the response. */
  public Response hello() throws IOException {
    send(ApiKind.HELLO, 1, HelloRequest.newBuilder().setMinVersion(1).setMaxVersion(1).build());
    return read();
  }

  /** Builds a PEER_HELLO with a fresh nonce. */
  public static PeerHelloRequest peerHelloOf(String clusterId, int brokerId) {
    return PeerHelloRequest.newBuilder()
        .setClusterId(clusterId)
        .setBrokerId(brokerId)
        .setIncarnation("incarnation-" + brokerId)
        .setHost("127.0.0.1")
        .setPort(1)
        .setMinVersion(1)
        .setMaxVersion(1)
        .setNonce(ByteString.copyFrom(ClusterSecret.nonce()))
        .build();
  }

  /** Computes the proof for a challenge. */
  public static PeerProofRequest proofOf(
      PeerHelloRequest hello, PeerHelloResponse reply, ClusterSecret secret) {
    PeerTranscript transcript = new PeerTranscript(hello, reply.getBrokerId(), reply);
    return PeerProofRequest.newBuilder()
        .setProof(ByteString.copyFrom(transcript.initiatorProof(secret)))
        .build();
  }

  /** Performs the broker handshake. Returns the PEER_HELLO response or the first error. */
  public Response peerHello(String clusterId, int brokerId, ClusterSecret secret)
      throws IOException {
    PeerHelloRequest hello = peerHelloOf(clusterId, brokerId);
    send(ApiKind.PEER_HELLO, 1, hello);
    Response challenge = read();
    if (challenge.error().getCode() != 0) {
      return challenge;
    }
    PeerHelloResponse response = challenge.header(PeerHelloResponse.parser());
    send(ApiKind.PEER_PROOF, 2, proofOf(hello, response, secret));
    Response proof = read();
    if (proof.error().getCode() != 0) {
      return proof;
    }
    byte[] theirs = proof.header(PeerProofResponse.parser()).getProof().toByteArray();
    if (!new PeerTranscript(hello, response.getBrokerId(), response)
        .isAcceptorProof(theirs, secret)) {
      throw new IOException("the proof of broker " + response.getBrokerId() + " is wrong");
    }
    return challenge;
  }

  /** Reads text until the broker closes the connection. */
  public String readToEnd() throws IOException {
    return new String(in.readAllBytes(), UTF_8);
  }

  /** Returns whether the broker closes the connection within the read timeout. */
  public boolean isClosed() throws IOException {
    try {
      return in.read() < 0;
    } catch (java.net.SocketException | javax.net.ssl.SSLException broken) {
      return true;
    }
  }

  @Override
  public void close() throws IOException {
    socket.close();
  }

  /** Returns the payload of a RAFT frame with one request for a vote in a very high term. */
  public static byte[] vote(String group) throws IOException {
    var payload = new ByteArrayOutputStream();
    payload.write(new byte[] {0, (byte) RaftMessageType.REQUEST_VOTE.code(), 0});
    RequestVoteRequest.newBuilder()
        .setGroupId(group)
        .setServerId("b2:0")
        .setPeerId("b1:0")
        .setTerm(1_000_000)
        .setLastLogTerm(0)
        .setLastLogIndex(0)
        .setPreVote(false)
        .build()
        .writeDelimitedTo(payload);
    return payload.toByteArray();
  }
}
