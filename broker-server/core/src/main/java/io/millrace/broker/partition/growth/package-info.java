/**
 * Keeps the order of a key for consumers while a topic gains partitions. A first reader can skip
 * this package. {@code io.millrace.broker.growth} explains the protocol.
 */
package io.millrace.broker.partition.growth;
