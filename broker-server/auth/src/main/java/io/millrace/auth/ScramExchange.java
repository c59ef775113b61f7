package io.millrace.auth;

import com.ongres.scram.common.ScramFunctions;
import com.ongres.scram.common.ScramMechanism;
import com.ongres.scram.common.ServerFinalMessage;
import com.ongres.scram.common.ServerFirstMessage;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ScramCredential;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The server side of one SCRAM exchange (RFC 5802, section 5), without channel binding. The library
 * does the cryptography. The server only computes a few HMACs, so it can run on an event loop.
 */
final class ScramExchange {

  /** An authorization identity is accepted only if it equals the user. Extensions are ignored. */
  private static final Pattern CLIENT_FIRST =
      Pattern.compile(
          "(?<header>[ny],(a=(?<as>[^,]+))?,)(?<bare>n=(?<user>[^,]+),r=(?<nonce>[!-~&&[^,]]+)(,.*)?)");

  private static final Pattern CLIENT_FINAL =
      Pattern.compile("(?<signed>c=(?<header>[^,]+),r=(?<nonce>[^,]+)(,.*)?),p=(?<proof>[^,]+)");

  private final Matcher first;
  private final String serverNonce;

  @SuppressWarnings("NullAway.Init") // Set by challenge.
  private String serverFirst;

  @SuppressWarnings("NullAway.Init") // Set by verify.
  private String serverFinal;

  /** Parses the client-first message, or throws {@link RejectedException}. */
  ScramExchange(String clientFirst, String serverNonce) {
    this.serverNonce = serverNonce;
    first = CLIENT_FIRST.matcher(clientFirst);
    if (!first.matches() || (first.group("as") != null && !first.group("as").equals(user()))) {
      throw new RejectedException(
          ErrorCode.UNAUTHENTICATED,
          "Invalid SCRAM message. Channel binding and acting as another user are not supported");
    }
  }

  String user() {
    return first.group("user");
  }

  /** Returns the server-first message. */
  String challenge(ScramCredential credential) {
    String salt = base64(credential.getSalt().toByteArray());
    serverFirst =
        new ServerFirstMessage(first.group("nonce"), serverNonce, salt, credential.getIterations())
            .toString();
    return serverFirst;
  }

  /** Returns whether the client-final message proves knowledge of the password. */
  boolean verify(String clientFinal, ScramCredential credential) {
    Matcher last = CLIENT_FINAL.matcher(clientFinal);
    // librdkafka before 2.6.1 repeats its own nonce in front of the combined one.
    if (!last.matches()
        || !last.group("nonce").endsWith(first.group("nonce") + serverNonce)
        || !last.group("header")
            .equals(base64(first.group("header").getBytes(StandardCharsets.UTF_8)))) {
      return false;
    }
    ScramMechanism mechanism = ScramMechanism.byName(credential.getMechanism());
    String transcript = String.join(",", first.group("bare"), serverFirst, last.group("signed"));
    try {
      byte[] proof = Base64.getDecoder().decode(last.group("proof"));
      if (!ScramFunctions.verifyClientProof(
          mechanism, proof, credential.getStoredKey().toByteArray(), transcript)) {
        return false;
      }
    } catch (IllegalArgumentException malformedProof) {
      return false;
    }
    byte[] signature =
        ScramFunctions.serverSignature(
            mechanism, credential.getServerKey().toByteArray(), transcript);
    serverFinal = new ServerFinalMessage(signature).toString();
    return true;
  }

  /** Returns the server-final message, after {@link #verify} has succeeded. */
  String serverFinal() {
    return serverFinal;
  }

  private static String base64(byte[] bytes) {
    return Base64.getEncoder().encodeToString(bytes);
  }
}
