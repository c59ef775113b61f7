package io.millrace.broker.raft;

import java.util.Comparator;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * Identifies a replica within its Raft group.
 *
 * <p>Configuration entries and votes store it as {@code b<broker>:0:<generation>}, without the last
 * part if that is 0. The name contains no address, so a broker can move to another host or port.
 *
 * @param generation 0 for an initial voter. Every later replica gets a number that is never reused
 *     within the group, so it cannot be mistaken for an earlier replica on the same broker.
 */
public record RaftMember(int broker, int generation) implements Comparable<RaftMember> {

  private static final Pattern NAME = Pattern.compile("b(\\d+):0(?::(\\d+))?");

  private static final Comparator<RaftMember> ORDER =
      Comparator.comparingInt(RaftMember::broker).thenComparingInt(RaftMember::generation);

  /** Parses the form of {@link #toString}, or throws {@link IllegalArgumentException}. */
  public static RaftMember parse(String name) {
    Matcher parts = NAME.matcher(name);
    if (!parts.matches()) {
      throw new IllegalArgumentException(
          "'" + name + "' is not the name of a replica; expected b<broker>:0:<generation>");
    }
    int generation = parts.group(2) == null ? 0 : Integer.parseInt(parts.group(2));
    return new RaftMember(Integer.parseInt(parts.group(1)), generation);
  }

  @Override
  public int compareTo(RaftMember other) {
    return ORDER.compare(this, other);
  }

  @Override
  public String toString() {
    return "b" + broker + ":0" + (generation == 0 ? "" : ":" + generation);
  }
}
