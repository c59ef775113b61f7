package io.millrace.broker;

import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a broker as a process: {@code --config FILE}. With {@code --format FILE}, it only creates
 * the data directory and the secret of a new cluster, so that the core can run without the tools.
 *
 * <p>It prints {@code READY broker=N listen=HOST:PORT} once it is listening, and shuts down cleanly
 * on SIGTERM. After a failed start or a fatal error, it prints the reason to standard error and
 * halts with status 1.
 */
public final class BrokerMain {

  private static final Logger LOG = LoggerFactory.getLogger(BrokerMain.class);

  private static final Duration DIRECTORY_CHECK_INTERVAL = Duration.ofMillis(100);

  private BrokerMain() {}

  public static void main(String[] arguments) {
    // Covers this thread and the Raft thread pools, which do not belong to a particular broker.
    Thread.setDefaultUncaughtExceptionHandler(new FatalErrorHandler(reason -> halt(reason, 1)));
    if (arguments.length != 2 || !List.of("--config", "--format").contains(arguments[0])) {
      halt(
          "usage: --config FILE, or --format FILE (see docs/reference/broker-configuration.md)", 2);
    }
    try {
      BrokerConfig config = Extensions.readConfig(Path.of(arguments[1]));
      if (arguments[0].equals("--format")) {
        format(config);
      } else {
        run(config);
      }
    } catch (ConfigException | DataDirectoryException | IOException | UncheckedIOException e) {
      halt(e.getMessage(), 1);
    }
  }

  private static void format(BrokerConfig config) throws IOException {
    int id = config.get(BrokerConfig.BROKER_ID);
    List<Integer> voters = List.copyOf(config.get(BrokerConfig.CLUSTER_BROKERS).keySet());
    Path secret = config.get(BrokerConfig.CLUSTER_SECRET_FILE);
    if (!config.isSet(BrokerConfig.CLUSTER_ID) || secret == null || !voters.contains(id)) {
      throw new ConfigException(
          "--format needs cluster.id, cluster.secret.file and this broker in cluster.brokers");
    }
    if (config.get(BrokerConfig.AUTH_ENABLED)) {
      throw new ConfigException("auth.enabled needs an administrator; use broker format --admin");
    }
    boolean isNew = ClusterSecretFile.createIfMissing(secret);
    Path data = config.get(BrokerConfig.DATA_DIR);
    String clusterId = config.get(BrokerConfig.CLUSTER_ID);
    if (voters.size() == 1 && !isNew) {
      BrokerStorage.formatUndecided(new LocalDisk(), data, clusterId, id); // It may have grown.
    } else {
      BrokerStorage.format(new LocalDisk(), data, clusterId, id, voters);
    }
  }

  private static void run(BrokerConfig config) throws IOException {
    LOG.info("Configuration:\n{}", config.describe());
    Broker broker = Broker.start(config, new LocalDisk(), reason -> halt(reason, 1));
    Runtime.getRuntime().addShutdownHook(new Thread(broker::close, "shutdown"));
    String address = broker.address().getHostString() + ":" + broker.address().getPort();
    System.out.println("READY broker=" + broker.identity().id() + " listen=" + address);
    haltWhenDisplaced(broker.context.directory);
  }

  /**
   * Halts the process once its data directory is moved or deleted. Otherwise the broker would
   * acknowledge records in deleted files, or create files in whatever takes the old path. Never
   * returns, which keeps the JVM alive: the broker's own threads are daemons.
   */
  private static void haltWhenDisplaced(DataDirectory directory) {
    while (true) {
      try {
        if (!directory.isInPlace()) {
          halt(directory.path() + " was moved or deleted while the broker was running", 1);
        }
      } catch (IOException e) {
        // A failing disk is no reason to halt. The replicas that use it report it.
        LOG.debug("Failed to check {}; will retry", directory.path(), e);
      }
      LockSupport.parkNanos(DIRECTORY_CHECK_INTERVAL.toNanos());
    }
  }

  /** Exits without running the shutdown hook, which would checkpoint possibly invalid state. */
  private static void halt(@Nullable String reason, int status) {
    try {
      System.err.println("millrace broker: " + reason);
    } finally {
      Runtime.getRuntime().halt(status);
    }
  }
}
