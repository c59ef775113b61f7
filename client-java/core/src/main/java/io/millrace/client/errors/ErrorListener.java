package io.millrace.client.errors;

/**
 * Receives errors that happen in the background and have no caller to be thrown to: a fatal error
 * that closed the client, or an error that stopped a consumer. Use it to fail a health check or to
 * restart the application. The errors are logged whether or not a listener is set.
 *
 * <p>The listener runs on the client's callback thread and should return quickly.
 */
@FunctionalInterface
public interface ErrorListener {

  /** Called once for each error. */
  void onError(Throwable error);
}
