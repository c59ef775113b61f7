/** From a batch to its ack. Start with {@code Sequencer}. */
package io.millrace.broker.partition.append;
