<!-- The examples cause failures on purpose. Set MILLRACE_LOG_LEVEL=INFO to see them logged. -->
<configuration>
  <appender name="STDERR" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder>
      <pattern>%d{HH:mm:ss.SSS} %-5level %logger{0}: %msg%n</pattern>
    </encoder>
  </appender>
  <root level="${MILLRACE_LOG_LEVEL:-ERROR}">
    <appender-ref ref="STDERR"/>
  </root>
</configuration>
