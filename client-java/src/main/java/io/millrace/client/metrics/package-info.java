/**
 * The optional Micrometer binding, {@link io.millrace.client.metrics.ClientMetrics}. It wraps the
 * public API, and no other package refers to it, so the client works without Micrometer.
 */
package io.millrace.client.metrics;
