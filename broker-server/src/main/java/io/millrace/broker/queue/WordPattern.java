package io.millrace.broker.queue;

/**
 * A pattern of up to 62 dot-separated words, as in AMQP topic exchanges: {@code *} matches one word
 * and {@code #} matches zero or more. It runs as an NFA, so the time is linear in the input.
 */
final class WordPattern {

  private final String[] words;

  WordPattern(String pattern) {
    words = pattern.split("\\.");
  }

  boolean matches(String text) {
    // Bit i is set if the first i words of the pattern match the text so far.
    long states = skipHashes(1);
    for (int start = 0; start <= text.length() && states != 0; ) {
      int dot = text.indexOf('.', start);
      int end = dot < 0 ? text.length() : dot;
      states = skipHashes(consume(states, text.substring(start, end)));
      start = end + 1;
    }
    return states >> words.length != 0;
  }

  private long consume(long states, String word) {
    long next = 0;
    for (int i = 0; i < words.length; i++) {
      long state = states & (1L << i);
      if (words[i].equals("#")) {
        next |= state;
      } else if (words[i].equals("*") || words[i].equals(word)) {
        next |= state << 1;
      }
    }
    return next;
  }

  private long skipHashes(long states) {
    long next = states;
    for (int i = 0; i < words.length; i++) {
      if (words[i].equals("#")) {
        next |= (next & (1L << i)) << 1;
      }
    }
    return next;
  }
}
