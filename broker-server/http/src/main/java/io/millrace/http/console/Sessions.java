package io.millrace.http.console;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.auth.Authorizer;
import io.millrace.auth.Principal;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.http.server.Credentials;
import io.millrace.http.server.HttpException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.Semaphore;
import org.jspecify.annotations.Nullable;

/** Keeps a client for each recent user of the console, or just one without logins. Thread-safe. */
final class Sessions implements AutoCloseable {
  /** Each client has its own threads and connections. */
  private static final int MAX_SESSIONS = 16;

  /** A client and the endpoints that use it. */
  record Session(
      MillraceClient client,
      ClusterApi cluster,
      ConsumerApi consumers,
      RecordApi records,
      Actions actions) {}

  private final BrokerServices broker;
  private final Authorizer authorizer;
  private final Semaphore reading = new Semaphore(1, true);
  private final Semaphore redriving = new Semaphore(1);

  /** Least recently used first. A new password results in a new principal. */
  @GuardedBy("this")
  private final Map<Principal, Session> sessions = new LinkedHashMap<>(MAX_SESSIONS, 0.75f, true);

  @GuardedBy("this")
  private boolean closed;

  Sessions(BrokerServices broker, Authorizer authorizer) {
    this.broker = broker;
    this.authorizer = authorizer;
  }

  /** Returns the session of an authenticated user, who is null if authentication is disabled. */
  synchronized Session get(@Nullable Principal user, Credentials credentials) {
    if (closed) {
      throw new HttpException(503, "The broker is shutting down");
    }
    Session session = sessions.computeIfAbsent(user, absent -> connect(user, credentials));
    for (Principal other : new ArrayList<>(sessions.keySet())) {
      if (sessions.size() > MAX_SESSIONS || !authorizer.isValid(other)) {
        requireNonNull(sessions.remove(other)).client.close(Duration.ZERO);
      }
    }
    return session;
  }

  private Session connect(@Nullable Principal user, Credentials credentials) {
    var config =
        ClientConfig.builder(
                requireNonNull(broker.address()).getHostString() + ":" + broker.address().getPort())
            .clientId("millrace-console")
            .requestTimeout(Calls.TIMEOUT);
    if (authorizer.enabled()) {
      config.credentials(requireNonNull(credentials.user()), credentials.password());
    }
    if (broker.tls() != null) {
      Path trust = broker.config().get(BrokerConfig.TLS_TRUST);
      config = trust == null ? config.tls() : config.tls(trust);
    }
    MillraceClient client = MillraceClient.connect(config.build());
    String who = user == null ? "A console user" : "User " + user;
    return new Session(
        client,
        new ClusterApi(client.admin(), broker.identity().id(), broker.clock()),
        new ConsumerApi(client),
        new RecordApi(client, reading),
        new Actions(
            client,
            redriving,
            action -> broker.events().add(EventLog.Kind.CONSOLE, "%s %s", who, action)));
  }

  @Override
  public synchronized void close() {
    closed = true;
    sessions.values().forEach(session -> session.client.close(Duration.ZERO));
  }
}
