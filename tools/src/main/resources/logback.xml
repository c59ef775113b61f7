<!-- The broker log on standard output, for systemd and containers. -->
<configuration>
  <appender name="LOG" class="ch.qos.logback.core.ConsoleAppender">
    <encoder>
      <pattern>%d{yyyy-MM-dd'T'HH:mm:ss.SSSXXX} %-5level [%thread] %logger{36}: %msg%n</pattern>
    </encoder>
  </appender>
  <include resource="millrace-log-levels.xml"/>
</configuration>
