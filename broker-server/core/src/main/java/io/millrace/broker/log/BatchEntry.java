package io.millrace.broker.log;

import java.nio.ByteBuffer;

/**
 * A log entry, consisting of one batch between the buffer's position and limit. The log never
 * modifies the buffer, so other threads may read it during an append.
 */
public record BatchEntry(long index, long term, ByteBuffer batch) {}
