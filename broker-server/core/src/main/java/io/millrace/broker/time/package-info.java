/**
 * Tells the time. {@link io.millrace.broker.time.ClusterClock} has the rule, and {@link
 * io.millrace.broker.time.ClockFile} carries the time across a restart. See docs/inside/time.md.
 */
package io.millrace.broker.time;
