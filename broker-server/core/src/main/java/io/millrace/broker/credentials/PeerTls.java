package io.millrace.broker.credentials;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.config.TlsFiles;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.text.Pem;
import io.netty.buffer.ByteBufAllocator;
import io.netty.handler.ssl.ClientAuth;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Path;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import javax.naming.InvalidNameException;
import javax.naming.ldap.LdapName;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLPeerUnverifiedException;

/**
 * Mutual TLS between brokers. A certificate identifies its broker as {@code broker-<id>}, in a DNS
 * subject alternative name or, if there is none, in the common name (RFC 6125, section 6.4.4). Host
 * names are not checked, so brokers can change addresses. Immutable.
 */
public final class PeerTls {

  /** The first byte of a TLS handshake. No plaintext frame starts with it. */
  public static final int FIRST_BYTE = 22;

  /** The server name (SNI) that distinguishes a broker from a client on their shared port. */
  public static final String SERVER_NAME = "peer.millrace.invalid";

  static final List<String> PROTOCOLS = List.of("TLSv1.3", "TLSv1.2");

  private static final int DNS_NAME = 2;

  private final SslContext client;
  private final SslContext server;
  private final List<CertificateExpiry> expiries;

  private PeerTls(List<CertificateExpiry> expiries, SslContext client, SslContext server) {
    this.expiries = expiries;
    this.client = client;
    this.server = server;
  }

  /**
   * Loads the PEM files.
   *
   * @throws IOException if a file is invalid or the certificate does not identify this broker
   */
  public static PeerTls load(TlsFiles files, int brokerId) throws IOException {
    List<X509Certificate> own = Pem.certificates(files.certificate());
    if (checkName(namesIn(own.get(0)), brokerId) instanceof Failure error) {
      throw new IOException(files.certificate() + ": " + error.message());
    }
    Path trust = requireNonNull(files.trust());
    List<X509Certificate> trusted = Pem.certificates(trust);
    PrivateKey key = Pem.privateKey(files.key(), files.certificate(), own.get(0));
    return new PeerTls(
        Stream.concat(
                CertificateExpiry.of(files.certificate(), own),
                CertificateExpiry.ofIssuer(trust, trusted, own))
            .toList(),
        SslContextBuilder.forClient()
            .sslProvider(SslProvider.JDK)
            .protocols(PROTOCOLS)
            .keyManager(key, own)
            .trustManager(trusted)
            // checkName verifies the broker id instead of the host name.
            .endpointIdentificationAlgorithm(null)
            .build(),
        SslContextBuilder.forServer(key, own)
            .sslProvider(SslProvider.JDK)
            .protocols(PROTOCOLS)
            .trustManager(trusted)
            .clientAuth(ClientAuth.REQUIRE)
            .build());
  }

  public SslHandler newClient(ByteBufAllocator allocator) {
    SslHandler handler = client.newHandler(allocator);
    SSLParameters parameters = handler.engine().getSSLParameters();
    parameters.setServerNames(List.of(new SNIHostName(SERVER_NAME)));
    handler.engine().setSSLParameters(parameters);
    return handler;
  }

  /** Returns when this broker's chain and its CA expire. */
  public List<CertificateExpiry> expiries() {
    return expiries;
  }

  public SslContext serverContext() {
    return server;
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

  /** Checks that the names identify the broker. */
  public static Status checkName(Set<String> names, int brokerId) {
    String expected = "broker-" + brokerId;
    return names.contains(expected)
        ? Status.OK
        : new Failure(
            ErrorCode.UNAUTHENTICATED,
            "the certificate names " + names + ", not " + expected + "; issue one with that name");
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
        names.addAll(commonNames(certificate));
      }
    } catch (CertificateException | InvalidNameException unreadable) {
      return Set.of(); // Matches no broker.
    }
    return names;
  }

  static List<String> commonNames(X509Certificate certificate) throws InvalidNameException {
    var subject = new LdapName(certificate.getSubjectX500Principal().getName());
    return subject.getRdns().stream()
        .filter(rdn -> rdn.getType().equalsIgnoreCase("CN"))
        .map(rdn -> String.valueOf(rdn.getValue()))
        .toList();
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
