package io.millrace.broker.credentials;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.config.TlsFiles;
import io.netty.handler.ssl.SslContext;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Only a complete and valid pair of files replaces the certificate. */
class ServerTlsTest {

  @TempDir static Path caDirectory;
  private static CertificateAuthority ca;
  private static TlsFiles first;
  private static TlsFiles second;

  @TempDir Path directory;
  private TlsFiles live;
  private ServerTls tls;

  @BeforeAll
  static void issue() throws IOException {
    ca = new CertificateAuthority(caDirectory);
    first = ca.issue("first");
    second = ca.issue("second");
  }

  @BeforeEach
  void load() throws IOException {
    live =
        new TlsFiles(
            Files.copy(first.certificate(), directory.resolve("live.pem")),
            Files.copy(first.key(), directory.resolve("live.key")),
            null);
    tls = new ServerTls(live, null, Instant.now());
  }

  @Test
  void waitsForBothFilesToBeComplete() throws IOException {
    assertThat(reloads()).as("unchanged").isFalse();
    for (int length = 0; length < 200; length += 40) {
      Files.writeString(
          live.certificate(), Files.readString(second.certificate()).substring(0, length));
      assertThat(reloads()).as("half a certificate").isFalse();
    }
    Files.write(live.certificate(), Files.readAllBytes(second.certificate()));
    assertThat(reloads()).as("the old key").isFalse();
    Files.writeString(live.key(), Files.readString(second.key()).substring(0, 60));
    assertThat(reloads()).as("half a key").isFalse();
    Files.delete(live.key());
    assertThat(reloads()).as("no key").isFalse();
    Files.copy(second.key(), live.key());
    assertThat(reloads()).isTrue();
  }

  @Test
  void ignoresAnExpiredReplacement() throws IOException {
    TlsFiles expired = ca.issue("expired", Duration.ofDays(1000));
    Files.write(live.certificate(), Files.readAllBytes(expired.certificate()));
    Files.write(live.key(), Files.readAllBytes(expired.key()));
    assertThat(reloads()).isFalse();
  }

  @Test
  void rejectsAWrongOrExposedKeyAtStartup() throws IOException {
    assertThatThrownBy(
            () ->
                new ServerTls(
                    new TlsFiles(first.certificate(), second.key(), null), null, Instant.now()))
        .hasMessageContaining("belongs to another certificate");
    Files.setPosixFilePermissions(live.key(), PosixFilePermissions.fromString("rw-r--r--"));
    assertThatThrownBy(() -> new ServerTls(live, null, Instant.now()))
        .hasMessageContaining("chmod 600");
  }

  @Test
  void asksForRenewalThirtyDaysBeforeTheChainOrItsCaExpires() throws IOException {
    Path bundle = directory.resolve("bundle.pem");
    String unrelated = Files.readString(second.certificate());
    Files.writeString(bundle, unrelated + Files.readString(ca.certificate()));
    tls = new ServerTls(live, bundle, Instant.now());

    assertThat(toRenewAfter(699)).isEmpty();
    assertThat(toRenewAfter(701)).containsExactly("O=Millrace,CN=first");
    assertThat(toRenewAfter(3621)).containsExactly("O=Millrace,CN=first", "O=Millrace,CN=ca");
  }

  @Test
  void reportsTheExpiryOfTheCertificateInUse() throws IOException {
    Files.write(live.certificate(), Files.readAllBytes(second.certificate()));
    tls.reload();
    assertThat(toRenewAfter(701)).containsExactly("O=Millrace,CN=first");
    Files.write(live.key(), Files.readAllBytes(second.key()));
    tls.reload();
    assertThat(toRenewAfter(701)).containsExactly("O=Millrace,CN=second");
  }

  private List<String> toRenewAfter(int days) {
    Instant then = Instant.now().plus(Duration.ofDays(days));
    return tls.expiries().stream()
        .filter(each -> each.needsRenewal(then))
        .map(CertificateExpiry::subject)
        .toList();
  }

  private boolean reloads() {
    SslContext before = tls.context();
    tls.reload();
    return tls.context() != before;
  }
}
