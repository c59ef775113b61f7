package io.millrace.broker.credentials;

import io.millrace.broker.config.TlsFiles;
import io.netty.handler.ssl.JdkSslContext;
import io.netty.handler.ssl.SslContextBuilder;
import io.netty.handler.ssl.SslProvider;
import java.io.IOException;
import java.nio.file.Path;
import javax.net.ssl.SSLContext;

/** Creates the JDK's TLS clients from PEM files. */
public final class TestTls {

  private TestTls() {}

  /** Returns a context that trusts a CA, and presents a certificate unless {@code own} is null. */
  public static SSLContext context(Path ca, TlsFiles own) throws IOException {
    var builder =
        SslContextBuilder.forClient().sslProvider(SslProvider.JDK).trustManager(ca.toFile());
    if (own != null) {
      builder.keyManager(own.certificate().toFile(), own.key().toFile());
    }
    return ((JdkSslContext) builder.build()).context();
  }
}
