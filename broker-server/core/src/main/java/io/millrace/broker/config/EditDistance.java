package io.millrace.broker.config;

import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.IntStream;

/** Finds the name that a user probably meant to type. */
public final class EditDistance {

  private EditDistance() {}

  /** Returns the candidate with the smallest distance to the name. There must be at least one. */
  private static String closest(String name, Collection<String> candidates) {
    return Collections.min(candidates, Comparator.comparingInt(other -> between(name, other)));
  }

  /**
   * Returns the closest candidate that the name is a typo or the beginning of. A typo is one edit,
   * or two in a long name, or two swapped letters.
   */
  public static Optional<String> likelyMeant(String name, Collection<String> candidates) {
    int letters = name.replace("-", "").length();
    List<String> close =
        candidates.stream()
            .filter(other -> letters >= 2 && !other.equals(name))
            .filter(
                other ->
                    other.startsWith(name)
                        || between(name, other) <= (letters >= 8 || isAnagram(name, other) ? 2 : 1))
            .toList();
    return close.isEmpty() ? Optional.empty() : Optional.of(closest(name, close));
  }

  private static boolean isAnagram(String one, String other) {
    return Arrays.equals(one.chars().sorted().toArray(), other.chars().sorted().toArray());
  }

  /** Returns the Levenshtein distance, ignoring case. */
  private static int between(String from, String to) {
    int[] row = IntStream.rangeClosed(0, to.length()).toArray();
    for (int i = 1; i <= from.length(); i++) {
      int diagonal = row[0];
      row[0] = i;
      for (int j = 1; j <= to.length(); j++) {
        int replaced = diagonal + (from.regionMatches(true, i - 1, to, j - 1, 1) ? 0 : 1);
        diagonal = row[j];
        row[j] = Math.min(replaced, 1 + Math.min(row[j], row[j - 1]));
      }
    }
    return row[to.length()];
  }
}
