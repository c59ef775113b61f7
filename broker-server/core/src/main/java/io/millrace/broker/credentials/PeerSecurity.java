package io.millrace.broker.credentials;

import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.TlsFiles;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Loads the {@link PeerCredentials}. Throws {@link ConfigException} if they are missing or invalid.
 */
public final class PeerSecurity {

  private PeerSecurity() {}

  public static PeerCredentials load(BrokerConfig config) {
    Path secretFile = config.get(BrokerConfig.CLUSTER_SECRET_FILE);
    ClusterSecret secret = secretFile == null ? null : ClusterSecretFile.read(secretFile);
    PeerCredentials credentials =
        new PeerCredentials(secret, tls(config.peerTls(), config.get(BrokerConfig.BROKER_ID)));
    requireSecret(
        credentials,
        config.get(BrokerConfig.BROKER_ID),
        config.get(BrokerConfig.CLUSTER_BROKERS).keySet());
    return credentials;
  }

  private static @Nullable PeerTls tls(@Nullable TlsFiles files, int brokerId) {
    if (files == null) {
      return null;
    }
    try {
      ClusterSecretFile.requirePrivate(files.key());
      return PeerTls.load(files, brokerId);
    } catch (IOException unusable) {
      throw new ConfigException("peer.tls: " + ClusterSecretFile.describe(unusable), unusable);
    }
  }

  /** Requires a secret unless the cluster has only one broker. */
  public static void requireSecret(
      PeerCredentials credentials, int brokerId, Collection<Integer> brokersOfCluster) {
    List<Integer> others = brokersOfCluster.stream().filter(id -> id != brokerId).sorted().toList();
    if (credentials.secret() == null && !others.isEmpty()) {
      throw new ConfigException(
          "cluster.secret.file is missing, but the cluster has other brokers "
              + others
              + ". Set it to the shared secret file: `broker format` creates it on the"
              + " first broker, and the others need a copy");
    }
  }
}
