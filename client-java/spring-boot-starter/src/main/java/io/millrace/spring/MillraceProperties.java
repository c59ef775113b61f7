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
 * @param shutdownTimeout the total time for stopping the listeners and sending buffered records
 * @param autoStartup whether listeners start with the application, unless they say otherwise
 */
@ConfigurationProperties("millrace")
public record MillraceProperties(
    @DefaultValue("127.0.0.1:19801") List<String> bootstrapServers,
    @DefaultValue Map<String, String> properties,
    @DefaultValue("20s") Duration shutdownTimeout,
    @DefaultValue("true") boolean autoStartup) {

  /** Returns a new copy of the settings, in the form that the client's configurations read. */
  public Properties toClientProperties() {
    Properties all = new Properties();
    all.put("bootstrap.servers", String.join(",", bootstrapServers));
    all.putAll(properties);
    return all;
  }
}
