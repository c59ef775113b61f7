<configuration>
  <appender name="console" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{HH:mm:ss.SSS} %-5level [%thread] %logger{0}: %msg%n</pattern>
    </encoder>
  </appender>
  <!-- Tests break connections on purpose: their warnings are no news. -->
  <logger name="io.millrace" level="ERROR"/>
  <root level="ERROR">
    <appender-ref ref="console"/>
  </root>
</configuration>
