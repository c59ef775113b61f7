package io.millrace.protocol.text;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.condition.EnabledIf;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Reads what OpenSSL writes. */
@EnabledIf("hasOpenSsl")
class PemTest {
  @TempDir private Path directory;

  @ParameterizedTest
  @CsvSource({
    "genrsa -traditional 2048, RSA PRIVATE KEY",
    "ecparam -genkey -name prime256v1, EC PRIVATE KEY",
    "ecparam -genkey -name secp521r1, EC PRIVATE KEY",
    "genpkey -algorithm ed25519, BEGIN PRIVATE KEY"
  })
  void readsAKeyAndItsCertificateFromOneFile(String generate, String label) throws Exception {
    String key = openssl(generate);
    assertThat(key).contains(label);
    Files.writeString(directory.resolve("key"), key);
    String certificate = openssl("req -x509 -key key -subj /CN=test");

    for (String text :
        List.of(key + certificate, "\uFEFF" + (certificate + key).replace("\n", "\r\n"))) {
      Path file = Files.writeString(directory.resolve("both"), text);
      assertThat(Pem.certificates(file)).hasSize(1);
      assertThat(Pem.privateKey(file, file, Pem.certificates(file).get(0))).isNotNull();
    }
  }

  static boolean hasOpenSsl() {
    return Stream.of(System.getenv("PATH").split(":"))
        .anyMatch(each -> Files.isExecutable(Path.of(each, "openssl")));
  }

  private String openssl(String arguments) throws Exception {
    Process process =
        new ProcessBuilder(("openssl " + arguments).split(" "))
            .directory(directory.toFile())
            .start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(arguments).isZero();
    return output;
  }
}
