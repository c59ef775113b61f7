package io.millrace.tools.local;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.Extensions;
import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checks the files. {@code DeploymentIT} starts brokers from them. */
class ConfigureCommandTest {
  private static final int DNS = 2;
  private static final int IP = 7;

  @TempDir private Path directory;

  private TestTerminal.Finished configure(String addresses) {
    return new TestTerminal(directory.resolve("home"))
        .run("cluster", "configure", directory.resolve("mill").toString(), addresses);
  }

  @Test
  void writesAPrivateFolderForEachMachine() throws Exception {
    TestTerminal.Finished finished = configure("mill-1.example,192.0.2.2:7000,[2001:db8::3]");

    assertThat(finished.exitCode()).as(finished.err()).isZero();
    Path mill = directory.resolve("mill");
    assertThat(namesOf(1)).contains(List.of(DNS, "broker-1"), List.of(DNS, "mill-1.example"));
    assertThat(namesOf(2)).containsOnly(List.of(DNS, "broker-2"), List.of(IP, "192.0.2.2"));
    assertThat(namesOf(3)).contains(List.of(IP, "2001:db8:0:0:0:0:0:3"));
    assertThat(Files.readAllLines(mill.resolve("broker-2/broker.properties")))
        .contains(
            "cluster.brokers=1@mill-1.example:19801,2@192.0.2.2:7000,3@[2001:db8::3]:19801",
            "listen=0.0.0.0:7000",
            "advertised=192.0.2.2:7000",
            "kafka.advertised=192.0.2.2:7200",
            "auth.enabled=true",
            "peer.tls.key=broker-2.key");
    assertThat(Extensions.readConfig(mill.resolve("broker-3/broker.properties")).describe())
        .contains("listen = [::]:19801");
    assertThat(mill.resolve("broker-2").toFile().list())
        .as("neither the CA's key nor the password")
        .containsOnly(
            "broker.properties", "broker-2.pem", "broker-2.key", "ca.pem", "cluster.secret");
    assertThat(finished.out() + finished.err())
        .doesNotContain(Files.readString(mill.resolve("security/admin.password")).strip());
    try (Stream<Path> paths = Files.walk(mill)) {
      for (Path path : paths.toList()) {
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(path)))
            .as("%s", path)
            .isEqualTo(Files.isDirectory(path) ? "rwx------" : "rw-------");
      }
    }
  }

  private List<List<?>> namesOf(int broker) throws Exception {
    Path file = directory.resolve("mill/broker-" + broker + "/broker-" + broker + ".pem");
    try (InputStream in = Files.newInputStream(file)) {
      var certificate = CertificateFactory.getInstance("X.509").generateCertificate(in);
      return List.copyOf(((X509Certificate) certificate).getSubjectAlternativeNames());
    }
  }

  @Test
  void leavesAnExistingDirectoryAlone() throws IOException {
    Path mill = Files.createDirectory(directory.resolve("mill"));

    TestTerminal.Finished finished = configure("mill-1.example");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(finished.err()).contains(mill + " already exists", "name a new directory");
    assertThat(mill).isEmptyDirectory();
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          a,b             | 1, 3 or 5 brokers, but a,b names 2
          a,b,A           | a:19801 and A:19801 would share a port
          a:7000,a:7100,b | the first uses [7000, 7100, 7200]
          a,b,127.0.0.1   | replace the loopback address
          localhost,a,b   | replace the loopback address
          0.0.0.0         | '0.0.0.0' is not the address of a machine
          10.0.0.256      | '10.0.0.256' is not the address of a machine
          mill_1          | 'mill_1' is not the address of a machine
          a -ext bc:1     | 'a -ext bc' is not the address of a machine
          2001:db8::3     | needs brackets
          a:x             | non-numeric port
          a:65500         | the port of a must be between 1 and 65335, but is 65500
          """)
  void rejectsBadAddressesBeforeWriting(String addresses, String expected) {
    TestTerminal.Finished finished = configure(addresses);

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.USAGE);
    assertThat(finished.errorLines()).singleElement().asString().contains(expected);
    assertThat(directory).isEmptyDirectory();
  }
}
