package io.millrace.cluster.docs;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;

/**
 * The reference page is generated from {@link ConfigKey}. After a change run this test with {@code
 * -Dmillrace.write.reference=true}, which writes the page.
 */
class ConfigReferenceTest {

  private static final Path PAGE =
      Path.of("..", "..", "docs", "reference", "broker-configuration.md");

  private static final Set<String> FIRST =
      Set.of(
          "broker.id",
          "broker.rack",
          "listen",
          "advertised",
          "data.dir",
          "cluster.brokers",
          "cluster.secret.file",
          "auth.enabled",
          "tls.certificate",
          "tls.key",
          "http.listen",
          "kafka.listen");

  private static String page() {
    StringBuilder page =
        new StringBuilder(
            """
            # Broker configuration

            The broker reads a UTF-8 properties file, given with `--config`. It does not start if a key is
            unknown or a value is invalid. Sizes are bytes, or integers with KiB, MiB or GiB. The effective
            values are logged at startup. In a value, `${NAME}` stands for an environment variable.

            ## The settings that matter

            `cluster up` and `cluster configure` write a working file. These are the ones to review.
            """);
    List<ConfigKey<?>> keys = BrokerConfig.of(required(), 1 << 30, Extensions.settings()).keys();
    var byImportance =
        keys.stream().collect(Collectors.partitioningBy(key -> FIRST.contains(key.name())));
    assertThat(byImportance.get(true)).hasSameSizeAs(FIRST);
    return page
        + table(byImportance.get(true))
        + "\n## All others\n"
        + table(byImportance.get(false));
  }

  private static String table(List<ConfigKey<?>> keys) {
    var table = new StringBuilder("\n| Key | Description |\n|---|---|\n");
    for (ConfigKey<?> key : keys) {
      String required = key.defaultValue() == null ? " Required." : "";
      table.append("| `%s` | %s%s |\n".formatted(key.name(), key.doc(), required));
    }
    return table.toString();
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
