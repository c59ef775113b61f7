package io.millrace.broker;

import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.io.LocalDisk;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs a broker as a process: {@code --config FILE}.
 *
 * <p>It prints {@code READY broker=N listen=HOST:PORT} once it is listening, and shuts down cleanly
 * on SIGTERM. After a failed start or a fatal error, it prints the reason to standard error and
 * halts with status 1.
 */
public final class BrokerMain {

  private static final Logger LOG = LoggerFactory.getLogger(BrokerMain.class);

  private BrokerMain() {}

  public static void main(String[] arguments) {
    // Covers this thread and the Raft thread pools, which do not belong to a particular broker.
    Thread.setDefaultUncaughtExceptionHandler(new FatalErrorHandler(reason -> halt(reason, 1)));
    if (arguments.length != 2 || !arguments[0].equals("--config")) {
      halt("usage: --config FILE (see docs/reference/broker-configuration.md)", 2);
    }
    try {
      run(BrokerConfig.load(Path.of(arguments[1])));
    } catch (ConfigException | DataDirectoryException | IOException | UncheckedIOException e) {
      halt(e.getMessage(), 1);
    }
  }

  private static void run(BrokerConfig config) throws IOException {
    LOG.info("Configuration:\n{}", config.describe());
    Broker broker = Broker.start(config, new LocalDisk(), reason -> halt(reason, 1));
    CompletableFuture<Void> stopped = new CompletableFuture<>();
    Runnable shutdown =
        () -> {
          broker.close();
          stopped.complete(null);
        };
    Runtime.getRuntime().addShutdownHook(new Thread(shutdown, "shutdown"));
    String address = broker.address().getHostString() + ":" + broker.address().getPort();
    System.out.println("READY broker=" + broker.identity().id() + " listen=" + address);
    stopped.join(); // The broker's own threads are daemons.
  }

  /** Exits without running the shutdown hook, which would checkpoint possibly invalid state. */
  private static void halt(String reason, int status) {
    try {
      System.err.println("millrace broker: " + reason);
    } finally {
      Runtime.getRuntime().halt(status);
    }
  }
}
