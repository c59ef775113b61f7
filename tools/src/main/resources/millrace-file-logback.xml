<!-- The broker log in MILLRACE_LOG_FILE, with five older files beside it. -->
<configuration>
  <appender name="LOG" class="ch.qos.logback.core.rolling.RollingFileAppender">
    <file>${MILLRACE_LOG_FILE}</file>
    <rollingPolicy class="ch.qos.logback.core.rolling.FixedWindowRollingPolicy">
      <fileNamePattern>${MILLRACE_LOG_FILE}.%i</fileNamePattern>
      <maxIndex>5</maxIndex>
    </rollingPolicy>
    <triggeringPolicy class="ch.qos.logback.core.rolling.SizeBasedTriggeringPolicy">
      <maxFileSize>${MILLRACE_LOG_FILE_SIZE:-20MB}</maxFileSize>
      <checkIncrement>1 second</checkIncrement>
    </triggeringPolicy>
    <encoder>
      <pattern>%d{yyyy-MM-dd'T'HH:mm:ss.SSSXXX} %-5level [%thread] %logger{36}: %msg%n</pattern>
    </encoder>
  </appender>
  <include resource="millrace-log-levels.xml"/>
</configuration>
