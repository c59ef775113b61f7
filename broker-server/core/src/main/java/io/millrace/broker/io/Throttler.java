package io.millrace.broker.io;

import java.io.IOException;

/**
 * Called before each read of a long scan. It may block to limit the rate, report progress, or throw
 * to cancel the scan.
 */
@FunctionalInterface
public interface Throttler {

  Throttler NONE = bytes -> {};

  void beforeRead(int bytes) throws IOException;
}
