package io.millrace.protocol.auth;

import com.google.protobuf.ByteString;
import com.ongres.scram.common.ScramFunctions;
import com.ongres.scram.common.ScramMechanism;
import com.ongres.scram.common.StringPreparation;
import io.millrace.protocol.message.ScramCredential;
import io.millrace.protocol.message.UserCredentials;
import java.security.GeneralSecurityException;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.List;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.PBEKeySpec;

/** Derives SCRAM credentials (RFC 5802, RFC 7677). It takes milliseconds, so avoid event loops. */
public final class Scram {

  public static final String SHA_256 = "SCRAM-SHA-256";
  public static final List<String> MECHANISMS = List.of(SHA_256, "SCRAM-SHA-512");

  /**
   * Unknown users are challenged with this count and salt length too, so a challenge does not
   * reveal who exists. That does not hold for a password with other parameters from Kafka's tools.
   */
  public static final int ITERATIONS = 4096;

  public static final int SALT_BYTES = 16;

  private static final SecureRandom RANDOM = new SecureRandom();

  private Scram() {}

  /**
   * Returns credentials for all mechanisms, with random salts.
   *
   * @throws IllegalArgumentException if the password is empty, or SASLprep (RFC 4013) rejects or
   *     changes it
   */
  public static UserCredentials credentials(char[] password) {
    return credentials(password, List.of());
  }

  /**
   * Like {@link #credentials(char[])}, but keeps the salts of the credentials that these replace.
   * Only with the same salt can a broker tell a client that still has the old password from a
   * guesser.
   */
  public static UserCredentials credentials(char[] password, List<ScramCredential> replaced) {
    UserCredentials.Builder credentials = UserCredentials.newBuilder();
    for (String mechanism : MECHANISMS) {
      byte[] salt =
          replaced.stream()
              .filter(
                  old -> old.getMechanism().equals(mechanism) && old.getSalt().size() == SALT_BYTES)
              .map(old -> old.getSalt().toByteArray())
              .findAny()
              .orElseGet(() -> ScramFunctions.salt(SALT_BYTES, RANDOM));
      credentials.addScram(derive(mechanism, password, salt, ITERATIONS));
    }
    checkNormalized(password);
    return credentials.build();
  }

  /**
   * Rejects a password that SASLprep changes. Some clients hash the normalized password, as RFC
   * 5802 says, but Kafka's Java client and librdkafka hash it as typed. One credential cannot match
   * both. Logins do not check this, so a password that is already stored keeps working.
   */
  private static void checkNormalized(char[] password) {
    int index = Arrays.mismatch(password, StringPreparation.SASL_PREPARATION.normalize(password));
    if (index >= 0) {
      throw new IllegalArgumentException(
          "character %s of the password changes under Unicode normalization, so Kafka clients could not log in; replace it, for example with an ASCII character"
              .formatted(Character.codePointCount(password, 0, index) + 1));
    }
  }

  /** Like {@link #credentials}, for one mechanism and given parameters. */
  public static ScramCredential derive(
      String mechanism, char[] password, byte[] salt, int iterations) {
    if (password.length == 0) {
      throw new IllegalArgumentException("the password must not be empty");
    }
    ScramMechanism scram = ScramMechanism.byName(mechanism);
    byte[] salted =
        ScramFunctions.saltedPassword(
            scram, StringPreparation.SASL_PREPARATION, password, salt, iterations);
    return fromSaltedPassword(mechanism, salted, salt, iterations);
  }

  /**
   * Derives a credential with the parameters of a stored one, to check a plain password. Kafka's
   * tools hash a password's UTF-8 bytes without normalizing them (RFC 4013), so a credential that
   * they set must be checked in the same way.
   */
  public static ScramCredential rederive(ScramCredential stored, char[] password) {
    String mechanism = stored.getMechanism();
    byte[] salt = stored.getSalt().toByteArray();
    if (!stored.getIndependent()) {
      return derive(mechanism, password, salt, stored.getIterations());
    }
    int bits = mechanism.equals(SHA_256) ? 256 : 512;
    try {
      byte[] salted =
          SecretKeyFactory.getInstance("PBKDF2WithHmacSHA" + bits)
              .generateSecret(new PBEKeySpec(password, salt, stored.getIterations(), bits))
              .getEncoded();
      return fromSaltedPassword(mechanism, salted, salt, stored.getIterations());
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("this JVM cannot compute " + mechanism, e);
    }
  }

  /** Finishes a derivation whose slow part a client has done, as in KIP-554. It is fast. */
  public static ScramCredential fromSaltedPassword(
      String mechanism, byte[] salted, byte[] salt, int iterations) {
    ScramMechanism scram = ScramMechanism.byName(mechanism);
    byte[] clientKey = ScramFunctions.clientKey(scram, salted);
    return ScramCredential.newBuilder()
        .setMechanism(mechanism)
        .setSalt(ByteString.copyFrom(salt))
        .setIterations(iterations)
        .setStoredKey(ByteString.copyFrom(ScramFunctions.storedKey(scram, clientKey)))
        .setServerKey(ByteString.copyFrom(ScramFunctions.serverKey(scram, salted)))
        .build();
  }
}
