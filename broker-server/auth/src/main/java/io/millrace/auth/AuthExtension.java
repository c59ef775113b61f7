package io.millrace.auth;

import io.millrace.auth.message.AlterUser;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.Restorer;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.function.LongSupplier;

/**
 * Wires authentication and authorization around the request handlers. Without {@code auth.enabled},
 * it guards nothing, and its {@link Authorizer} allows everything.
 */
public final class AuthExtension implements Extension {

  static final ConfigKey<Integer> MAX_FAILED_LOGINS =
      new ConfigKey<>(
          "auth.max.failed.logins",
          ConfigKey.integer(1, 1_000_000),
          config -> 10,
          "Maximum failed logins per minute for one user from one address, 1 to 1000000. An"
              + " address gets ten times as many for all users. Default: 10.");

  @SuppressWarnings("NullAway.Init") // Set by install.
  private UserDirectory users;

  @SuppressWarnings("NullAway.Init") // Set by install.
  private Authorizer authorizer;

  @SuppressWarnings("NullAway.Init") // Set by install.
  private Authenticator authenticator;

  @SuppressWarnings("NullAway.Init") // Set by install.
  private AuthApis apis;

  @Override
  public String name() {
    return "millrace-auth";
  }

  @Override
  public List<ConfigKey<?>> settings() {
    return List.of(MAX_FAILED_LOGINS);
  }

  @Override
  public Optional<Restorer> restorer() {
    return Optional.of(new UserRestorer());
  }

  @Override
  public void install(BrokerServices broker) throws IOException {
    broker.metadataGroup().addPart(Users.NONE);
    broker.onMetadataChange(
        (command, before, after) ->
            Users.changeIn(command)
                .filter(change -> !Users.of(before).equals(Users.of(after)))
                .ifPresent(change -> report(broker.events(), change)));
    boolean enabled = broker.config().get(BrokerConfig.AUTH_ENABLED);
    LongSupplier clock = broker.scheduler()::nowMillis;
    ClusterMetadata metadata = broker.metadata();
    var adminFile = new AdminFile(broker.disk(), broker.dataDirectory());
    users = new UserDirectory(metadata, broker::isCaughtUp, adminFile);
    authorizer = new Authorizer(enabled, users::current, broker.events(), clock);
    authenticator = new Authenticator(broker.config(), users, authorizer, clock);
    int id = broker.identity().id();
    apis = new AuthApis(id, metadata, users, authenticator, authorizer, broker.peerClient());
    apis.register(broker.routes());
    if (enabled) {
      broker.routes().guardAll(new RequestRules(authenticator, authorizer, metadata)::guard);
      broker.server().requireLogin(authenticator::open);
      broker.chargeProducersTo(
          new ProducerIdOwner(() -> Users.of(metadata.state()).byName().keySet()));
      broker.metadataGroup().addListener(authenticator::closeRevokedSessions);
    }
  }

  private static void report(EventLog events, AlterUser command) {
    events.add(
        EventLog.Kind.ADMIN,
        "Changed user %s (%s, origin %s)",
        command.getChange().getUser(),
        command.getChange().getChangeCase(),
        command.getOrigin());
  }

  @Override
  public void start(BrokerServices broker) {
    users.commitAdminFile(broker.scheduler(), broker.diskPool());
  }

  /** Returns the authorizer for other listeners, once the module is installed. */
  public Authorizer authorizer() {
    return authorizer;
  }

  /** Returns the authenticator for other listeners, once the module is installed. */
  public Authenticator authenticator() {
    return authenticator;
  }

  /** Returns the operations on users for other listeners, once the module is installed. */
  public AuthApis apis() {
    return apis;
  }
}
