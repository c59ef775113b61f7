package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.embedded.ClusterFixture;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Collections;
import java.util.Set;
import javax.security.auth.callback.NameCallback;
import javax.security.auth.callback.PasswordCallback;
import javax.security.sasl.SaslClient;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.message.OffsetFetchResponseData;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslAuthenticateResponseData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.RequestUtils;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.scram.internals.ScramSaslClient;
import org.awaitility.core.ConditionFactory;

/** A connection that sends single Kafka requests, without the checks and retries of a client. */
public final class KafkaSocket implements AutoCloseable {
  /** Later versions of Fetch have topic ids instead of names. */
  static final short LAST_FETCH_BY_NAME = 12;

  private static final Set<Errors> TRANSIENT =
      Set.of(
          Errors.NOT_LEADER_OR_FOLLOWER,
          Errors.LEADER_NOT_AVAILABLE,
          Errors.NOT_COORDINATOR,
          Errors.COORDINATOR_NOT_AVAILABLE,
          Errors.COORDINATOR_LOAD_IN_PROGRESS,
          Errors.OFFSET_NOT_AVAILABLE,
          Errors.CONCURRENT_TRANSACTIONS,
          Errors.NOT_ENOUGH_REPLICAS);

  private final Socket socket;

  /** Connects without TLS. */
  public KafkaSocket(ClusterFixture cluster, int broker) throws IOException {
    this(cluster.broker(broker).kafkaAddress().port());
  }

  public KafkaSocket(int port) throws IOException {
    socket = new Socket("127.0.0.1", port);
    socket.setSoTimeout(60_000);
    socket.setTcpNoDelay(true);
  }

  public KafkaSocket(ClusterFixture secure) throws Exception {
    int port = secure.broker(1).kafkaAddress().port();
    socket = secure.sslContext().getSocketFactory().createSocket("127.0.0.1", port);
    socket.setSoTimeout((int) ClusterFixture.WAIT_MILLIS);
    socket.setTcpNoDelay(true);
  }

  /** Logs in with Kafka's own SCRAM client. After handshake version 0, tokens have no header. */
  public KafkaSocket login(String user, String password, int handshakeVersion) throws Exception {
    call(new SaslHandshakeRequestData().setMechanism("SCRAM-SHA-256"), handshakeVersion);
    SaslClient scram =
        new ScramSaslClient(
            ScramMechanism.SCRAM_SHA_256,
            callbacks -> {
              if (callbacks[0] instanceof NameCallback name) {
                name.setName(user);
              } else if (callbacks[0] instanceof PasswordCallback secret) {
                secret.setPassword(password.toCharArray());
              }
            });
    byte[] token = scram.evaluateChallenge(new byte[0]);
    while (!scram.isComplete()) {
      token =
          scram.evaluateChallenge(
              handshakeVersion == 0 ? exchange(ByteBuffer.wrap(token)) : authenticate(token));
    }
    return this;
  }

  byte[] authenticate(byte[] token) throws IOException {
    var response =
        (SaslAuthenticateResponseData)
            call(new SaslAuthenticateRequestData().setAuthBytes(token), 2).data();
    Errors.forCode(response.errorCode()).maybeThrow();
    return response.authBytes();
  }

  public AbstractResponse call(ApiMessage body, int version) throws IOException {
    var header = new RequestHeader(ApiKeys.forId(body.apiKey()), (short) version, "test", 0);
    ByteBuffer request =
        RequestUtils.serialize(header.data(), header.headerVersion(), body, (short) version);
    return AbstractResponse.parseResponse(ByteBuffer.wrap(exchange(request)), header);
  }

  /** Repeats a request while its response has an error that any client would retry. */
  AbstractResponse callUntilFinal(ApiMessage body, int version) {
    return eventually()
        .until(
            () -> call(body, version),
            response -> Collections.disjoint(response.errorCounts().keySet(), TRANSIENT));
  }

  /** Returns the id of a topic, or a random one if the topic does not exist. */
  Uuid topicId(String topic) throws IOException {
    var response = (MetadataResponseData) call(KafkaMessages.metadata(topic, false), 12).data();
    Uuid id = response.topics().iterator().next().topicId();
    return id.equals(Uuid.ZERO_UUID) ? Uuid.randomUuid() : id;
  }

  /** Returns a group's offset in partition 0, or -1, once no transaction can change it. */
  long stableOffset(String group, String topic) {
    var request = KafkaMessages.fetchOffsets(group, topic, 0).setRequireStable(true);
    AbstractResponse response =
        eventually()
            .until(() -> call(request, 7), each -> KafkaTransactor.errorOf(each) == Errors.NONE);
    var offsets = (OffsetFetchResponseData) response.data();
    return offsets.topics().get(0).partitions().get(0).committedOffset();
  }

  /** Sends a request, to which the broker must respond by closing the connection. */
  void assertClosedBy(ApiMessage body, int version) {
    assertThatThrownBy(() -> call(body, version))
        .isInstanceOf(IOException.class)
        .isNotInstanceOf(SocketTimeoutException.class);
  }

  /** Polls often, and in the caller's thread, because sockets and consumers are not thread-safe. */
  static ConditionFactory eventually() {
    return await()
        .pollDelay(Duration.ZERO)
        .pollInterval(Duration.ofMillis(2))
        .pollInSameThread()
        .atMost(Duration.ofMinutes(1));
  }

  private byte[] exchange(ByteBuffer bytes) throws IOException {
    socket
        .getOutputStream()
        .write(ByteBuffer.allocate(4 + bytes.limit()).putInt(bytes.limit()).put(bytes).array());
    var in = new DataInputStream(socket.getInputStream());
    return in.readNBytes(in.readInt());
  }

  @Override
  public void close() throws IOException {
    socket.close();
  }
}
