package io.millrace.http.console;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Waits for the client's asynchronous calls. */
final class Calls {

  /** The client's request timeout. A broker that hangs delays each update by this much. */
  static final Duration TIMEOUT = Duration.ofSeconds(2);

  private Calls() {}

  /** Returns the result of a call, or rethrows the exception that it failed with. */
  static <T> T await(Future<T> call) throws InterruptedException {
    try {
      // The client's own timeout normally comes first, with a more specific message.
      return call.get(3 * TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    } catch (ExecutionException e) {
      throw e.getCause() instanceof RuntimeException cause
          ? cause
          : new CompletionException(e.getCause());
    } catch (TimeoutException e) {
      throw new MillraceException(ErrorCode.UNREACHABLE, "the cluster did not respond in time", e);
    }
  }
}
