package io.millrace.client.internal.engine;

/**
 * Where a record waits for its next call. The lanes take turns, and a batch comes from one lane. So
 * records that keep failing neither fail the batches of others, nor stand in line before them.
 */
public enum Lane {
  /** The record has not been passed to the application yet. */
  NEW,
  /** The record returns after an unknown failure, or after it was postponed. */
  RETRY,
  /** The record was in a batch that found a dependency unavailable, and may not need that. */
  UNAVAILABLE,
  /** The record has found a dependency unavailable, and has failed alone. */
  UNAVAILABLE_ALONE
}
