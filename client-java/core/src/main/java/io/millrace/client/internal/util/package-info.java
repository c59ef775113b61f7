/**
 * Argument checks, time, backoff, the callback thread and the fatal error handler. This is the
 * client's lowest layer and knows nothing about the wire protocol.
 */
package io.millrace.client.internal.util;
