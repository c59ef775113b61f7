/**
 * Observes a broker without changing it. A first reading can skip this package.
 *
 * <p>{@link io.millrace.broker.monitor.Readiness} decides the readiness check. {@link
 * io.millrace.broker.monitor.ClusterEvents} turns elections and committed metadata commands into
 * events, so the audit log does not depend on the protocol that a client used.
 */
package io.millrace.broker.monitor;
