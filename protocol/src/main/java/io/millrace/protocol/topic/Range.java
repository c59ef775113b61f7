package io.millrace.protocol.topic;

/**
 * The values that a {@link TopicSetting} accepts.
 *
 * @param min the smallest number, in the unit of the type
 * @param zeroIsUnlimited whether 0 is also accepted, and removes the limit
 */
public record Range(Type type, long min, long max, boolean zeroIsUnlimited) {

  /** What the text of a value stands for. */
  public enum Type {
    MILLIS,
    BYTES,
    /** A fraction from 0 to 1. */
    RATIO,
    /** One of {@link TopicSetting#choices}. */
    CHOICE
  }

  static final long KIB = 1024;
  static final long MIB = 1024 * KIB;
  static final long SECOND = 1000;
  static final long DAY = 24 * 60 * 60 * SECOND;
  static final long CENTURY = 36_525 * DAY;

  static final Range CHOICE = new Range(Type.CHOICE, 0, 0, false);
  static final Range RATIO = new Range(Type.RATIO, 0, 1, false);

  static Range millis(long min, long max) {
    return new Range(Type.MILLIS, min, max, false);
  }

  static Range bytes(long min, long max) {
    return new Range(Type.BYTES, min, max, false);
  }

  Range orUnlimited() {
    return new Range(type, min, max, true);
  }

  boolean contains(double value) {
    return (value >= min && value <= max) || (value == 0 && zeroIsUnlimited);
  }

  String unit() {
    return type == Type.MILLIS ? " ms" : "";
  }

  @Override
  public String toString() {
    return min + " to " + max + unit() + (zeroIsUnlimited ? ", or 0 for no limit" : "");
  }
}
