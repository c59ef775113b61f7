package io.millrace.broker.security;

import io.millrace.broker.config.PeerTlsFiles;
import io.netty.buffer.ByteBufAllocator;
import io.netty.handler.ssl.ClientAuth;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslProvider;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import javax.naming.InvalidNameException;
import javax.naming.ldap.LdapName;
import javax.naming.ldap.Rdn;
import javax.net.ssl.SSLPeerUnverifiedException;

/**
 * Mutual TLS between brokers. A certificate identifies its broker as {@code broker-<id>}, in a DNS
 * subject alternative name or, if there is none, in the common name (RFC 6125, section 6.4.4). Host
 * names are not checked, so brokers can change addresses. Immutable.
 */
public final class PeerTls {

  /** The first byte of a TLS handshake. No plaintext frame starts with it. */
  public static final int FIRST_BYTE = 22;

  private static final String[] PROTOCOLS = {"TLSv1.3", "TLSv1.2"};

  private static final int DNS_NAME = 2;

  private final SslContext client;
  private final SslContext server;

  private PeerTls(SslContext client, SslContext server) {
    this.client = client;
    this.server = server;
  }

  /**
   * Loads the PEM files.
   *
   * @throws IOException if a file is invalid or the certificate does not identify this broker
   */
  public static PeerTls load(PeerTlsFiles files, int brokerId) throws IOException {
    List<X509Certificate> own = certificates(files.certificate());
    String error = checkName(namesIn(own.get(0)), brokerId);
    if (error != null) {
      throw new IOException(files.certificate() + ": " + error);
    }
    X509Certificate[] trusted = certificates(files.trust()).toArray(X509Certificate[]::new);
    try {
      return new PeerTls(
          SslContextBuilder.forClient()
              .sslProvider(SslProvider.JDK)
              .protocols(PROTOCOLS)
              .keyManager(files.certificate().toFile(), files.key().toFile())
              .trustManager(trusted)
              // checkName verifies the broker id instead of the host name.
              .endpointIdentificationAlgorithm(null)
              .build(),
          SslContextBuilder.forServer(files.certificate().toFile(), files.key().toFile())
              .sslProvider(SslProvider.JDK)
              .protocols(PROTOCOLS)
              .trustManager(trusted)
              .clientAuth(ClientAuth.REQUIRE)
              .build());
    } catch (IOException | IllegalArgumentException unusable) {
      throw new IOException(
          "%s is not a private key for %s (%s); it must be unencrypted PKCS #8 in PEM"
              .formatted(files.key(), files.certificate(), rootCause(unusable)),
          unusable);
    }
  }

  private static List<X509Certificate> certificates(Path file) throws IOException {
    try (InputStream in = new BufferedInputStream(Files.newInputStream(file))) {
      Collection<? extends Certificate> read =
          CertificateFactory.getInstance("X.509").generateCertificates(in);
      if (read.isEmpty()) {
        throw new IOException(file + " contains no PEM certificate");
      }
      return read.stream().map(X509Certificate.class::cast).toList();
    } catch (CertificateException unreadable) {
      throw new IOException(
          file + " is not a PEM certificate file: " + unreadable.getMessage(), unreadable);
    }
  }

  public SslHandler newClient(ByteBufAllocator allocator) {
    return client.newHandler(allocator);
  }

  public SslHandler newServer(ByteBufAllocator allocator) {
    return server.newHandler(allocator);
  }

  /** Returns the names in the peer's certificate, after the handshake. */
  public static Set<String> peerNames(SslHandler handler) {
    try {
      Certificate[] chain = handler.engine().getSession().getPeerCertificates();
      return namesIn((X509Certificate) chain[0]);
    } catch (SSLPeerUnverifiedException withoutCertificate) {
      return Set.of(); // Matches no broker.
    }
  }

  /** Returns an error message if the names do not identify the broker, or null. */
  public static String checkName(Set<String> names, int brokerId) {
    String expected = "broker-" + brokerId;
    return names.contains(expected)
        ? null
        : "the certificate names " + names + ", not " + expected + "; issue one with that name";
  }

  static Set<String> namesIn(X509Certificate certificate) {
    Set<String> names = new TreeSet<>();
    try {
      Collection<List<?>> alternatives = certificate.getSubjectAlternativeNames();
      if (alternatives != null) {
        for (List<?> alternative : alternatives) {
          if (alternative.get(0).equals(DNS_NAME)) {
            names.add((String) alternative.get(1));
          }
        }
      }
      if (names.isEmpty()) {
        for (Rdn rdn : new LdapName(certificate.getSubjectX500Principal().getName()).getRdns()) {
          if (rdn.getType().equalsIgnoreCase("CN")) {
            names.add(String.valueOf(rdn.getValue()));
          }
        }
      }
    } catch (CertificateException | InvalidNameException unreadable) {
      return Set.of(); // Matches no broker.
    }
    return names;
  }

  /** Returns the message of the innermost cause, which is more specific than the TLS engine's. */
  public static String rootCause(Throwable failure) {
    Throwable cause = failure;
    while (cause.getCause() != null) {
      cause = cause.getCause();
    }
    return cause.getMessage() == null ? cause.getClass().getSimpleName() : cause.getMessage();
  }
}
