package io.millrace.cluster.docs;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Properties;
import org.junit.jupiter.api.Test;

/**
 * The reference page is generated from {@link ConfigKey}. After a change run this test with {@code
 * -Dmillrace.write.reference=true}, which writes the page.
 */
class ConfigReferenceTest {

  private static final Path PAGE =
      Path.of("..", "..", "docs", "reference", "broker-configuration.md");

  private static String page() {
    StringBuilder page =
        new StringBuilder(
            """
            # Broker configuration

            The broker reads a UTF-8 properties file, given with `--config`. It does not start if a key is
            unknown or a value is invalid. Sizes are bytes, or integers with KiB, MiB or GiB. The effective
            values are logged at startup. In a value, `${NAME}` stands for an environment variable.

            | Key | Required | Description |
            |---|---|---|
            """);
    for (ConfigKey<?> key : BrokerConfig.of(required(), 1 << 30, Extensions.settings()).keys()) {
      page.append("| `")
          .append(key.name())
          .append("` | ")
          .append(key.defaultValue() == null ? "required" : "")
          .append(" | ")
          .append(key.doc())
          .append(" |\n");
    }
    return page.toString();
  }

  private static Properties required() {
    var settings = new Properties();
    settings.putAll(Map.of("broker.id", "1", "listen", "127.0.0.1:0", "data.dir", "data"));
    return settings;
  }

  @Test
  void referenceMatchesTheCode() throws IOException {
    if (Boolean.getBoolean("millrace.write.reference")) {
      Files.createDirectories(PAGE.getParent());
      Files.writeString(PAGE, page());
    }
    assertThat(PAGE).content().isEqualTo(page());
  }
}
