package io.millrace.cluster.upgrade;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonParser;
import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.client.ClientConfig;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.protocol.topic.Range;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.tools.CommandTree;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Model.PositionalParamSpec;

/** The names that programs compile against and that users type. See {@link Listing}. */
class ReleasedNamesIT {
  private static final String STARTER = "client-java/spring-boot-starter";

  @Test
  void javaApi() throws IOException {
    List<Path> classes =
        Stream.of("protocol", "client-java/core", "client-java/jdbc", STARTER, "broker-server/test")
            .map(module -> Listing.ROOT.resolve(module).resolve("target/classes"))
            .toList();
    Listing.check("java", JavaApi.of(classes));
  }

  @Test
  void commandsAndOptions() throws IOException {
    List<Feature> features = new ArrayList<>();
    for (CommandSpec command : CommandTree.COMMANDS) {
      String name = CommandTree.nameOf(command);
      List<String> required =
          command.requiredArgs().stream()
              .filter(argument -> argument.group() == null)
              .map(
                  each -> each instanceof OptionSpec option ? option.longestName() : position(each))
              .toList();
      features.add(Feature.requiring(name, required));
      for (String alias : command.aliases()) {
        features.add(new Feature(CommandTree.nameOf(command.parent()) + " " + alias, name));
      }
      command
          .positionalParameters()
          .forEach(each -> features.add(new Feature(name, position(each))));
      for (OptionSpec option : command.options()) {
        Stream.of(option.names()).forEach(each -> addOption(features, name + " " + each, option));
      }
    }
    Listing.check("commands", features);
  }

  private static String position(ArgSpec argument) {
    return "argument " + ((PositionalParamSpec) argument).index();
  }

  private static void addOption(List<Feature> features, String name, OptionSpec option) {
    if (option.arity().min() == 0) {
      features.add(new Feature(name, "flag"));
    }
    if (option.arity().max() > 0) {
      features.add(new Feature(name, "value"));
    }
    if (option.isMultiValue()) {
      features.add(new Feature(name, "repeatable"));
    }
    if (option.completionCandidates() != null && !option.inherited()) {
      option.completionCandidates().forEach(value -> features.add(Feature.of(name + "=" + value)));
    }
  }

  @Test
  void settings() throws IOException {
    List<Feature> features = new ArrayList<>();
    var minimal = new Properties();
    minimal.putAll(Map.of("broker.id", "1", "listen", "127.0.0.1:0", "data.dir", "data"));
    for (var key : BrokerConfig.of(minimal, 1 << 30, Extensions.settings()).keys()) {
      features.add(new Feature(key.name(), "broker"));
    }
    for (TopicSetting setting : TopicSetting.values()) {
      features.add(new Feature(setting.key(), "topic"));
      if (setting.range().type() == Range.Type.CHOICE) {
        setting.choices().forEach(each -> features.add(Feature.of(setting.key() + "=" + each)));
      }
      if (setting.kafkaName() != null) {
        features.add(new Feature(setting.kafkaName(), "Kafka topic"));
      }
    }
    Map.<String, Consumer<Properties>>of(
            "client", ClientConfig::from,
            "producer", ProducerConfig::from,
            "consumer", ConsumerConfig::from,
            "reader", ReaderConfig::from,
            "queue consumer", QueueConsumerConfig::from)
        .forEach(
            (user, parser) ->
                keysReadBy(parser).forEach(key -> features.add(new Feature(key, user))));
    Path spring =
        Listing.ROOT.resolve(
            STARTER + "/target/classes/META-INF/spring-configuration-metadata.json");
    for (var property :
        JsonParser.parseString(Files.readString(spring))
            .getAsJsonObject()
            .getAsJsonArray("properties")) {
      features.add(new Feature(property.getAsJsonObject().get("name").getAsString(), "Spring"));
    }
    Set<String> variables = variablesIn("docs");
    variables.retainAll(
        variablesIn("bin", "docker", "tools/commands/src/main", "broker-server/core/src/main"));
    variables.forEach(name -> features.add(new Feature(name, "environment")));
    Listing.check("settings", features);
  }

  /** Returns the keys that a parser asks for. A list of known keys could outlive their effect. */
  private static Set<String> keysReadBy(Consumer<Properties> parser) {
    Set<String> keys = new TreeSet<>();
    var properties =
        new Properties() {
          @Override
          public String getProperty(String key) {
            keys.add(key);
            return super.getProperty(key);
          }
        };
    properties.putAll(
        Map.of("bootstrap.servers", "127.0.0.1:1", "group.id", "g", "topics", "t", "queue", "q"));
    properties.putAll(Map.of("auth.user", "ann", "auth.password", "secret"));
    parser.accept(properties);
    assertThat(keys).isNotEmpty();
    return keys;
  }

  private static Set<String> variablesIn(String... directories) throws IOException {
    Pattern variable = Pattern.compile("MILLRACE_[A-Z_]+");
    Set<String> names = new TreeSet<>();
    for (String directory : directories) {
      try (Stream<Path> files = Files.walk(Listing.ROOT.resolve(directory))) {
        for (Path file : files.filter(Files::isRegularFile).toList()) {
          String text = Files.readString(file, ISO_8859_1);
          variable.matcher(text).results().forEach(match -> names.add(match.group()));
        }
      }
    }
    return names;
  }
}
