package io.millrace.broker.cluster;

import io.millrace.protocol.message.RequestContext;

/** Derives the broker-side timeout of a request from the client's deadline. */
public final class Deadlines {

  static final long DEFAULT_MILLIS = 30_000;

  static final long MAX_MILLIS = 300_000;

  /** Time reserved for the response to arrive before the client times out. */
  private static final long MAX_RESPONSE_MARGIN_MILLIS = 500;

  private Deadlines() {}

  public static long millisFor(RequestContext context) {
    long requested = context.getDeadlineMillis();
    long capped = requested <= 0 ? DEFAULT_MILLIS : Math.min(requested, MAX_MILLIS);
    return Math.max(1, capped - Math.min(MAX_RESPONSE_MARGIN_MILLIS, capped / 10));
  }
}
