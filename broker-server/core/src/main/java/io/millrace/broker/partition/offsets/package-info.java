/**
 * Replicates the claims and offset commits of consumer groups. Start with {@code
 * GroupOffsetManager}.
 */
package io.millrace.broker.partition.offsets;
