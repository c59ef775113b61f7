package io.millrace.broker.credentials;

import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * When a certificate that the broker has loaded expires.
 *
 * @param file where the certificate was read from. The file may hold a newer one by now.
 * @param subject the distinguished name, such as {@code O=Millrace,CN=broker-1}
 */
public record CertificateExpiry(Path file, String subject, Instant time) {

  /** The alert {@code MillraceCertificateExpiring} has the same threshold. */
  private static final Duration WARNING_TIME = Duration.ofDays(30);

  /** Returns whether the certificate has expired, or will within 30 days. */
  public boolean needsRenewal(Instant now) {
    return !now.plus(WARNING_TIME).isBefore(time);
  }

  static Stream<CertificateExpiry> of(Path file, List<X509Certificate> certificates) {
    return certificates.stream()
        .map(
            each ->
                new CertificateExpiry(
                    file,
                    each.getSubjectX500Principal().getName(),
                    each.getNotAfter().toInstant()));
  }

  /**
   * Returns the expiry of the newest trusted CA that issued a chain, if there is one. A bundle may
   * also hold unrelated CAs, or the predecessor of a renewed one, and those may expire harmlessly.
   */
  static Stream<CertificateExpiry> ofIssuer(
      Path file, List<X509Certificate> trusted, List<X509Certificate> chain) {
    var names = chain.stream().map(X509Certificate::getIssuerX500Principal).toList();
    var issuers = trusted.stream().filter(ca -> names.contains(ca.getSubjectX500Principal()));
    return of(file, issuers.toList()).max(Comparator.comparing(CertificateExpiry::time)).stream();
  }
}
