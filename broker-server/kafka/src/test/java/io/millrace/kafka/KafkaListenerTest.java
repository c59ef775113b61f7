package io.millrace.kafka;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.Extensions;
import io.millrace.broker.config.ConfigException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class KafkaListenerTest {

  @ParameterizedTest
  @CsvSource({
    "kafka.listen=0.0.0.0:9092, Invalid kafka.advertised",
    "kafka.advertised=host:9092, kafka.listen is missing",
    "kafka.forwarded.listen=127.0.0.1:9093, kafka.listen is missing"
  })
  void readingTheFileRejectsContradictorySettings(String line, String error, @TempDir Path folder)
      throws IOException {
    Path file = folder.resolve("broker.properties");
    Files.write(file, List.of("broker.id=1", "listen=127.0.0.1:0", "data.dir=data", line));

    assertThatThrownBy(() -> Extensions.readConfig(file))
        .isInstanceOf(ConfigException.class)
        .hasMessageStartingWith(file + ": " + error);
  }
}
