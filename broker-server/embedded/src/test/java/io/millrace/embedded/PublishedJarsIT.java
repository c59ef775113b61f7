package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.security.CertificateAuthority;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The jars for applications contain nothing that could clash with another library. */
class PublishedJarsIT {
  private static final String SUFFIX = "-" + System.getProperty("millrace.version") + ".jar";
  private static final String CLIENT_JAR =
      "../../client-java/shaded/target/millrace-client" + SUFFIX;
  private static final String TEST_JAR = "target/millrace-test" + SUFFIX;

  @Test
  void clientIsSmallAndIsolated() throws IOException {
    File jar = new File(CLIENT_JAR);
    assertThat(jar.length()).isLessThan(7_900_000);
    assertIsolated(jar, "io.millrace.client", "(META-INF/services/)?io.millrace.(client|common).*");
  }

  @Test
  void testSupportIsIsolated() throws IOException {
    assertIsolated(
        new File(TEST_JAR), "io.millrace.embedded", "(META-INF/services/)?io.millrace.embedded.*");
  }

  /** Relocation can break resource and service lookups, which the other tests would not notice. */
  @Test
  void optionalPartsWorkAfterRelocation(@TempDir Path certificates) throws Exception {
    new CertificateAuthority(certificates).issue("server", "127.0.0.1");
    Stream<String> libraries =
        Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
            .filter(jar -> jar.matches(".*(slf4j-api|rocksdbjni|kafka-clients)-.*"));
    String classPath =
        Stream.concat(Stream.of(CLIENT_JAR, TEST_JAR), libraries)
            .collect(Collectors.joining(File.pathSeparator));
    String java = System.getProperty("java.home") + "/bin/java";

    Process application =
        new ProcessBuilder(
                java,
                "-XX:TieredStopAtLevel=1",
                "-cp",
                classPath,
                "src/it/OptionalParts.java",
                certificates.toString())
            .redirectErrorStream(true)
            .start();

    assertThat(application.getInputStream())
        .asString(StandardCharsets.UTF_8)
        .contains("received from Kafka", "HTTP 200 200 200 200 200", "logged in as root");
    assertThat(application.waitFor()).isZero();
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
