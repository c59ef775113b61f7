/**
 * The path from a record's bytes to its outcome, which groups and queues share. Not part of the
 * public API.
 *
 * <p>{@link RecordDecoder} deserializes, {@link Attempt} calls the handler and splits a failed
 * batch, and {@link Failure} classifies. The group or the queue then retries or gives up. {@link
 * Slowdown} paces a consumer whose records nearly all fail.
 */
package io.millrace.client.internal.handle;
