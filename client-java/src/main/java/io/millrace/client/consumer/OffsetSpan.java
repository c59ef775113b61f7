package io.millrace.client.consumer;

/** Offsets from first to end, exclusive; never empty. */
public record OffsetSpan(long first, long end) {

  public OffsetSpan {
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
