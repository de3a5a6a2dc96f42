<configuration>
  <statusListener class="ch.qos.logback.core.status.NopStatusListener"/>
  <turboFilter class="dev.stardust.ops.node.RepeatedWarnings"/>
  <appender name="STDERR" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder>
      <pattern>%d{yyyy-MM-dd HH:mm:ss.SSS} %-5level %logger{0} [%thread] %msg%n</pattern>
    </encoder>
  </appender>
  <logger name="dev.stardust" level="INFO"/>
  <logger name="org.apache.ratis" level="WARN"/>
  <logger name="org.apache.pekko" level="WARN"/>
  <logger name="org.eclipse.jetty" level="WARN"/>
  <logger name="io.javalin" level="WARN"/>
  <!-- It reports a taken port with a stack trace; the node tells it in one line. -->
  <logger name="io.javalin.Javalin" level="OFF"/>
  <root level="INFO">
    <appender-ref ref="STDERR"/>
  </root>
</configuration>
