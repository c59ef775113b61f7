/**
 * The optional Micrometer bindings, {@link io.millrace.client.metrics.ClientMetrics} and {@link
 * io.millrace.client.metrics.ClientTracing}. They wrap producers and observe handlers. No other
 * package refers to them, so the client works without Micrometer.
 */
@NullMarked
package io.millrace.client.metrics;

import org.jspecify.annotations.NullMarked;
