/** Finds the records and offsets that a consumer may see. Start with {@code PartitionReader}. */
package io.millrace.broker.partition.read;
