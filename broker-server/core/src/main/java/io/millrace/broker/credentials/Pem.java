package io.millrace.broker.credentials;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.broker.config.TlsFiles;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.SignatureException;
import java.security.cert.Certificate;
import java.security.cert.CertificateException;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.Collection;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads certificates and private keys in the PEM format (RFC 7468). */
final class Pem {

  private static final Pattern PRIVATE_KEY =
      Pattern.compile("-----BEGIN PRIVATE KEY-----([^-]+)-----END");

  private Pem() {}

  static List<X509Certificate> certificates(Path file) throws IOException {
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

  /** Reads the private key of a certificate. The TLS library would also accept any other key. */
  static PrivateKey privateKey(TlsFiles files, X509Certificate certificate) throws IOException {
    Matcher block = PRIVATE_KEY.matcher(new String(Files.readAllBytes(files.key()), UTF_8));
    String error = files.key() + " is not a private key for " + files.certificate();
    if (!block.find()) {
      throw new IOException(error + "; it must be unencrypted PKCS #8 in PEM");
    }
    try {
      var encoded = new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(block.group(1)));
      String algorithm = certificate.getPublicKey().getAlgorithm();
      PrivateKey key = KeyFactory.getInstance(algorithm).generatePrivate(encoded);
      requirePair(key, certificate);
      return key;
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new IOException(error + ": " + e.getMessage(), e);
    }
  }

  private static void requirePair(PrivateKey key, X509Certificate certificate)
      throws GeneralSecurityException {
    Signature signature =
        Signature.getInstance(
            switch (key.getAlgorithm()) {
              case "RSA" -> "SHA256withRSA";
              case "EC" -> "SHA256withECDSA";
              default -> key.getAlgorithm();
            });
    signature.initSign(key);
    signature.update(certificate.getEncoded());
    byte[] signed = signature.sign();
    signature.initVerify(certificate.getPublicKey());
    signature.update(certificate.getEncoded());
    if (!signature.verify(signed)) {
      throw new SignatureException("it belongs to another certificate");
    }
  }
}
