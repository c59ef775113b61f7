package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.FailureKind;
import java.util.function.Function;

/** Calls the application's failure classifiers, for groups and for queues. */
public final class Classifiers {

  private Classifiers() {}

  /** Returns {@link FailureKind#UNKNOWN} if the classifier throws or returns null. */
  public static FailureKind classify(
      Function<Throwable, FailureKind> classifier, Exception failure) {
    try {
      FailureKind kind = classifier.apply(failure);
      return kind == null ? FailureKind.UNKNOWN : kind;
    } catch (RuntimeException e) {
      // The classifier may have rethrown its argument.
      if (e != failure) {
        failure.addSuppressed(e);
      }
      return FailureKind.UNKNOWN;
    }
  }
}
