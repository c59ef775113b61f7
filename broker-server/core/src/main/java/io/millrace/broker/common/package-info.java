/**
 * Threading and resource utilities that all broker packages share.
 *
 * <p>Start with {@link io.millrace.broker.common.FatalErrorHandler}, which defines the fail-fast
 * policy. {@link io.millrace.broker.common.BrokerExecutors} creates threads that follow it, and
 * {@link io.millrace.broker.common.ControlLoop} runs recurring background work.
 */
package io.millrace.broker.common;
