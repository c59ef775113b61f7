package io.millrace.client.internal.network;

import static java.util.Objects.requireNonNull;

import io.millrace.protocol.text.Pem;
import io.netty.buffer.ByteBufAllocator;
import io.netty.channel.ChannelHandler;
import io.netty.handler.ssl.NotSslRecordException;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.SignatureException;
import java.security.cert.CertPathBuilderException;
import java.security.cert.CertPathValidatorException;
import java.security.cert.CertificateExpiredException;
import java.security.cert.CertificateNotYetValidException;
import java.security.cert.X509Certificate;
import java.util.List;
import javax.net.ssl.SSLHandshakeException;
import org.jspecify.annotations.Nullable;

/** The TLS configuration of a client. The host name is always verified. Immutable. */
public final class ClientTls {

  private final SslContext context;

  /**
   * Reads PEM files, any of which may be null.
   *
   * @throws IllegalArgumentException if a file is missing or invalid
   */
  public ClientTls(@Nullable Path trust, @Nullable Path certificate, @Nullable Path key) {
    SslContextBuilder builder =
        SslContextBuilder.forClient()
            .sslProvider(SslProvider.JDK)
            .protocols("TLSv1.3", "TLSv1.2")
            .endpointIdentificationAlgorithm("HTTPS");
    try {
      if (trust != null) {
        builder.trustManager(Pem.certificates(readable(trust)));
      }
      if (certificate != null) {
        List<X509Certificate> chain = Pem.certificates(readable(certificate));
        builder.keyManager(
            Pem.privateKey(readable(requireNonNull(key)), certificate, chain.get(0)), chain);
      }
      context = builder.build();
    } catch (IOException e) {
      throw new IllegalArgumentException("invalid TLS settings: " + e.getMessage(), e);
    }
  }

  private static Path readable(Path file) {
    if (!Files.isReadable(file)) {
      throw new IllegalArgumentException(file.toAbsolutePath() + " is missing or not readable");
    }
    return file;
  }

  ChannelHandler newHandler(ByteBufAllocator allocator, BrokerAddress address) {
    SslHandler handler = context.newHandler(allocator, address.host(), address.port());
    handler.setHandshakeTimeoutMillis(0); // The timeout of HELLO covers the handshake.
    handler.setCloseNotifyFlushTimeoutMillis(1); // Closing must discard unsent requests.
    return handler;
  }

  /** Describes a handshake failure that a retry would not fix. Returns null for any other error. */
  static @Nullable String describeRejection(Throwable error) {
    if (error.getCause() instanceof NotSslRecordException) {
      return "the broker does not use TLS; disable TLS in the client or correct the port";
    }
    if (!(error.getCause() instanceof SSLHandshakeException)) {
      return null;
    }
    Throwable cause = error;
    while (cause.getCause() != null) {
      cause = cause.getCause();
    }
    if (cause instanceof CertificateExpiredException) {
      return "the broker's certificate has expired ("
          + cause.getMessage()
          + "); replace it, or correct this machine's clock";
    }
    if (cause instanceof CertificateNotYetValidException) {
      return "the broker's certificate is not valid yet (%s); check this machine's clock"
          .formatted(cause.getMessage());
    }
    if (cause instanceof CertPathBuilderException
        || cause instanceof CertPathValidatorException
        || cause instanceof SignatureException) {
      return "the broker's certificate is not trusted (%s); set tls.trust to its CA"
          .formatted(cause.getMessage());
    }
    return "the TLS handshake failed: " + cause.getMessage();
  }
}
