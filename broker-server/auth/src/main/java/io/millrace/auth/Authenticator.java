package io.millrace.auth;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.ongres.scram.common.ScramFunctions;
import com.ongres.scram.common.ScramMechanism;
import io.millrace.auth.message.UserImage;
import io.millrace.broker.api.Connection;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.message.ScramCredential;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * Verifies the logins of all listeners, and tracks the sessions of open connections. Thread-safe.
 *
 * <p>A failed login throws {@link RejectedException}. Its code is UNAUTHENTICATED, or the retriable
 * NOT_READY if this broker does not know the users yet.
 */
public final class Authenticator {

  private final UserDirectory directory;
  private final Authorizer authorizer;
  private final LoginLimiter limiter;
  private final Map<Connection, Session> sessions = new ConcurrentHashMap<>();

  public Authenticator(
      BrokerConfig config,
      UserDirectory directory,
      Authorizer authorizer,
      LongSupplier clockMillis) {
    this.directory = directory;
    this.authorizer = authorizer;
    limiter = new LoginLimiter(config.get(AuthExtension.MAX_FAILED_LOGINS), clockMillis);
  }

  /** Starts the session of a new connection. */
  public void open(Connection connection) {
    sessions.put(connection, new Session(this, authorizer, connection));
    connection.onClose(() -> sessions.remove(connection));
  }

  /** Returns the session of a connection. A closed connection is anonymous. */
  public Session session(Connection connection) {
    Session session = sessions.get(connection);
    return session != null ? session : new Session(this, authorizer, connection);
  }

  /** Disconnects the users that were deleted, have a new password or have lost an ACL. */
  public void closeRevokedSessions() {
    sessions.values().forEach(Session::closeIfRevoked);
  }

  /** Checks a plain password. It hashes for milliseconds, so do not call it on an event loop. */
  public Principal login(String name, char[] password, InetAddress address) {
    // Kafka's tools set a password for only one mechanism.
    UserImage user =
        directory.current().byName().getOrDefault(name, UserImage.getDefaultInstance());
    List<ScramCredential> stored = user.getCredentials().getScramList();
    String mechanism = stored.isEmpty() ? Scram.SHA_256 : stored.get(0).getMechanism();
    return login(
        name,
        address,
        mechanism,
        credential -> matches(password, credential),
        users -> fingerprint(users, password));
  }

  /** Identifies a wrong password without keeping it. */
  private static Object fingerprint(Users users, char[] password) {
    byte[] secret = users.nonces().get(0).toByteArray();
    byte[] bytes = String.valueOf(password).getBytes(StandardCharsets.UTF_8);
    return ByteString.copyFrom(ScramFunctions.hmac(ScramMechanism.SCRAM_SHA_256, secret, bytes));
  }

  private static boolean matches(char[] password, ScramCredential stored) {
    try {
      ScramCredential given = Scram.rederive(stored, password);
      return MessageDigest.isEqual(
          given.getStoredKey().toByteArray(), stored.getStoredKey().toByteArray());
    } catch (IllegalArgumentException invalidPassword) {
      return false;
    }
  }

  /** Accepts the common name of a verified certificate (null without one) if it is a user. */
  public Principal loginWithCertificate(@Nullable String name, InetAddress address) {
    if (name == null) {
      throw new RejectedException(
          ErrorCode.UNAUTHENTICATED, "A password or a trusted client certificate is required");
    }
    UserImage user = usersFor(name).byName().get(name);
    if (user == null) {
      throw deny(name, address, "the certificate's common name is not a user; see `user list`");
    }
    return new Principal(name, address, user.getLoginVersion());
  }

  ScramCredential challenge(String name, String mechanism) {
    return credential(usersFor(name), name, mechanism);
  }

  /**
   * Checks a SCRAM proof. Clients retry a password that has been replaced, and must not lock out
   * those that have the new one. A proof does not show whether a password is repeated, so it is
   * compared with the user's previous credentials.
   */
  Principal loginWithProof(
      String name, InetAddress address, String mechanism, Predicate<ScramCredential> proof) {
    return login(
        name,
        address,
        mechanism,
        proof,
        users ->
            users
                .byName()
                .getOrDefault(name, UserImage.getDefaultInstance())
                .getPreviousList()
                .stream()
                .filter(old -> old.getMechanism().equals(mechanism) && proof.test(old))
                .<Object>map(ScramCredential::getStoredKey)
                .findAny()
                .orElseGet(Object::new));
  }

  /**
   * @param guess identifies a wrong password for the {@link LoginLimiter}
   */
  private Principal login(
      String name,
      InetAddress address,
      String mechanism,
      Predicate<ScramCredential> proof,
      Function<Users, Object> guess) {
    if (name.length() > UserChanges.MAX_NAME_CHARS) {
      throw new RejectedException(
          ErrorCode.UNAUTHENTICATED,
          "A user name has at most %d characters",
          UserChanges.MAX_NAME_CHARS);
    }
    Users users = usersFor(name);
    if (limiter.isBlocked(address, name)) {
      throw deny(
          name, address, "too many logins with a wrong user name or password; wait a minute");
    }
    if (!proof.test(credential(users, name, mechanism))) {
      limiter.recordFailure(address, name, guess.apply(users));
      throw deny(name, address, "wrong user name or password");
    }
    return new Principal(name, address, requireNonNull(users.byName().get(name)).getLoginVersion());
  }

  /** Returns the users, provided that they are complete enough to decide this login. */
  private Users usersFor(String name) {
    boolean loaded = directory.isLoaded();
    Users users = directory.current();
    if (!loaded && !users.byName().containsKey(name)) {
      throw new RejectedException(
          ErrorCode.NOT_READY,
          "This login cannot be checked until a majority of the brokers is running. Start the other"
              + " brokers. Only if they are lost for good, see docs/guides/security.md");
    }
    if (users.byName().isEmpty()) {
      throw new RejectedException(
          ErrorCode.NOT_READY,
          "The cluster has no users yet. Create one with `broker reset-admin`");
    }
    return users;
  }

  /**
   * Returns the user's credential, or else a decoy that no password matches. Like a real salt, the
   * decoy's is unpredictable but the same on every broker, so it does not reveal which users exist.
   */
  private static ScramCredential credential(Users users, String name, String mechanism) {
    byte[] secret = users.nonces().get(0).toByteArray();
    byte[] hash =
        ScramFunctions.hmac(
            ScramMechanism.byName(mechanism), secret, name.getBytes(StandardCharsets.UTF_8));
    ScramCredential decoy =
        ScramCredential.newBuilder()
            .setMechanism(mechanism)
            .setIterations(Scram.ITERATIONS)
            .setSalt(ByteString.copyFrom(hash, 0, Scram.SALT_BYTES))
            .setStoredKey(ByteString.copyFrom(hash))
            .build();
    UserImage user = users.byName().getOrDefault(name, UserImage.getDefaultInstance());
    return user.getCredentials().getScramList().stream()
        .filter(credential -> credential.getMechanism().equals(mechanism))
        .findFirst()
        .orElse(decoy);
  }

  private RejectedException deny(String name, InetAddress address, String reason) {
    String text =
        "Login as %s from %s failed: %s".formatted(name, address.getHostAddress(), reason);
    authorizer.logDenial(null, text);
    return new RejectedException(ErrorCode.UNAUTHENTICATED, text);
  }
}
