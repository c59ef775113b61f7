package io.millrace.broker.credentials;

import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.HexFormat;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * The secret shared by the brokers of a cluster: 32 random bytes, stored as hexadecimal digits. It
 * is never transmitted or logged. Brokers prove that they know it with an HMAC-SHA256 (RFC 2104)
 * over the {@link PeerTranscript}. Immutable.
 */
public final class ClusterSecret {

  /** Size of a secret, a nonce and a proof. */
  public static final int BYTES = 32;

  private static final String HMAC = "HmacSHA256";
  private static final SecureRandom RANDOM = new SecureRandom();

  private final byte[] key;

  private ClusterSecret(byte[] key) {
    this.key = key;
  }

  public static ClusterSecret random() {
    return new ClusterSecret(nonce());
  }

  /** Returns a fresh random nonce. */
  public static byte[] nonce() {
    byte[] bytes = new byte[BYTES];
    RANDOM.nextBytes(bytes);
    return bytes;
  }

  /** Parses the output of {@link #print}. */
  public static ClusterSecret parse(String text) {
    String digits = text.strip();
    if (!digits.matches("[0-9a-fA-F]{" + 2 * BYTES + "}")) {
      throw new IllegalArgumentException(
          "a cluster secret must be one line of %s hexadecimal digits; found %s characters"
              .formatted(2 * BYTES, digits.length()));
    }
    return new ClusterSecret(HexFormat.of().parseHex(digits));
  }

  /** Returns the secret in hexadecimal, for writing to its file. */
  public String print() {
    return HexFormat.of().formatHex(key);
  }

  byte[] hash(byte[] message) {
    try {
      Mac mac = Mac.getInstance(HMAC);
      mac.init(new SecretKeySpec(key, HMAC));
      return mac.doFinal(message);
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("the JDK does not provide " + HMAC, e);
    }
  }

  @Override
  public String toString() {
    return "cluster secret (not shown)";
  }
}
