package io.millrace.tools.fault.torture;

import io.millrace.broker.io.Disk;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * The brokers under test, with {@code faults.allowed=true}. They keep their addresses across
 * restarts. A method throws {@link CommandException} if a broker has halted or fails to start.
 */
public interface TestCluster {

  /** Settings for all brokers. Without a cache, the queue index notices damage to its files. */
  Map<String, String> SETTINGS = Map.of("queue.index.memory.bytes", "1KiB");

  /** Ends a fault. */
  interface Undo {
    void run() throws IOException, InterruptedException;
  }

  /** Returns the addresses of brokers 1 to n. */
  List<String> addresses();

  /** Returns the addresses for the Kafka workload, or null to run without it. */
  default String kafkaBootstrap() {
    return null;
  }

  /** Starts stopped brokers, without waiting for them to join the cluster. */
  void start(List<Integer> brokers) throws IOException, InterruptedException;

  void stop(int broker) throws IOException, InterruptedException;

  void kill(int broker) throws IOException, InterruptedException;

  /** Deletes all data of a stopped broker. */
  void wipe(int broker) throws IOException;

  Disk disk(int broker);

  Path dataDirectory(int broker);

  /**
   * Injects a fault that depends on how the brokers run: a pause, a disk fault or a power loss. A
   * power loss leaves all brokers stopped.
   *
   * @throws IllegalArgumentException if this kind of cluster does not support the fault
   */
  Undo inject(Fault fault, int broker) throws IOException, InterruptedException;
}
