package io.millrace.auth;

import io.millrace.broker.BrokerServices;
import io.millrace.broker.Extension;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.config.BrokerConfig;
import java.io.IOException;
import java.util.function.LongSupplier;

/**
 * Wires authentication and authorization around the request handlers. Without {@code auth.enabled},
 * it guards nothing, and its {@link Authorizer} allows everything.
 */
public final class AuthExtension implements Extension {

  private UserDirectory users;
  private Authorizer authorizer;
  private Authenticator authenticator;

  @Override
  public String name() {
    return "millrace-auth";
  }

  @Override
  public void install(BrokerServices broker) throws IOException {
    boolean enabled = broker.config().get(BrokerConfig.AUTH_ENABLED);
    LongSupplier clock = broker.scheduler()::nowMillis;
    ClusterMetadata metadata = broker.metadata();
    var adminFile = new AdminFile(broker.disk(), broker.dataDirectory());
    users = new UserDirectory(metadata, broker::isCaughtUp, adminFile);
    authorizer = new Authorizer(enabled, users::current, broker.events(), clock);
    authenticator = new Authenticator(broker.config(), users, authorizer, clock);
    int id = broker.identity().id();
    new AuthApis(id, metadata, users, authenticator, authorizer, broker.peerClient())
        .register(broker.routes());
    if (enabled) {
      broker.routes().guardAll(new RequestRules(authenticator, authorizer, metadata)::guard);
      broker.server().requireLogin(authenticator::open);
      broker.metadataGroup().addListener(authenticator::closeRevokedSessions);
    }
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
}
