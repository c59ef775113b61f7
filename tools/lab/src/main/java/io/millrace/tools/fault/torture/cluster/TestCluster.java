package io.millrace.tools.fault.torture.cluster;

import io.millrace.broker.io.Disk;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * The brokers under test, with {@code faults.allowed=true}. They keep their addresses across
 * restarts. A method throws {@link CommandException} if a broker has halted or fails to start.
 */
public interface TestCluster {

  /** The liveness bound: the time that the cluster has to recover once all faults have ended. */
  Duration RECOVERY_TIMEOUT = Duration.ofSeconds(90);

  /** Settings for all brokers. Without a cache, the queue index notices damage to its files. */
  Map<String, String> SETTINGS = Map.of("queue.index.memory.bytes", "1KiB");

  /** Ends a fault. */
  interface Undo {
    void run() throws IOException, InterruptedException;
  }

  /** Returns the addresses of brokers 1 to n. */
  List<String> addresses();

  /** Returns the Kafka addresses of brokers 1 to n, or none to run without Kafka clients. */
  List<String> kafkaAddresses();

  /** Returns an administrator's login, or null if the cluster is not secure. */
  Login adminOrNull();

  /** Throws if a broker that should be running has halted. */
  void requireAlive(int broker) throws IOException;

  /** Returns the lines that the brokers have logged at the level ERROR. */
  List<String> loggedErrors() throws IOException;

  /** Starts stopped brokers, without waiting for them to join the cluster. */
  void start(List<Integer> brokers) throws IOException, InterruptedException;

  void stop(int broker) throws IOException, InterruptedException;

  void kill(int broker) throws IOException, InterruptedException;

  /** Deletes all data of a stopped broker. */
  void wipe(int broker) throws IOException;

  Disk disk(int broker);

  Path dataDirectory(int broker);

  /**
   * Injects a fault that depends on how the brokers run: a pause or a disk fault.
   *
   * @throws IllegalArgumentException if this kind of cluster does not support the fault
   */
  Undo inject(Fault fault, int broker) throws IOException, InterruptedException;

  /** Cuts the power of these brokers at once, which leaves them stopped. */
  default void losePower(List<Integer> brokers) throws InterruptedException {
    throw new IllegalArgumentException("a power loss needs a simulated disk");
  }
}
