package io.millrace.broker.common;

import org.jspecify.annotations.Nullable;

/**
 * An object that equals only itself, but whose hash code comes from the {@link Platform}. A
 * concurrent hash set of such objects has the same order whenever a seed is simulated.
 */
public abstract class ReproducibleHashCode {

  private final int hash = Platform.current().random().nextInt();

  protected ReproducibleHashCode() {}

  @Override
  public final boolean equals(@Nullable Object other) {
    return this == other;
  }

  @Override
  public final int hashCode() {
    return hash;
  }
}
