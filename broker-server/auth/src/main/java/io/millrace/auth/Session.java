package io.millrace.auth;

import static java.util.Objects.requireNonNull;

import io.millrace.auth.message.UserImage;
import io.millrace.broker.api.Connection;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.auth.Scram;
import java.util.HexFormat;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/** The login state of one connection. */
public final class Session {

  /** The SASL mechanism that logs in with the client certificate (RFC 4422, appendix A). */
  public static final String EXTERNAL = "EXTERNAL";

  /** Unanswered requests in which the user changes itself. They postpone a disconnect. */
  final AtomicInteger ownChanges = new AtomicInteger();

  private final Authenticator authenticator;
  private final Authorizer authorizer;
  private final Connection connection;
  private @Nullable ScramExchange exchange;
  private volatile long revocations;
  private volatile @Nullable Principal principal;

  Session(Authenticator authenticator, Authorizer authorizer, Connection connection) {
    this.authenticator = authenticator;
    this.authorizer = authorizer;
    this.connection = connection;
  }

  /** Returns the user, or null before the login. Thread-safe. */
  public @Nullable Principal principal() {
    return principal;
  }

  /**
   * Runs one SASL step on the connection's event loop, and returns the data for the client. The
   * login is complete once there is a {@link #principal}.
   *
   * @throws RejectedException if the login fails, or the user has too many connections. The caller
   *     must close the connection.
   */
  public String authenticate(String mechanism, String data) {
    if (principal != null) {
      throw new RejectedException(
          ErrorCode.UNAUTHENTICATED, "The connection has already logged in");
    }
    if (mechanism.equals(EXTERNAL)) {
      accept(
          authenticator.loginWithCertificate(
              connection.certificatePrincipal(), connection.address()));
      return "";
    }
    if (!Scram.MECHANISMS.contains(mechanism)) {
      throw new RejectedException(
          ErrorCode.UNAUTHENTICATED, "Unsupported mechanism. Use one of %s", Scram.MECHANISMS);
    }
    if (exchange == null) {
      exchange = new ScramExchange(data, HexFormat.of().formatHex(ClusterSecret.nonce()));
      return exchange.challenge(authenticator.challenge(exchange.user(), mechanism));
    }
    accept(
        authenticator.loginWithProof(
            exchange.user(),
            connection.address(),
            mechanism,
            credential -> requireNonNull(exchange).verify(data, credential)));
    return exchange.serverFinal();
  }

  /**
   * Logs in with SASL PLAIN (RFC 4616). The future fails as {@link #authenticate} throws.
   *
   * @param hashing checks the password, which takes too long for the event loop
   */
  public CompletableFuture<Void> authenticatePlain(String data, @Nullable Executor hashing) {
    String[] fields = data.split("\0", -1); // The user to act as, the user and the password.
    if (principal != null
        || fields.length != 3
        || !(fields[0].isEmpty() || fields[0].equals(fields[1]))) {
      return CompletableFuture.failedFuture(
          new RejectedException(
              ErrorCode.UNAUTHENTICATED,
              "Invalid PLAIN message. Acting as another user is not supported"));
    }
    return CompletableFuture.supplyAsync(
            () -> authenticator.login(fields[1], fields[2].toCharArray(), connection.address()),
            hashing)
        .thenAcceptAsync(this::accept, connection.eventLoop());
  }

  private void accept(Principal user) {
    revocations = revocationsOf(user);
    connection.acceptUser(authorizer.accountOf(user));
    connection.activity().setUser(user.name());
    principal = user;
  }

  /** Closes the connection, and so ends its long polls, if the user has lost any right. */
  void closeIfRevoked() {
    if (principal != null && ownChanges.get() == 0 && revocationsOf(principal) != revocations) {
      connection.disconnect();
    }
  }

  private long revocationsOf(Principal user) {
    UserImage current = authorizer.userOf(user);
    return current == null ? -1 : current.getRevocations();
  }
}
