<!--
  Broker log, on standard output. Set the levels with MILLRACE_LOG_LEVEL and MILLRACE_RAFT_LOG_LEVEL,
  as environment variables or system properties.
-->
<configuration>
  <appender name="STDOUT" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{yyyy-MM-dd'T'HH:mm:ss.SSSXXX} %-5level [%thread] %logger{36}: %msg%n</pattern>
    </encoder>
  </appender>
  <logger name="com.alipay.sofa.jraft" level="${MILLRACE_RAFT_LOG_LEVEL:-ERROR}"/>
  <!-- These report an unreachable peer on every heartbeat. The broker logs it once. -->
  <logger name="com.alipay.sofa.jraft.core.Replicator" level="${MILLRACE_RAFT_LOG_LEVEL:-OFF}"/>
  <logger name="com.alipay.sofa.jraft.core.ReplicatorGroupImpl" level="${MILLRACE_RAFT_LOG_LEVEL:-OFF}"/>
  <logger name="com.alipay.sofa.jraft.core.NodeImpl" level="${MILLRACE_RAFT_LOG_LEVEL:-OFF}"/>
  <logger name="io.netty" level="WARN"/>
  <root level="${MILLRACE_LOG_LEVEL:-INFO}">
    <appender-ref ref="STDOUT"/>
  </root>
</configuration>
