package io.millrace.common;

/** Whether a request took effect. Every {@link ErrorCode} has exactly one outcome. */
public enum Outcome {
  /** The request succeeded with the configured durability. */
  DONE,
  /** The request failed and will never take effect. Repeating it cannot create a duplicate. */
  NOT_DONE,
  /** The request may have taken effect, or may still do so. */
  UNKNOWN
}
