package io.millrace.client.internal.util;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

class PropertyKeysTest {
  @Test
  void reportsAnUnknownKeyOnce() {
    List<String> keys = List.of("linger.ms", "lingre.ms", "group.id");
    assertThat(PropertyKeys.newlyUnknown(keys)).containsExactly("lingre.ms");
    assertThat(PropertyKeys.newlyUnknown(keys)).isEmpty();
  }
}
