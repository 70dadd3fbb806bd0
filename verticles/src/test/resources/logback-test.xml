<!-- The log of tests below verticles/app, where ConsoleLog is not on the class path. -->
<configuration>
  <appender name="console" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder>
      <pattern>%d{HH:mm:ss.SSS} %-5level %msg%n%ex{short}</pattern>
    </encoder>
  </appender>
  <logger name="shoal" level="info"/>
  <root level="error">
    <appender-ref ref="console"/>
  </root>
</configuration>
