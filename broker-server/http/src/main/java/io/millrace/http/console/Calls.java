package io.millrace.http.console;

import java.time.Duration;
import java.util.concurrent.Future;

/** Waits for the client's asynchronous calls. */
final class Calls {

  /** The client's request timeout. A broker that hangs delays each update by this much. */
  static final Duration TIMEOUT = Duration.ofSeconds(2);

  private Calls() {}

  /** Returns the result of a call, or rethrows the exception that it failed with. */
  static <T> T await(Future<T> call) throws InterruptedException {
    return io.millrace.inspect.Calls.await(call, TIMEOUT);
  }
}
