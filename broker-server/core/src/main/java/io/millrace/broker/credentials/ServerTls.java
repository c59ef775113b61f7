package io.millrace.broker.credentials;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.TlsFiles;
import io.millrace.protocol.text.Pem;
import io.netty.channel.Channel;
import io.netty.handler.ssl.ClientAuth;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Path;
import java.security.cert.CertificateException;
import java.security.cert.X509Certificate;
import java.time.Instant;
import java.util.List;
import java.util.stream.Stream;
import javax.naming.InvalidNameException;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * TLS for the clients of all listeners. New connections use the most recent valid certificate, and
 * open connections are not affected by a reload. Thread-safe.
 */
public final class ServerTls {

  private static final Logger LOG = LoggerFactory.getLogger(ServerTls.class);

  private record Certificates(
      List<X509Certificate> chain,
      List<X509Certificate> clientCas,
      List<CertificateExpiry> expiries) {
    X509Certificate own() {
      return chain.get(0);
    }

    Instant expiry() {
      return own().getNotAfter().toInstant();
    }
  }

  private final TlsFiles files;
  private final @Nullable Path issuers;
  private volatile SslContext context;
  private volatile Certificates current;

  @GuardedBy("this")
  private String lastError = "";

  ServerTls(TlsFiles files, @Nullable Path issuers, Instant now) throws IOException {
    this.files = files;
    this.issuers = issuers;
    install(read());
    // The broker starts anyway, because replication does not need this certificate.
    if (current.expiry().isBefore(now)) {
      LOG.error("{} has expired. Clients cannot connect until it is replaced", files.certificate());
    }
  }

  /**
   * Loads the {@code tls.*} files, or returns null if none are configured.
   *
   * @throws ConfigException if a file is invalid
   */
  public static @Nullable ServerTls load(BrokerConfig config, Instant now) {
    var files =
        new TlsFiles(
            config.get(BrokerConfig.TLS_CERTIFICATE),
            config.get(BrokerConfig.TLS_KEY),
            config.get(BrokerConfig.TLS_CLIENT_TRUST));
    try {
      return files.certificate() == null
          ? null
          : new ServerTls(files, config.get(BrokerConfig.TLS_TRUST), now);
    } catch (IOException e) {
      throw new ConfigException("tls: " + ClusterSecretFile.describe(e), e);
    }
  }

  /** Returns the context for a new connection. */
  public SslContext context() {
    return context;
  }

  /** Returns when the chain in use, its CA and the CAs of client certificates expire. */
  public List<CertificateExpiry> expiries() {
    return current.expiries();
  }

  /**
   * Reads the files again. A certificate and its key cannot be replaced atomically, so unusable
   * files are only logged, and the previous certificate remains in use.
   */
  public synchronized void reload() {
    try {
      Certificates found = read();
      if (!found.chain().equals(current.chain())) {
        found.own().checkValidity();
      }
      if (!found.equals(current)) {
        install(found);
      }
      lastError = "";
    } catch (IOException | CertificateException | ConfigException e) {
      if (!lastError.equals(e.toString())) {
        lastError = e.toString();
        LOG.warn("Keeping the previous TLS certificate: {}", lastError);
      }
    }
  }

  private Certificates read() throws IOException {
    List<X509Certificate> chain = Pem.certificates(files.certificate());
    Stream<CertificateExpiry> expiries = CertificateExpiry.of(files.certificate(), chain);
    if (issuers != null) {
      var issuer = CertificateExpiry.ofIssuer(issuers, Pem.certificates(issuers), chain);
      expiries = Stream.concat(expiries, issuer);
    }
    List<X509Certificate> clientCas = List.of();
    if (files.trust() != null) {
      clientCas = Pem.certificates(files.trust());
      expiries = Stream.concat(expiries, CertificateExpiry.of(files.trust(), clientCas));
    }
    return new Certificates(chain, clientCas, expiries.toList());
  }

  private void install(Certificates found) throws IOException {
    ClusterSecretFile.requirePrivate(files.key());
    SslContextBuilder builder =
        SslContextBuilder.forServer(
                Pem.privateKey(files.key(), files.certificate(), found.own()), found.chain())
            .sslProvider(SslProvider.JDK)
            .protocols(PeerTls.PROTOCOLS);
    if (!found.clientCas().isEmpty()) {
      builder.trustManager(found.clientCas()).clientAuth(ClientAuth.OPTIONAL);
    }
    context = builder.build();
    current = found;
    LOG.info("Loaded the TLS certificate {}, valid until {}", files.certificate(), found.expiry());
  }

  /** Returns the single common name of the client's verified certificate, or null. */
  public static @Nullable String principalOf(Channel channel) {
    SslHandler tls = channel.pipeline().get(SslHandler.class);
    if (tls == null) {
      return null;
    }
    try {
      var certificate = (X509Certificate) tls.engine().getSession().getPeerCertificates()[0];
      List<String> names = PeerTls.commonNames(certificate);
      return names.size() == 1 ? names.get(0) : null;
    } catch (SSLPeerUnverifiedException | InvalidNameException anonymous) {
      return null;
    }
  }
}
