package io.millrace.client.errors;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Map;

/**
 * Thrown by a batch handler that has processed all records except the ones that it names. The
 * others are acknowledged and not repeated, so their work must be stored: do not let this exception
 * roll back a transaction.
 *
 * <pre>{@code
 * Map<Object, Exception> failures = new IdentityHashMap<>();
 * Set<String> failedKeys = new HashSet<>();
 * for (var record : records) {
 *   try {
 *     if (record.key() == null || !failedKeys.contains(record.key())) {
 *       send(record.value());
 *     }
 *   } catch (IOException e) {
 *     failures.put(record, e);
 *     failedKeys.add(record.key());
 *   }
 * }
 * if (!failures.isEmpty()) {
 *   throw new PartialBatchException(failures);
 * }
 * }</pre>
 *
 * <p>Each named record is treated as if it had failed alone with its cause. Where records are
 * ordered, the later ones with its key wait for it and then run again, so the handler should skip
 * them as above. Where they are not, as in an unordered queue, it must process or name every
 * record.
 *
 * <p>The whole batch fails instead if the exception is wrapped in another, or names an object that
 * the handler was not given.
 */
public final class PartialBatchException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final transient Map<Object, Throwable> failures;

  /** Names one record, which must be the very object that the handler got. */
  public PartialBatchException(Object record, Throwable cause) {
    this(Map.of(record, cause));
  }

  /**
   * Names several records.
   *
   * @param failures the very objects that the handler got, each with its cause
   * @throws IllegalArgumentException if there are none
   */
  public PartialBatchException(Map<?, ? extends Throwable> failures) {
    super(failures.size() + " of the batch's records have failed", firstCause(failures));
    this.failures = Collections.unmodifiableMap(new IdentityHashMap<>(failures));
  }

  private static Throwable firstCause(Map<?, ? extends Throwable> failures) {
    if (failures.isEmpty()) {
      throw new IllegalArgumentException("no record has failed; return normally instead");
    }
    return failures.values().iterator().next();
  }

  /** Returns the cause for each named record. Records are compared by identity. */
  public Map<Object, Throwable> failures() {
    return failures;
  }
}
