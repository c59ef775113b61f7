package io.millrace.client.internal.dispatch;

/** A condition that delays a member's records, reported by its health and its heartbeats. */
record Stall(long sinceNanos, String reason) {}
