package io.millrace.cluster.upgrade;

import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * One thing that a program can rely on. It is written as a line of a {@link Listing}.
 *
 * @param name what the changelog calls it, such as {@code topic create --partitions}
 * @param detail what else must stay the same, such as a return type; may be empty
 */
record Feature(String name, String detail) {
  /** The type of a JSON field whose value is null. It stands for any type. */
  static final String NULL = "null";

  private static final String SEPARATOR = " :: ";
  private static final String REQUIRES = "requires ";

  static Feature of(String name) {
    return new Feature(name, "");
  }

  /** States all that a program must supply. Here, an addition breaks it and a removal does not. */
  static Feature requiring(String name, Collection<String> parts) {
    return new Feature(name, REQUIRES + (parts.isEmpty() ? "nothing" : join(parts)));
  }

  private static String join(Collection<String> parts) {
    return String.join("; ", new TreeSet<>(parts));
  }

  static Feature parse(String line) {
    String[] parts = line.split(SEPARATOR, 2);
    return new Feature(parts[0], parts.length == 1 ? "" : parts[1]);
  }

  /** Returns whether a program that relies on this feature works with one of the same name. */
  boolean isKeptBy(Feature current) {
    if (detail.startsWith(REQUIRES) && current.detail.startsWith(REQUIRES)) {
      return required().containsAll(current.required());
    }
    return detail.equals(current.detail) || detail.equals(NULL) || current.detail.equals(NULL);
  }

  private Set<String> required() {
    var parts = new TreeSet<>(List.of(detail.substring(REQUIRES.length()).split("; ")));
    parts.remove("nothing");
    return parts;
  }

  @Override
  public String toString() {
    return detail.isEmpty() ? name : name + SEPARATOR + detail;
  }
}
