package io.millrace.broker.raft;

import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.storage.LogManager;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;

/**
 * Gives access to a node's {@link LogManager}, for which JRaft 1.4.1 has no getter. Unlike the
 * segment files, it reflects appends and truncations that are still queued.
 */
final class NodeLogManager {

  private static final VarHandle LOG_MANAGER = logManager();

  private NodeLogManager() {}

  private static VarHandle logManager() {
    try {
      return MethodHandles.privateLookupIn(NodeImpl.class, MethodHandles.lookup())
          .findVarHandle(NodeImpl.class, "logManager", LogManager.class);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("NodeImpl.logManager not found; JRaft 1.4.1 is required", e);
    }
  }

  /** Returns the thread-safe log manager of an initialized node. */
  static LogManager of(NodeImpl node) {
    return (LogManager) LOG_MANAGER.get(node);
  }
}
