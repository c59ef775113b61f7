package io.millrace.client.admin;

/** Offsets from first to end, exclusive; never empty. */
public record ProcessedRange(long first, long end) {

  public ProcessedRange {
    if (first < 0 || end <= first) {
      throw new IllegalArgumentException("a span from " + first + " to " + end + " holds nothing");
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
