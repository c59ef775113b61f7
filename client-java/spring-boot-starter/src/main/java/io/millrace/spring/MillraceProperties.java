package io.millrace.spring;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The application's {@code millrace.*} properties.
 *
 * @param bootstrapServers {@code host:port} addresses of brokers
 * @param properties keys of the client, the producer and the listeners, such as {@code linger.ms}
 * @param shutdownTimeout how long a shutdown waits for running listeners before it interrupts them
 */
@ConfigurationProperties("millrace")
public record MillraceProperties(
    @DefaultValue("127.0.0.1:19801") List<String> bootstrapServers,
    @DefaultValue Map<String, String> properties,
    @DefaultValue("20s") Duration shutdownTimeout) {

  /** Returns a new copy of the settings, in the form that the client's configurations read. */
  public Properties toClientProperties() {
    Properties all = new Properties();
    all.put("bootstrap.servers", String.join(",", bootstrapServers));
    all.putAll(properties);
    return all;
  }
}
