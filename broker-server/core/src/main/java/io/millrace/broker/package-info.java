/**
 * Creates, starts and stops a broker. This package contains only wiring.
 *
 * <p>Start with {@link io.millrace.broker.Broker} for the startup and shutdown order. The {@code
 * *Layer} classes create the components of each subsystem, and {@link
 * io.millrace.broker.BrokerMain} runs a broker as a process. Optional modules plug in through
 * {@link io.millrace.broker.Extension}.
 */
package io.millrace.broker;
