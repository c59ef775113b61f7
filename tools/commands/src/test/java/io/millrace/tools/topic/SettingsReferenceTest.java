package io.millrace.tools.topic;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.Range;
import io.millrace.protocol.topic.TopicSetting;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/**
 * Checks the table in the reference page against {@link TopicSetting}. After a change, run this
 * test with {@code -Dmillrace.write.reference=true}, which rewrites the table.
 */
class SettingsReferenceTest {

  private static final Path PAGE = Path.of("../../docs/reference/topic-settings.md");
  private static final String HEADER = "| Setting | Default | Range | Kafka config | Meaning |\n";

  private static String table() {
    var table = new StringBuilder(HEADER).append("|---|---|---|---|---|\n");
    for (TopicSetting setting : TopicSetting.values()) {
      table.append(
          "| `%s` | %s | %s | %s | %s |\n"
              .formatted(
                  setting.key(),
                  SettingOptions.describeDefault(setting),
                  range(setting),
                  setting.kafkaName() == null ? "" : "`" + setting.kafkaName() + "`",
                  setting.description()));
    }
    return table.toString();
  }

  private static String range(TopicSetting setting) {
    Range range = setting.range();
    if (range.type() == Range.Type.CHOICE) {
      return "`" + String.join("`, `", setting.choices()) + "`";
    }
    return SettingOptions.format(range, String.valueOf(range.min()))
        + " to "
        + SettingOptions.format(range, String.valueOf(range.max()));
  }

  @Test
  void referenceMatchesTheTable() throws IOException {
    if (Boolean.getBoolean("millrace.write.reference")) {
      String page = Files.readString(PAGE);
      int start = page.indexOf(HEADER);
      int end = page.indexOf("\n\n", start) + 1;
      Files.writeString(PAGE, page.substring(0, start) + table() + page.substring(end));
    }
    assertThat(PAGE).content().contains("\n" + table() + "\n");
  }

  @Test
  void everyOptionalFieldHasARow() {
    assertThat(TopicSettings.getDescriptor().getFields())
        .filteredOn(field -> field.hasPresence())
        .map(field -> field.getJsonName())
        .containsExactlyInAnyOrderElementsOf(
            Stream.of(TopicSetting.values()).map(TopicSetting::jsonName).toList());
  }
}
