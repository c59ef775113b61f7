package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import org.junit.jupiter.api.Test;

/** The jars for applications contain nothing that could clash with another library. */
class PublishedJarsIT {
  private static final String SUFFIX = "-" + System.getProperty("millrace.version") + ".jar";

  @Test
  void clientIsSmallAndIsolated() throws IOException {
    File jar = new File("../../client-java/shaded/target/millrace-client" + SUFFIX);
    assertThat(jar.length()).isLessThan(7_900_000);
    assertIsolated(jar, "io.millrace.client", "io/millrace/(client|common)/.*");
  }

  @Test
  void testSupportIsIsolated() throws IOException {
    assertIsolated(
        new File("target/millrace-test" + SUFFIX),
        "io.millrace.embedded",
        "(META-INF/services/)?io.millrace.embedded.*");
  }

  private static void assertIsolated(File file, String module, String ownEntries)
      throws IOException {
    try (JarFile jar = new JarFile(file)) {
      assertThat(jar.getManifest().getMainAttributes().getValue("Automatic-Module-Name"))
          .isEqualTo(module);
      assertThat(jar.stream().map(JarEntry::getName))
          .filteredOn(name -> !name.matches(ownEntries + "|.*/|META-INF/millrace/LICENSE.*"))
          .containsExactlyInAnyOrder(JarFile.MANIFEST_NAME, "META-INF/millrace/NOTICE.txt");
    }
  }
}
