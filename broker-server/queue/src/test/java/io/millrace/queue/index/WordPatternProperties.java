package io.millrace.queue.index;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;

class WordPatternProperties {

  @Property
  void agreesWithARegularExpression(
      @ForAll("patterns") String pattern, @ForAll("texts") String text) {
    String regex =
        ("." + pattern).replace('.', '/').replace("/*", "/[^/]*").replace("/#", "(/[^/]*)*");
    assertThat(new WordPattern(pattern).matches(UTF_8.encode(text)))
        .isEqualTo(("." + text).replace('.', '/').matches(regex));
  }

  @Provide
  Arbitrary<String> patterns() {
    return joined("a", "ab", "*", "#");
  }

  @Provide
  Arbitrary<String> texts() {
    return joined("a", "ab", "");
  }

  private static Arbitrary<String> joined(String... words) {
    return Arbitraries.of(words)
        .list()
        .ofMinSize(1)
        .ofMaxSize(6)
        .map(list -> String.join(".", list));
  }
}
