package io.millrace.jraft;

import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.util.Endpoint;
import java.util.Map;

/** Initializes JRaft's process-wide state: its system properties and its endpoint registry. */
public final class JRaftRuntime {

  /**
   * JRaft reads these in static initializers, so they must be set before its classes load. Values
   * from the command line take precedence.
   */
  private static final Map<String, String> PROPERTIES =
      Map.of(
          // Disable JRaft's buffer pool. It is unbounded for buffers released on another thread, so
          // a follower catching up could exhaust the leader's heap.
          "jraft.max_collector_size_per_thread", "0",
          "com.google.protobuf.use_unsafe_pre22_gencode", "true");

  static {
    PROPERTIES.forEach(System.getProperties()::putIfAbsent);
  }

  private JRaftRuntime() {}

  /** Runs the static initializer. Call this before any other use of JRaft. */
  public static void ensureStarted() {}

  /** Registers a symbolic endpoint. JRaft does not start a node whose endpoint is unknown. */
  public static void registerEndpoint(Endpoint endpoint) {
    NodeManager.getInstance().addAddress(endpoint);
  }
}
