<!-- Set the levels with MILLRACE_LOG_LEVEL and MILLRACE_RAFT_LOG_LEVEL. -->
<included>
  <logger name="com.alipay.sofa.jraft" level="${MILLRACE_RAFT_LOG_LEVEL:-ERROR}"/>
  <!-- These report an unreachable peer on every heartbeat. The broker logs it once. -->
  <logger name="com.alipay.sofa.jraft.core.Replicator" level="${MILLRACE_RAFT_LOG_LEVEL:-OFF}"/>
  <logger name="com.alipay.sofa.jraft.core.ReplicatorGroupImpl" level="${MILLRACE_RAFT_LOG_LEVEL:-OFF}"/>
  <logger name="com.alipay.sofa.jraft.core.NodeImpl" level="${MILLRACE_RAFT_LOG_LEVEL:-OFF}"/>
  <logger name="io.netty" level="WARN"/>
  <root level="${MILLRACE_LOG_LEVEL:-INFO}">
    <appender-ref ref="LOG"/>
  </root>
</included>
