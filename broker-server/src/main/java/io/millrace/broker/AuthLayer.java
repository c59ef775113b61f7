package io.millrace.broker;

import io.millrace.broker.api.Routes;
import io.millrace.broker.auth.AdminFile;
import io.millrace.broker.auth.AuthApis;
import io.millrace.broker.auth.Authenticator;
import io.millrace.broker.auth.Authorizer;
import io.millrace.broker.auth.RequestRules;
import io.millrace.broker.auth.UserDirectory;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.net.NettyServer;
import io.millrace.broker.peer.PeerClient;
import java.io.IOException;
import java.net.InetAddress;
import java.util.function.LongSupplier;

/** Wires client authentication and authorization around the request handlers. */
final class AuthLayer {

  final UserDirectory users;
  final Authorizer authorizer;
  final Authenticator authenticator;

  AuthLayer(
      BrokerContext context,
      RaftLayer raft,
      ClusterLayer cluster,
      Routes routes,
      NettyServer server)
      throws IOException {
    boolean enabled = context.config.get(BrokerConfig.AUTH_ENABLED);
    LongSupplier clock = context.scheduler::nowMillis;
    var adminFile = new AdminFile(context.disk, context.directory.path());
    users = new UserDirectory(cluster.metadata, cluster.registrar::isCaughtUp, adminFile);
    authorizer = new Authorizer(enabled, users::current, context.events, clock);
    authenticator = new Authenticator(context.config, users, authorizer, clock);
    var peers = new PeerClient(raft.network);
    new AuthApis(context.self.id(), cluster.metadata, users, authenticator, authorizer, peers)
        .register(routes);
    if (enabled) {
      routes.wrapAll(new RequestRules(authenticator, authorizer, cluster.metadata)::guard);
      server.requireLogin(authenticator::open);
      raft.metadataGroup.addListener(authenticator::closeRevokedSessions);
    }
  }

  /** Throws {@link ConfigException} if other machines could use the broker without a login. */
  static void checkListeners(BrokerConfig config) {
    if (config.get(BrokerConfig.AUTH_ENABLED)
        || config.get(BrokerConfig.AUTH_ALLOW_ANONYMOUS_REMOTE)) {
      return;
    }
    for (ConfigKey<HostPort> key : BrokerConfig.LISTENERS) {
      // An unresolvable host is null here, and fails when it is bound.
      InetAddress address = config.get(key) == null ? null : config.get(key).resolve().getAddress();
      if (address != null && !address.isLoopbackAddress()) {
        throw new ConfigException(
            key.name()
                + " = "
                + config.get(key)
                + " would let other machines read and delete all data. Set auth.enabled=true, bind"
                + " to 127.0.0.1, or accept the risk with auth.allow.anonymous.remote=true");
      }
    }
  }
}
