package io.millrace.protocol.text;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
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
import java.util.Arrays;
import java.util.Base64;
import java.util.Collection;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Reads certificates and private keys in the PEM format (RFC 7468). One file may have both. */
public final class Pem {

  private static final Pattern PRIVATE_KEY =
      Pattern.compile("-----BEGIN (RSA |EC )?PRIVATE KEY-----([^-]+)-----END");
  private static final Pattern CERTIFICATE =
      Pattern.compile("-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?");

  // Tags of DER (X.690).
  private static final int OCTET_STRING = 0x04;
  private static final int SEQUENCE = 0x30;
  private static final byte[] VERSION_0 = {0x02, 1, 0};

  private Pem() {}

  /** Returns the certificates of a file in their order, or throws if it has none. */
  public static List<X509Certificate> certificates(Path file) throws IOException {
    String blocks =
        CERTIFICATE
            .matcher(TextFiles.read(file))
            .results()
            .map(MatchResult::group)
            .collect(Collectors.joining("\n"));
    try (InputStream in = new ByteArrayInputStream(blocks.getBytes(UTF_8))) {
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

  /**
   * Reads an unencrypted key in PKCS #8, PKCS #1 or SEC 1, and throws unless it is that of the
   * certificate. The TLS library would also accept any other key.
   */
  public static PrivateKey privateKey(Path file, Path certificateFile, X509Certificate certificate)
      throws IOException {
    Matcher block = PRIVATE_KEY.matcher(TextFiles.read(file));
    String error = file + " is not a private key for " + certificateFile;
    if (!block.find()) {
      throw new IOException(error + "; it must be in PEM, without encryption");
    }
    try {
      byte[] bytes = Base64.getMimeDecoder().decode(block.group(2));
      var encoded =
          new PKCS8EncodedKeySpec(block.group(1) == null ? bytes : toPkcs8(bytes, certificate));
      String algorithm = certificate.getPublicKey().getAlgorithm();
      PrivateKey key = KeyFactory.getInstance(algorithm).generatePrivate(encoded);
      requirePair(key, certificate);
      return key;
    } catch (GeneralSecurityException | IllegalArgumentException e) {
      throw new IOException(error + ": " + e.getMessage(), e);
    }
  }

  /**
   * PKCS #8 (RFC 5208) is a version, an algorithm and the key in one of the older forms. The public
   * key begins with the same algorithm, including the curve (RFC 5280, section 4.1).
   */
  private static byte[] toPkcs8(byte[] key, X509Certificate certificate) {
    byte[] publicKey = certificate.getPublicKey().getEncoded();
    int start = publicKey[1] >= 0 ? 2 : 2 + (publicKey[1] & 0x7F); // Skips the tag and the length.
    byte[] algorithm = Arrays.copyOfRange(publicKey, start, start + 2 + publicKey[start + 1]);
    return der(SEQUENCE, VERSION_0, algorithm, der(OCTET_STRING, key));
  }

  private static byte[] der(int tag, byte[]... parts) {
    int length = Stream.of(parts).mapToInt(part -> part.length).sum();
    int lengthBytes = length < 0x80 ? 0 : length < 0x100 ? 1 : 2;
    ByteBuffer out = ByteBuffer.allocate(2 + lengthBytes + length).put((byte) tag);
    out.put((byte) (lengthBytes == 0 ? length : 0x80 | lengthBytes));
    for (int i = lengthBytes - 1; i >= 0; i--) {
      out.put((byte) (length >> (Byte.SIZE * i)));
    }
    Stream.of(parts).forEach(out::put);
    return out.array();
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
