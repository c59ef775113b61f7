package io.millrace.client.internal.network;

import com.ongres.scram.client.ScramClient;
import com.ongres.scram.common.exception.ScramException;
import io.millrace.protocol.auth.Scram;
import io.millrace.protocol.message.AuthenticateRequest;
import io.millrace.protocol.message.AuthenticateResponse;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The client's side of one SASL exchange: SCRAM (RFC 5802) with a password, and otherwise EXTERNAL,
 * which refers to the client certificate. The last SCRAM message also authenticates the broker.
 */
final class Login {

  private final @Nullable ScramClient scram;
  private boolean proofSent;

  Login(@Nullable Credentials credentialsOrNull) {
    scram =
        credentialsOrNull == null
            ? null
            : ScramClient.builder()
                .advertisedMechanisms(List.of(Scram.SHA_256))
                .username(credentialsOrNull.user())
                .password(credentialsOrNull.password().toCharArray())
                .build();
  }

  AuthenticateRequest first() {
    return scram == null
        ? request("EXTERNAL", "")
        : request(Scram.SHA_256, scram.clientFirstMessage().toString());
  }

  /** Returns the next request, or null if the login is complete. */
  @Nullable AuthenticateRequest next(AuthenticateResponse response) throws ScramException {
    if (scram == null) {
      return null;
    }
    if (proofSent) {
      scram.serverFinalMessage(response.getData());
      return null;
    }
    // Fewer iterations would weaken the proof, and many more would stall the event loop.
    int iterations = scram.serverFirstMessage(response.getData()).getIterationCount();
    if (iterations < Scram.ITERATIONS || iterations > 4 * Scram.ITERATIONS) {
      throw new ScramException("the broker asks for " + iterations + " iterations");
    }
    proofSent = true;
    return request(Scram.SHA_256, scram.clientFinalMessage().toString());
  }

  private static AuthenticateRequest request(String mechanism, String data) {
    return AuthenticateRequest.newBuilder().setMechanism(mechanism).setData(data).build();
  }
}
