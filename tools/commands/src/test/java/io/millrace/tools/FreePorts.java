package io.millrace.tools;

import io.millrace.tools.cli.ClusterFile;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;

/**
 * Finds loopback ports for brokers that must keep their address across restarts.
 *
 * <p>A port also looks free while the broker of a test in another JVM is starting or stopped. So
 * each call reserves a block of ports until the JVM exits, by listening on the block's last port.
 */
public final class FreePorts {

  // Below the ephemeral port range, so that no outgoing connection takes a broker's port.
  private static final int FIRST_PORT = 20_000;
  private static final int LAST_PORT = 32_000;

  private static final int BLOCK_PORTS = 20;

  // Of every 300 ports, the last 200 are the HTTP and Kafka ports of the first 100.
  private static final int BAND_PORTS = 300;
  private static final int NATIVE_PORTS_PER_BAND = 100;

  /** Keeps the sockets reachable, or the garbage collector would close them. */
  private static final List<ServerSocket> RESERVATIONS = new ArrayList<>();

  private FreePorts() {}

  /** Returns the first of {@code count} consecutive ports on which brokers can start. */
  public static synchronized int find(int count) {
    if (count >= BLOCK_PORTS) {
      throw new IllegalArgumentException(count + " ports do not fit in a block of " + BLOCK_PORTS);
    }
    // Random, so that a block is seldom used again right after its JVM has exited.
    return new Random()
        .ints(1_000, 0, (LAST_PORT - FIRST_PORT) / BLOCK_PORTS)
        .map(block -> FIRST_PORT + block * BLOCK_PORTS)
        .filter(port -> (port - FIRST_PORT) % BAND_PORTS < NATIVE_PORTS_PER_BAND)
        .filter(port -> reserve(port + BLOCK_PORTS - 1))
        .filter(port -> IntStream.range(port, port + count).allMatch(FreePorts::fitsBroker))
        .findFirst()
        .orElseThrow();
  }

  private static boolean reserve(int port) {
    try {
      return RESERVATIONS.add(new ServerSocket(port, 1, InetAddress.getLoopbackAddress()));
    } catch (IOException taken) {
      return false;
    }
  }

  private static boolean fitsBroker(int port) {
    return ClusterFile.portsOf(port).stream().allMatch(FreePorts::isFree);
  }

  private static boolean isFree(int port) {
    try (var socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
      return socket.isBound();
    } catch (IOException taken) {
      return false;
    }
  }
}
