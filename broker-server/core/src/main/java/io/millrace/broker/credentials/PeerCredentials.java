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
 * The credentials with which brokers authenticate each other.
 *
 * @param secret the cluster secret, or null to disable peer connections
 * @param tls the TLS configuration, or null for plaintext
 */
public record PeerCredentials(@Nullable ClusterSecret secret, @Nullable PeerTls tls) {

  /** Loads the configured files, or throws {@link ConfigException} if one is missing or invalid. */
  public static PeerCredentials load(BrokerConfig config) {
    int brokerId = config.get(BrokerConfig.BROKER_ID);
    Path secretFile = config.get(BrokerConfig.CLUSTER_SECRET_FILE);
    ClusterSecret secret = secretFile == null ? null : ClusterSecretFile.read(secretFile);
    PeerCredentials credentials = new PeerCredentials(secret, loadTls(config.peerTls(), brokerId));
    credentials.requireSecret(brokerId, config.get(BrokerConfig.CLUSTER_BROKERS).keySet());
    return credentials;
  }

  private static @Nullable PeerTls loadTls(@Nullable TlsFiles files, int brokerId) {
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

  /** Throws {@link ConfigException} without a secret, unless the cluster has only one broker. */
  public void requireSecret(int brokerId, Collection<Integer> brokersOfCluster) {
    List<Integer> others = brokersOfCluster.stream().filter(id -> id != brokerId).sorted().toList();
    if (secret == null && !others.isEmpty()) {
      throw new ConfigException(
          "cluster.secret.file is missing, but the cluster has other brokers "
              + others
              + ". Set it to the shared secret file: `broker format` creates it on the"
              + " first broker, and the others need a copy");
    }
  }

  public boolean requiresTls() {
    return tls != null;
  }
}
