package io.millrace.kafka.group;

import com.google.re2j.Pattern;
import com.google.re2j.PatternSyntaxException;
import java.util.Collection;
import java.util.List;
import java.util.regex.MatchResult;
import org.apache.kafka.common.protocol.Errors;

/**
 * Matches the regular expressions of subscriptions. As in Kafka, they have RE2's syntax, which
 * allows matching in linear time.
 */
final class TopicPatterns {

  static final int MAX_CHARS = 1_000;

  /** Matching a name takes up to this many steps for each of its characters. */
  static final int MAX_INSTRUCTIONS = 2_000;

  /** The longest text that the compiler may be asked to expand the repetitions to. */
  private static final int MAX_EXPANDED_CHARS = 200_000;

  /** A counted repetition such as {2,5}. Only one that follows a group can contain others. */
  private static final java.util.regex.Pattern REPETITION =
      java.util.regex.Pattern.compile("(\\)|\\\\E)?\\{(?:\\d+,)?(\\d+),?}");

  private TopicPatterns() {}

  /**
   * Returns the names that match as a whole, or throws INVALID_REGULAR_EXPRESSION. A large pattern
   * can take a second for a thousand names.
   */
  static List<String> matching(String expression, Collection<String> names) {
    return names.stream().filter(compile(expression)::matches).toList();
  }

  private static Pattern compile(String expression) {
    // RE2/J loops for ever when it folds the case of some characters, as in (?i)\x{1C80}.
    if (expression.contains("\\x{") || expression.chars().anyMatch(each -> each > 127)) {
      throw Errors.INVALID_REGULAR_EXPRESSION.exception(
          "The pattern `%.100s` may have only ASCII characters, as topic names do, and no \\x{...}"
              .formatted(expression));
    }
    try {
      if (expression.length() <= MAX_CHARS && expandedChars(expression) <= MAX_EXPANDED_CHARS) {
        Pattern pattern = Pattern.compile(expression);
        if (pattern.programSize() <= MAX_INSTRUCTIONS) {
          return pattern;
        }
      }
    } catch (PatternSyntaxException e) {
      throw Errors.INVALID_REGULAR_EXPRESSION.exception(
          "SubscribedTopicRegex `%s` is not a valid regular expression: %s."
              .formatted(expression, e.getDescription()));
    }
    throw Errors.INVALID_REGULAR_EXPRESSION.exception(
        "The pattern `%.100s` has more than %s characters, or too many counted repetitions. Use + or * instead of {n,m}"
            .formatted(expression, MAX_CHARS));
  }

  /**
   * Overestimates the length with all repetitions written out. The compiler does write them out, so
   * the 24 characters of <code>((a{1000}){1000}){1000}</code> would exhaust the heap.
   */
  private static double expandedChars(String expression) {
    double nested = 1;
    double longest = 1;
    for (MatchResult repetition : REPETITION.matcher(expression).results().toList()) {
      double count = Double.parseDouble(repetition.group(2)) + 1;
      if (repetition.group(1) != null) {
        nested *= count;
      } else {
        longest = Math.max(longest, count);
      }
    }
    return expression.length() * nested * longest;
  }
}
