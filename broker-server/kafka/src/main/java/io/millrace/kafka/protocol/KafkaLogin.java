package io.millrace.kafka.protocol;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.CompletableFuture.completedFuture;

import io.millrace.auth.Authenticator;
import io.millrace.auth.Authorizer;
import io.millrace.auth.Session;
import io.millrace.broker.api.Connection;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.auth.Scram;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.stream.Stream;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslAuthenticateResponseData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.message.SaslHandshakeResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.jspecify.annotations.Nullable;

/**
 * Identifies the users of Kafka connections. A client selects SCRAM or PLAIN with SaslHandshake,
 * and then sends its tokens in SaslAuthenticate requests (KIP-152). A client that skips SASL is
 * identified by its certificate. Each connection has one attempt.
 *
 * <p>Methods run on the event loop of the given connection.
 */
public final class KafkaLogin {
  private static final String PLAIN = "PLAIN";
  private static final Set<ApiKeys> BEFORE_LOGIN =
      Set.of(ApiKeys.API_VERSIONS, ApiKeys.SASL_HANDSHAKE, ApiKeys.SASL_AUTHENTICATE);

  /** After version 0 of the handshake, the tokens are bare frames without a request header. */
  private record Handshake(String mechanism, boolean bareTokens) {
    static final Handshake ENDED = new Handshake("", false);
  }

  private final Authorizer authorizer;
  private final Authenticator authenticator;
  private final @Nullable Executor hashing;
  private final List<String> mechanisms;
  private final Map<Connection, Handshake> handshakes = new ConcurrentHashMap<>();

  /**
   * The authenticator may be null if the authorizer is disabled.
   *
   * @param hashing checks plain passwords. Null disables PLAIN, which must not be used without TLS.
   */
  public KafkaLogin(
      Authorizer authorizer, Authenticator authenticator, @Nullable Executor hashing) {
    this.authorizer = authorizer;
    this.authenticator = authenticator;
    this.hashing = hashing;
    mechanisms =
        hashing == null
            ? Scram.MECHANISMS
            : Stream.concat(Scram.MECHANISMS.stream(), Stream.of(PLAIN)).toList();
  }

  void register(ApiTable apis) {
    if (authorizer.enabled()) {
      apis.add(ApiKeys.SASL_HANDSHAKE, 0, 1, this::handshake);
      apis.add(ApiKeys.SASL_AUTHENTICATE, 0, 2, this::authenticate);
    } else {
      String reason = "This listener has no logins. Use PLAINTEXT or SSL";
      apis.addRejected(ApiKeys.SASL_HANDSHAKE, 0, 1, Errors.ILLEGAL_SASL_STATE, reason);
      apis.addRejected(ApiKeys.SASL_AUTHENTICATE, 0, 2, Errors.ILLEGAL_SASL_STATE, reason);
    }
  }

  /**
   * Returns the sender of a request, or throws {@link CloseConnectionException} if it lacks a
   * login.
   */
  Caller identify(Connection connection, ApiKeys api) {
    if (!authorizer.enabled() || BEFORE_LOGIN.contains(api)) {
      return new Caller(authorizer, null, api);
    }
    Session session = authenticator.session(connection);
    if (session.principal() == null) {
      if (handshakes.containsKey(connection) || connection.certificatePrincipal() == null) {
        authorizer.logDenial(null, api.name + " from " + connection.remote() + " needs a login");
        throw new CloseConnectionException(
            "the client has not logged in. Check its security.protocol");
      }
      try {
        session.authenticate(Session.EXTERNAL, "");
      } catch (RejectedException e) {
        throw new CloseConnectionException(e.text());
      }
    }
    return new Caller(authorizer, session.principal(), api);
  }

  private CompletableFuture<SaslHandshakeResponseData> handshake(
      KafkaRequest<SaslHandshakeRequestData> request) {
    Connection connection = request.connection();
    String mechanism = request.data().mechanism();
    var response = new SaslHandshakeResponseData().setMechanisms(mechanisms);
    if (!mechanisms.contains(mechanism)) {
      return completedFuture(response.setErrorCode(Errors.UNSUPPORTED_SASL_MECHANISM.code()));
    }
    if (handshakes.putIfAbsent(connection, new Handshake(mechanism, request.version() == 0))
        != null) {
      throw Errors.ILLEGAL_SASL_STATE.exception();
    }
    connection.onClose(() -> handshakes.remove(connection));
    return completedFuture(response);
  }

  private CompletableFuture<SaslAuthenticateResponseData> authenticate(
      KafkaRequest<SaslAuthenticateRequestData> request) {
    return step(request.connection(), ByteBuffer.wrap(request.data().authBytes()))
        .thenApply(new SaslAuthenticateResponseData()::setAuthBytes);
  }

  boolean expectsBareToken(Connection connection) {
    return authorizer.enabled() && handshakes.getOrDefault(connection, Handshake.ENDED).bareTokens;
  }

  /** Checks a SASL token and returns the next one for the client. */
  CompletableFuture<byte[]> step(Connection connection, ByteBuffer token) {
    return completedFuture(UTF_8.decode(token).toString())
        .thenCompose(data -> step(connection, data))
        .handle(
            (next, failure) -> {
              if (failure == null) {
                return next.getBytes(UTF_8);
              }
              if (!(failure.getCause() instanceof RejectedException e)) {
                throw new CompletionException(failure.getCause());
              }
              // Clients give up after any SASL error, but retry after a disconnect.
              throw e.code() == ErrorCode.UNAUTHENTICATED
                  ? Errors.SASL_AUTHENTICATION_FAILED.exception(e.text())
                  : new CloseConnectionException(e.text());
            });
  }

  private CompletableFuture<String> step(Connection connection, String data) {
    // The exchange ends with this step, unless the step succeeds and needs another one.
    Handshake handshake = handshakes.replace(connection, Handshake.ENDED);
    if (handshake == null || handshake.equals(Handshake.ENDED)) {
      throw Errors.ILLEGAL_SASL_STATE.exception(
          "No login is in progress. Reconnect and send SaslHandshake");
    }
    Session session = authenticator.session(connection);
    if (handshake.mechanism.equals(PLAIN)) {
      return session.authenticatePlain(data, hashing).thenApply(done -> "");
    }
    String next = session.authenticate(handshake.mechanism, data);
    if (session.principal() == null) {
      handshakes.replace(connection, handshake);
    }
    return completedFuture(next);
  }
}
