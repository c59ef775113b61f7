package io.millrace.client.internal.engine;

/** A condition that delays a consumer's records, and when it began. */
public record Stall(long sinceNanos, String reason) {}
