package io.millrace.broker.limit;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.Extensions;
import io.millrace.broker.config.BrokerConfig;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Properties;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/**
 * The reference page is generated from {@link Limit} and from the constants that its template names
 * in braces. After a change, run this test with {@code -Dmillrace.write.reference=true}.
 */
class LimitsReferenceTest {
  private static final Path PAGE = Path.of("..", "..", "docs", "reference", "limits.md");
  private static final Path TEMPLATE = Path.of("src", "test", "resources", "limits.template");
  private static final Pattern CONSTANT = Pattern.compile("\\{([\\w.]+)#(\\w+)}");

  @Test
  void referenceMatchesTheCode() throws Exception {
    String page =
        CONSTANT
            .matcher(Files.readString(TEMPLATE))
            .replaceAll(match -> format(constant(match.group(1), match.group(2))))
            .replace("{limits}", rows());
    if (Boolean.getBoolean("millrace.write.reference")) {
      Files.writeString(PAGE, page);
    }

    assertThat(PAGE).content().isEqualTo(page);
  }

  private static List<Limit> limits() throws ReflectiveOperationException {
    List<Limit> limits = new ArrayList<>();
    for (String owner :
        List.of(
            "broker.limit.Limit",
            "queue.state.Queues",
            "transaction.TransactionExtension",
            "auth.Users",
            "kafka.config.DynamicConfigs")) {
      for (Field field : Class.forName("io.millrace." + owner).getDeclaredFields()) {
        if (field.getType() == Limit.class) {
          field.setAccessible(true);
          limits.add((Limit) field.get(null));
        }
      }
    }
    return limits;
  }

  private static String rows() throws ReflectiveOperationException {
    StringBuilder rows = new StringBuilder();
    for (Limit limit : limits()) {
      var report = limit.reached("", 0, 0, 0).findFirst().orElseThrow();
      String subject = report.getSubject();
      rows.append(
          "| %s%s | %s | %s | %s. |\n"
              .formatted(
                  Character.toUpperCase(subject.charAt(0)),
                  subject.substring(1),
                  format(limit.max(withHeap(512))),
                  format(limit.max(withHeap(4096))),
                  report.getRemedy()));
    }
    return rows.toString().strip();
  }

  private static BrokerConfig withHeap(long mebibytes) {
    var settings = new Properties();
    settings.setProperty("broker.id", "1");
    settings.setProperty("listen", "127.0.0.1:0");
    settings.setProperty("data.dir", "data");
    return BrokerConfig.of(settings, mebibytes << 20, Long.MAX_VALUE, Extensions.settings());
  }

  private static long constant(String className, String name) {
    try {
      Field field = Class.forName("io.millrace." + className).getDeclaredField(name);
      field.setAccessible(true);
      return field.getLong(null);
    } catch (ReflectiveOperationException e) {
      throw new AssertionError("The template names a missing constant", e);
    }
  }

  private static String format(long value) {
    return value % (1 << 20) == 0
        ? (value >> 20) + " Mi"
        : String.format(Locale.ROOT, "%,d", value);
  }
}
