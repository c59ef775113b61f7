package io.millrace.tools;

import io.millrace.tools.cli.ClusterFile;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.Random;
import java.util.stream.IntStream;

/** Finds loopback ports for brokers that must keep their address across restarts. */
public final class FreePorts {

  // Below the ephemeral port range, so that no outgoing connection takes a broker's port.
  private static final int FIRST_PORT = 20_000;
  private static final int LAST_PORT = 32_000;

  private FreePorts() {}

  /** Returns the first of {@code count} consecutive ports on which brokers can start. */
  public static int find(int count) {
    // Random, so that parallel builds rarely collide.
    return new Random()
        .ints(1_000, FIRST_PORT, LAST_PORT)
        .filter(port -> IntStream.range(port, port + count).allMatch(FreePorts::fitsBroker))
        .findFirst()
        .orElseThrow();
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
