package io.millrace.tools.fault.torture;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.LocalDisk;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;

/** Broker processes on real disks. Closing the cluster kills them. */
record ProcessCluster(ClusterHome home, LocalCluster local, Progress progress, boolean kafka)
    implements TestCluster, AutoCloseable {

  /** The faults that need a simulated disk. */
  static final Set<Fault> UNSUPPORTED =
      EnumSet.of(Fault.SLOW_FSYNC, Fault.FAILED_FSYNC, Fault.FULL_DISK, Fault.POWER_LOSS);

  @Override
  public List<String> addresses() {
    return local.file().addresses();
  }

  @Override
  public String kafkaBootstrap() {
    return kafka ? local.file().kafkaBootstrap() : null;
  }

  @Override
  public void start(List<Integer> brokers) throws IOException, InterruptedException {
    local.startProcesses(brokers, local.file().javaOptions(), Torture.RECOVERY_TIMEOUT, progress);
  }

  @Override
  public void stop(int broker) throws IOException, InterruptedException {
    local.broker(broker).stop(Torture.RECOVERY_TIMEOUT);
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
