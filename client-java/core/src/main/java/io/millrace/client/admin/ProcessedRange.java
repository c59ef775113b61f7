package io.millrace.client.admin;

/**
 * A non-empty range of processed offsets, from {@code first} inclusive to {@code end} exclusive.
 */
public record ProcessedRange(long first, long end) {

  public ProcessedRange {
    if (first < 0 || end <= first) {
      throw new IllegalArgumentException(
          "the offset range from " + first + " to " + end + " is empty or negative");
    }
  }

  public boolean contains(long offset) {
    return offset >= first && offset < end;
  }

  @Override
  public String toString() {
    return "[" + first + "," + end + ")";
  }
}
