package io.millrace.broker.log;

/** The result of looking up a record by timestamp. */
public record OffsetAndTimestamp(long offset, long timestampMillis) {}
