package io.millrace.client.internal.network;

import io.millrace.client.errors.AlreadyExistsException;
import io.millrace.client.errors.AuthenticationException;
import io.millrace.client.errors.AuthorizationException;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.LeaderHint;
import org.jspecify.annotations.Nullable;

/**
 * An error response from a broker, with its hints for a retry. Applications never see this type.
 */
public final class BrokerErrorException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final transient ErrorInfo error;
  private final int throttleMillis;

  public BrokerErrorException(ErrorInfo error, int throttleMillis) {
    super(ErrorCode.of(error.getCode()), error.getText());
    this.error = error;
    this.throttleMillis = throttleMillis;
  }

  public int throttleMillis() {
    return throttleMillis;
  }

  public @Nullable LeaderHint leaderOrNull() {
    return error.hasLeader() ? error.getLeader() : null;
  }

  /** Returns the same error as a type of the public API. */
  public MillraceException toPublic() {
    return toPublic(code(), error.getText(), outcome(), null);
  }

  /** Creates the public exception for an error that will not be retried. */
  public static MillraceException toPublic(
      ErrorCode code, String text, Outcome outcome, @Nullable Throwable cause) {
    return switch (code) {
      case UNAUTHENTICATED -> new AuthenticationException(text, outcome);
      case NOT_AUTHORIZED -> new AuthorizationException(text, outcome);
      case TOPIC_EXISTS, QUEUE_EXISTS -> new AlreadyExistsException(code, text, outcome);
      default -> new RequestFailedException(code, text, outcome, cause);
    };
  }
}
