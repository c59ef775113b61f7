package io.millrace.tools.fault.torture.cluster;

import io.millrace.client.ClientConfig;
import java.nio.file.Path;
import java.util.Map;
import org.apache.kafka.common.security.scram.ScramLoginModule;

/**
 * The credentials for a secure cluster.
 *
 * @param trust the PEM certificate of the authority that signed the brokers' certificates
 */
public record Login(Path trust, String user, String password) {

  public void configure(ClientConfig.Builder config) {
    config.tls(trust).credentials(user, password);
  }

  public Map<String, String> kafkaSettings() {
    String module =
        "%s required username=\"%s\" password=\"%s\";"
            .formatted(ScramLoginModule.class.getName(), user, password);
    return Map.ofEntries(
        Map.entry("security.protocol", "SASL_SSL"),
        Map.entry("ssl.truststore.type", "PEM"),
        Map.entry("ssl.truststore.location", trust.toString()),
        Map.entry("sasl.mechanism", "SCRAM-SHA-256"),
        Map.entry("sasl.jaas.config", module));
  }
}
