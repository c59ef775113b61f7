package io.millrace.examples.webhook;

import java.net.URI;
import java.util.List;

/**
 * A customer's webhook settings.
 *
 * @param keys the active keys: one, or the old and the new one during a rotation
 */
record Endpoint(URI url, List<SigningKey> keys, int requestsPerSecond) {

  Endpoint {
    if (!url.toString().matches("(?i)https?://.+") || url.getHost() == null) {
      throw new IllegalArgumentException(url + " is not an http or https URL with a host");
    }
    if (keys.isEmpty() || requestsPerSecond < 1) {
      throw new IllegalArgumentException(url + " needs a key and at least 1 request per second");
    }
    keys = List.copyOf(keys);
  }
}
