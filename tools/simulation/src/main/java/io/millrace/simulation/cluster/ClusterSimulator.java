package io.millrace.simulation.cluster;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import ch.qos.logback.classic.turbo.TurboFilter;
import ch.qos.logback.core.spi.FilterReply;
import io.millrace.broker.common.Platform;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.io.LocalDisk;
import io.millrace.client.internal.util.Ticks;
import io.millrace.jraft.JRaftRuntime;
import io.millrace.jraft.RaftTimers;
import io.millrace.simulation.Scenario;
import io.millrace.simulation.Simulator;
import io.millrace.simulation.platform.SimulatedProcess;
import io.netty.resolver.DefaultAddressResolverGroup;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.slf4j.LoggerFactory;
import org.slf4j.Marker;
import org.slf4j.helpers.MessageFormatter;

/** The entry point of the classes that {@link Simulator#load} loads a second time. */
public final class ClusterSimulator implements Simulator {

  public ClusterSimulator() {
    JRaftRuntime.ensureStarted();
    // Creates the static timer and clock; see RedirectedCalls.nanoTime.
    new RaftTimers();
    Ticks.now();
  }

  @Override
  public synchronized Result run(Scenario scenario, Listener listener) throws InterruptedException {
    try {
      // Brokers read their secret from a real file. They use no other.
      Path directory = Files.createTempDirectory("millrace-simulation");
      try {
        ClusterSecretFile.createIfMissing(directory.resolve("secret"));
        return withCapturedLogs(new Run(scenario, listener, directory.resolve("secret")));
      } finally {
        new LocalDisk().deleteTree(directory);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static Result withCapturedLogs(Run run) throws InterruptedException {
    var filters = ((LoggerContext) LoggerFactory.getILoggerFactory()).getTurboFilterList();
    var capture = new LogCapture(run);
    filters.add(capture);
    try {
      return run.execute();
    } finally {
      filters.remove(capture);
      // Empties a static cache. It would keep the event loops of killed processes, and so each run.
      DefaultAddressResolverGroup.INSTANCE.close();
    }
  }

  /** Passes the log lines of simulated processes to their run, instead of to the real log. */
  private static final class LogCapture extends TurboFilter {
    private final Run run;

    LogCapture(Run run) {
      this.run = run;
    }

    @Override
    public FilterReply decide(
        Marker marker,
        Logger logger,
        Level level,
        String format,
        Object[] arguments,
        Throwable thrown) {
      if (!(Platform.current() instanceof SimulatedProcess process)) {
        return FilterReply.NEUTRAL;
      }
      Level minimum = logger.getName().startsWith("io.millrace") ? Level.INFO : Level.WARN;
      if (format != null && level.isGreaterOrEqual(minimum) && process.isAlive()) {
        var line = MessageFormatter.arrayFormat(format, arguments);
        run.logged(
            process.host().id(), line.getMessage(), thrown == null ? line.getThrowable() : thrown);
      }
      return FilterReply.DENY;
    }
  }
}
