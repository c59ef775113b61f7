/**
 * Observes a broker without changing it. A first reading can skip this package.
 *
 * <p>{@link io.millrace.broker.monitor.Readiness} decides the readiness check. {@link
 * io.millrace.broker.monitor.ClusterEvents} turns elections and committed metadata commands into
 * events, so the audit log does not depend on the protocol that a client used.
 *
 * <p>The layers count events themselves, with Micrometer. Metrics that describe the state of topics
 * and groups are computed by the {@link io.millrace.broker.monitor.Sampler} for each scrape.
 */
package io.millrace.broker.monitor;
