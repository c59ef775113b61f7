package io.millrace.kafka.protocol;

/** A response whose records count against a memory budget until they are sent. */
public interface BudgetedResponse {

  /** Returns the action that frees the memory. The listener runs it exactly once. */
  Runnable release();
}
