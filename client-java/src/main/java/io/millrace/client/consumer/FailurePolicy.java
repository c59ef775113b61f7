package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;
import java.util.List;
import java.util.function.Function;

/**
 * What becomes of a record whose handler throws, or that {@link Consumer#fail} was called for.
 *
 * <pre>
 *   handler fails
 *     permanent ------------------------------------------------+
 *     else: retries in place (back-off, jitter, budget)         |
 *           then retry topics, one after the other, each with   |
 *           its delay; there again retries in place             |
 *           then ----------------------------------------------&gt; last step
 * </pre>
 *
 * A record that leaves its topic is committed only after its copy has a receipt, so it may come
 * twice and is never lost. Copies keep key, value and headers; headers of {@link FailureHeaders}
 * say where the record came from first and what happened to it.
 *
 * <p>Order: retries in place keep the order of a key. Retry topics and dead letters do not: later
 * records of the key are handled meanwhile. Where that matters, use no retry topics and end with
 * {@link Action#PAUSE_KEY} or {@link Action#QUARANTINE_KEY}.
 *
 * @param classifier tells the kind of a failure; what it throws itself counts as UNKNOWN
 * @param retryDelaysMillis one retry topic for each; empty = none
 */
public record FailurePolicy(
    Function<Throwable, FailureKind> classifier,
    RetryInPlace inPlace,
    List<Long> retryDelaysMillis,
    Action last,
    CircuitBreaker circuitBreaker) {

  /** What is done when no try is left. */
  public enum Action {
    /** To the dead-letter topic; other records of the key go on. */
    DEAD_LETTER,
    /**
     * The key stops, here, until {@link Consumer#resumeKey}, a restart, or the partition's move to
     * another member; the record and later ones of its key are not handled and not committed. Other
     * keys go on until the number of gaps that a commit can hold is reached; {@link
     * Consumer#health} names the key.
     */
    PAUSE_KEY,
    /**
     * The record and from then on every record of its key go to the dead-letter topic, in their
     * order and unhandled, until {@link Consumer#resumeKey}. After a restart, or at the partition's
     * next member, the next record of the key is handled again.
     */
    QUARANTINE_KEY,
    /** Counted, logged, and done with. */
    DROP
  }

  public static final List<Long> DEFAULT_RETRY_DELAYS_MILLIS = List.of(5_000L, 60_000L, 600_000L);

  public static final int MAX_RETRY_TOPICS = 9;

  public FailurePolicy {
    Checks.notNull("classifier", classifier);
    Checks.notNull("inPlace", inPlace);
    retryDelaysMillis = List.copyOf(Checks.notNull("retryDelaysMillis", retryDelaysMillis));
    Checks.between("number of retry topics", retryDelaysMillis.size(), 0, MAX_RETRY_TOPICS);
    retryDelaysMillis.forEach(d -> Checks.between("retry delay", d, 1, 30L * 86_400_000));
    Checks.notNull("last", last);
    Checks.notNull("circuitBreaker", circuitBreaker);
  }

  /** Retries in place, retry topics after 5 s, 1 min and 10 min, then a dead letter. */
  public FailurePolicy() {
    this(
        FailureKind::of,
        new RetryInPlace(),
        DEFAULT_RETRY_DELAYS_MILLIS,
        Action.DEAD_LETTER,
        new CircuitBreaker());
  }

  /** Retries in place only, then that. */
  public static FailurePolicy then(Action last) {
    return new FailurePolicy().withRetryDelaysMillis(List.of()).withLast(last);
  }

  public FailurePolicy withClassifier(Function<Throwable, FailureKind> classifier) {
    return new FailurePolicy(classifier, inPlace, retryDelaysMillis, last, circuitBreaker);
  }

  public FailurePolicy withInPlace(RetryInPlace inPlace) {
    return new FailurePolicy(classifier, inPlace, retryDelaysMillis, last, circuitBreaker);
  }

  public FailurePolicy withRetryDelaysMillis(List<Long> retryDelaysMillis) {
    return new FailurePolicy(classifier, inPlace, retryDelaysMillis, last, circuitBreaker);
  }

  public FailurePolicy withLast(Action last) {
    return new FailurePolicy(classifier, inPlace, retryDelaysMillis, last, circuitBreaker);
  }

  public FailurePolicy withCircuitBreaker(CircuitBreaker circuitBreaker) {
    return new FailurePolicy(classifier, inPlace, retryDelaysMillis, last, circuitBreaker);
  }
}
