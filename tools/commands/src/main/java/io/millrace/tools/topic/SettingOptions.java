package io.millrace.tools.topic;

import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.Range;
import io.millrace.protocol.topic.TopicSetting;
import io.millrace.tools.cli.Quantities;
import java.time.Duration;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.Spec;
import picocli.CommandLine.TypeConversionException;

/** A mixin with one option for each row of {@link TopicSetting}. */
final class SettingOptions {
  private final Map<String, OptionSpec> options = new TreeMap<>();

  @Spec
  void addOptions(CommandSpec mixin) {
    for (TopicSetting setting : TopicSetting.values()) {
      OptionSpec option =
          OptionSpec.builder("--" + setting.key())
              .type(String.class)
              .paramLabel(label(setting))
              .converters(text -> parse(setting, text))
              .description(setting.description(), "Default: " + describeDefault(setting))
              .build();
      options.put(setting.key(), option);
      mixin.addOption(option);
    }
  }

  /** Returns the values of the options that were given, by key. */
  Map<String, String> values() {
    Map<String, String> values = new TreeMap<>();
    options.forEach((key, option) -> values.compute(key, (same, none) -> option.getValue()));
    return values;
  }

  private static String label(TopicSetting setting) {
    return switch (setting.range().type()) {
      case MILLIS -> "TIME";
      case BYTES -> "SIZE";
      case RATIO -> "FRACTION";
      case CHOICE -> String.join("|", setting.choices());
    };
  }

  /** Converts a value such as "7d" to the form in which {@code topic describe} reports it. */
  private static String parse(TopicSetting setting, String text) {
    String value =
        switch (setting.range().type()) {
          case MILLIS -> String.valueOf(Quantities.duration(text).toMillis());
          case BYTES -> String.valueOf(Quantities.bytes(text));
          case RATIO, CHOICE -> text.toLowerCase(Locale.ROOT);
        };
    try {
      TopicSettings.Builder parsed = TopicSettings.newBuilder();
      setting.set(parsed, value);
      setting.check(parsed);
      return setting.get(parsed);
    } catch (IllegalArgumentException e) {
      throw new TypeConversionException(e.getMessage());
    }
  }

  static String describeDefault(TopicSetting setting) {
    return setting.defaultRule() != null
        ? setting.defaultRule()
        : format(setting.range(), setting.defaultValue(TopicSettings.getDefaultInstance()));
  }

  /** Formats a value the way a user would type it. */
  static String format(Range range, String value) {
    if (range.zeroIsUnlimited() && value.equals("0")) {
      return "0 (unlimited)";
    }
    return switch (range.type()) {
      case MILLIS -> Quantities.text(Duration.ofMillis(Long.parseLong(value)));
      case BYTES -> Quantities.sizeText(Long.parseLong(value));
      case RATIO, CHOICE -> value;
    };
  }
}
