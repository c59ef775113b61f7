package io.millrace.tools.fault.torture.cluster;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.inspect.ProcessState;
import io.millrace.tools.cli.ClusterFile.Member;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Stream;

/** Broker processes on real disks. Closing the cluster kills them. */
public record ProcessCluster(ClusterHome home, LocalCluster local, Progress progress, boolean kafka)
    implements TestCluster, AutoCloseable {

  /** The faults that need a simulated disk. */
  public static final Set<Fault> UNSUPPORTED =
      EnumSet.of(Fault.SLOW_FSYNC, Fault.FAILED_FSYNC, Fault.FULL_DISK, Fault.POWER_LOSS);

  @Override
  public List<String> addresses() {
    return local.file().addresses();
  }

  @Override
  public List<String> kafkaAddresses() {
    return kafka ? local.file().brokers().stream().map(Member::kafkaAddress).toList() : List.of();
  }

  @Override
  public Login adminOrNull() {
    if (!local.file().secure()) {
      return null;
    }
    Properties admin = ConnectOptions.readCredentials(home.adminCredentials());
    return new Login(
        Path.of(admin.getProperty("tls.trust")),
        admin.getProperty("auth.user"),
        admin.getProperty("auth.password"));
  }

  @Override
  public void requireAlive(int broker) throws IOException {
    if (local.broker(broker).state() == ProcessState.DOWN) {
      throw new CommandException(
          "broker %d has exited; see %s", broker, home.brokerDirectory(broker));
    }
  }

  @Override
  public List<String> loggedErrors() throws IOException {
    var errors = new ArrayList<String>();
    for (int broker : local.file().ids()) {
      try (Stream<String> lines = Files.lines(home.logFile(broker), ISO_8859_1)) {
        lines.filter(line -> line.contains(" ERROR [")).forEach(errors::add);
      }
    }
    return errors;
  }

  @Override
  public void start(List<Integer> brokers) throws IOException, InterruptedException {
    local.startProcesses(
        brokers, local.file().javaOptions(), TestCluster.RECOVERY_TIMEOUT, progress);
  }

  @Override
  public void stop(int broker) throws IOException, InterruptedException {
    local.broker(broker).stop(TestCluster.RECOVERY_TIMEOUT);
  }

  @Override
  public void kill(int broker) throws IOException, InterruptedException {
    local.broker(broker).kill();
  }

  @Override
  public void wipe(int broker) throws IOException {
    local.wipe(broker);
  }

  @Override
  public Disk disk(int broker) {
    return new LocalDisk();
  }

  @Override
  public Path dataDirectory(int broker) {
    return home.dataDirectory(broker);
  }

  @Override
  public Undo inject(Fault fault, int broker) throws IOException, InterruptedException {
    if (fault != Fault.PAUSE) {
      throw new IllegalArgumentException(fault + " needs a simulated disk");
    }
    local.broker(broker).pause();
    return local.broker(broker)::resume;
  }

  @Override
  public void close() throws IOException, InterruptedException {
    local.down(Duration.ZERO);
  }
}
