package io.millrace.client.internal.network;

import io.millrace.client.errors.RequestFailedException;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.LeaderHint;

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

  public LeaderHint leaderOrNull() {
    return error.hasLeader() ? error.getLeader() : null;
  }

  /** Returns the same error as a type of the public API. */
  public MillraceException toPublic() {
    return new RequestFailedException(code(), error.getText(), outcome(), null);
  }
}
