package io.millrace.inspect;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Blocking access to the client's asynchronous calls. */
public final class Calls {
  /** Gives the client time to report its own timeout, which has a more specific message. */
  private static final Duration GRACE = Duration.ofSeconds(5);

  private Calls() {}

  /** Returns the result of a call, or rethrows the exception that it failed with. */
  public static <T> T await(Future<T> call, Duration requestTimeout) throws InterruptedException {
    long millis = requestTimeout.plus(GRACE).toMillis();
    try {
      return call.get(millis, TimeUnit.MILLISECONDS);
    } catch (ExecutionException e) {
      throw e.getCause() instanceof RuntimeException cause
          ? cause
          : new CompletionException(e.getCause());
    } catch (TimeoutException e) {
      throw new MillraceException(
          ErrorCode.OUTCOME_UNKNOWN, "no response within " + Formats.millis(millis));
    }
  }
}
