package io.millrace.cluster.packaging;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.auth.CertificateAuthority;
import io.millrace.embedded.ClusterFixture;
import java.io.File;
import java.io.IOException;
import java.lang.module.ModuleDescriptor;
import java.lang.module.ModuleFinder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The jars for applications contain nothing that could clash with another library. */
class PublishedJarsIT {
  private static final String SUFFIX = "-" + System.getProperty("millrace.version") + ".jar";
  private static final String CLIENT_JAR =
      "../../client-java/client/target/millrace-client" + SUFFIX;
  private static final String TEST_JAR = "../../broker-server/test/target/millrace-test" + SUFFIX;

  @Test
  void clientIsSmallAndIsolated() throws IOException {
    File jar = new File(CLIENT_JAR);
    assertThat(jar.length()).isLessThan(7_900_000);
    assertIsolated(
        jar,
        "io.millrace.client",
        "module-info.class|(META-INF/services/)?io.millrace.(client|common).*");
  }

  @Test
  void clientModuleExportsEveryPublicPackage() {
    var module = ModuleFinder.of(Path.of(CLIENT_JAR)).findAll().iterator().next().descriptor();

    assertThat(module.exports().stream().map(ModuleDescriptor.Exports::source))
        .containsExactlyInAnyOrderElementsOf(
            module.packages().stream().filter(name -> !name.contains(".internal")).toList());
  }

  /** Spring reads the spring.factories of every jar, so ours cannot hide another library's. */
  @Test
  void testSupportIsIsolated() throws IOException {
    assertIsolated(
        new File(TEST_JAR),
        "io.millrace.embedded",
        "META-INF/spring.factories|(META-INF/services/)?io.millrace.embedded.*");
  }

  /** Relocation can break resource and service lookups, which the other tests would not notice. */
  @Test
  void optionalPartsWorkAfterRelocation(@TempDir Path certificates) throws Exception {
    new CertificateAuthority(certificates).issue("server", "127.0.0.1");
    String classPath = path(libraries("/(slf4j-api|kafka-clients)-"), CLIENT_JAR, TEST_JAR);
    assertThat(run("java", "-cp", classPath, "src/it/OptionalParts.java", certificates.toString()))
        .contains("received from Kafka", "HTTP 200 200 200 200 200", "logged in as root");
  }

  @Test
  void testSupportDoesNotBringRocksDb() throws IOException {
    assertThat(Path.of("../../broker-server/test/dependency-reduced-pom.xml"))
        .content()
        .doesNotContain("rocksdbjni");
  }

  /** The application requires only the client and Jackson 3. It logs in and compresses with LZ4. */
  @Test
  void clientWorksOnTheModulePathWithJackson3(@TempDir Path directory) throws Exception {
    String modules =
        path(libraries("/slf4j-api-|/tools/jackson/|/jackson-annotations-"), CLIENT_JAR);
    String classes = directory.resolve("classes").toString();
    run(
        "javac",
        "-p",
        modules,
        "-d",
        classes,
        "src/it/shop/module-info.java",
        "src/it/shop/shop/Shop.java");
    new CertificateAuthority(directory).issue("server", "127.0.0.1");
    var builder =
        ClusterFixture.builder()
            .admin("root", "p\u00e4ssword")
            .setting("tls.certificate", directory.resolve("server.pem"))
            .setting("tls.key", directory.resolve("server.key"));
    try (var cluster = builder.brokers(1).start()) {
      String output =
          run(
              "java",
              "-cp",
              path(libraries("/lz4-java-")),
              "-p",
              path(Stream.of(modules), classes),
              "-m",
              "shop/shop.Shop",
              cluster.bootstrapServers(),
              directory.resolve("ca.pem").toString());
      assertThat(output).contains("Order[item=salt, count=2]");
    }
  }

  /** Returns the jars of this test's class path whose names contain the pattern. */
  private static Stream<String> libraries(String pattern) {
    return Stream.of(System.getProperty("java.class.path").split(File.pathSeparator))
        .filter(Pattern.compile(pattern).asPredicate());
  }

  private static String path(Stream<String> libraries, String... others) {
    return Stream.concat(Stream.of(others), libraries)
        .collect(Collectors.joining(File.pathSeparator));
  }

  /** Runs a tool of the JDK, which must succeed, and returns its output. */
  private static String run(String tool, String... arguments) throws Exception {
    var builder = new ProcessBuilder(System.getProperty("java.home") + "/bin/" + tool);
    builder.command().addAll(List.of(arguments));
    builder.environment().put("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1");
    Process process = builder.redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }

  private static void assertIsolated(File file, String module, String ownEntries)
      throws IOException {
    try (JarFile jar = new JarFile(file)) {
      assertThat(jar.getManifest().getMainAttributes().getValue("Automatic-Module-Name"))
          .isEqualTo(module);
      assertThat(jar.stream().map(JarEntry::getName))
          .filteredOn(
              name ->
                  !name.matches(ownEntries + "|.*/|META-INF/(millrace/(LICENSE|NOTICE)-|sbom/).*"))
          .containsExactlyInAnyOrder(JarFile.MANIFEST_NAME, "META-INF/millrace/NOTICE.txt");
    }
  }
}
