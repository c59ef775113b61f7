package io.millrace.examples.webhook;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Base64;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * A symmetric key, as specified by <a href="https://www.standardwebhooks.com">Standard
 * Webhooks</a>.
 */
final class SigningKey {

  private static final String PREFIX = "whsec_";
  private static final String ALGORITHM = "HmacSHA256";

  private final SecretKeySpec key;

  /** Parses a secret in Base64, with or without the prefix {@code whsec_}. */
  SigningKey(String secret) {
    key = new SecretKeySpec(Base64.getDecoder().decode(secret.replace(PREFIX, "")), ALGORITHM);
  }

  /** Returns a random secret to share with a customer. */
  static String newSecret() {
    byte[] bytes = new byte[32];
    new SecureRandom().nextBytes(bytes);
    return PREFIX + Base64.getEncoder().encodeToString(bytes);
  }

  /** Signs an attempt. The timestamp lets a receiver reject a request that is replayed later. */
  String sign(Event event, long epochSeconds) {
    byte[] content = (event.id() + "." + epochSeconds + "." + event.payload()).getBytes(UTF_8);
    try {
      Mac mac = Mac.getInstance(ALGORITHM);
      mac.init(key);
      return "v1," + Base64.getEncoder().encodeToString(mac.doFinal(content));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("Every Java platform must support " + ALGORITHM, e);
    }
  }
}
