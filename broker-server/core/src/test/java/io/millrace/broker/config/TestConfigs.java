package io.millrace.broker.config;

import java.util.List;
import java.util.Map;
import java.util.Properties;

/** Broker configurations for tests of single components. */
public final class TestConfigs {

  private TestConfigs() {}

  public static BrokerConfig defaults() {
    Properties properties = new Properties();
    properties.putAll(Map.of("broker.id", "1", "listen", "127.0.0.1:0", "data.dir", "unused"));
    return BrokerConfig.of(properties, 256 << 20, List.of());
  }
}
