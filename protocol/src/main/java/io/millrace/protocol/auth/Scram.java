package io.millrace.protocol.auth;

import com.google.protobuf.ByteString;
import com.ongres.scram.common.ScramFunctions;
import com.ongres.scram.common.ScramMechanism;
import com.ongres.scram.common.StringPreparation;
import io.millrace.protocol.message.ScramCredential;
import io.millrace.protocol.message.UserCredentials;
import java.security.SecureRandom;
import java.util.List;

/** Derives SCRAM credentials (RFC 5802, RFC 7677). It takes milliseconds, so avoid event loops. */
public final class Scram {

  public static final String SHA_256 = "SCRAM-SHA-256";
  public static final List<String> MECHANISMS = List.of(SHA_256, "SCRAM-SHA-512");

  /** The same for all users, so that a challenge does not reveal whether its user exists. */
  public static final int ITERATIONS = 4096;

  public static final int SALT_BYTES = 16;

  private static final SecureRandom RANDOM = new SecureRandom();

  private Scram() {}

  /**
   * Returns credentials for all mechanisms, with random salts.
   *
   * @throws IllegalArgumentException if the password is empty or SASLprep (RFC 4013) rejects it
   */
  public static UserCredentials credentials(char[] password) {
    UserCredentials.Builder credentials = UserCredentials.newBuilder();
    for (String mechanism : MECHANISMS) {
      credentials.addScram(derive(mechanism, password, ScramFunctions.salt(SALT_BYTES, RANDOM)));
    }
    return credentials.build();
  }

  /** Like {@link #credentials}, for one mechanism and a given salt. */
  public static ScramCredential derive(String mechanism, char[] password, byte[] salt) {
    if (password.length == 0) {
      throw new IllegalArgumentException("the password must not be empty");
    }
    ScramMechanism scram = ScramMechanism.byName(mechanism);
    byte[] salted =
        ScramFunctions.saltedPassword(
            scram, StringPreparation.SASL_PREPARATION, password, salt, ITERATIONS);
    byte[] clientKey = ScramFunctions.clientKey(scram, salted);
    return ScramCredential.newBuilder()
        .setMechanism(mechanism)
        .setSalt(ByteString.copyFrom(salt))
        .setIterations(ITERATIONS)
        .setStoredKey(ByteString.copyFrom(ScramFunctions.storedKey(scram, clientKey)))
        .setServerKey(ByteString.copyFrom(ScramFunctions.serverKey(scram, salted)))
        .build();
  }
}
