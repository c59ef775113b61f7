package io.millrace.queue.index;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;

/**
 * A pattern of up to 62 dot-separated words, as in AMQP topic exchanges: {@code *} matches one word
 * and {@code #} matches zero or more.
 *
 * <p>It runs as an NFA whose states are the bits of a {@code long} (the Shift-And algorithm of
 * Baeza-Yates and Gonnet). The time is linear in the text and does not depend on the pattern, so no
 * pattern can hold up the thread that all queues share.
 */
final class WordPattern {
  // In these masks, bit i describes word i of the pattern.
  private final Map<ByteBuffer, Long> literals = new HashMap<>();
  private long stars;
  private long hashes;

  /** The state in which all words of the pattern have matched. */
  private long accepting = 1;

  WordPattern(String pattern) {
    String previous = "";
    for (String word : pattern.split("\\.")) {
      // "#.#" means the same as "#". Without repeats, skipHashes needs only one step.
      if (!(word.equals("#") && previous.equals("#"))) {
        append(word);
      }
      previous = word;
    }
  }

  private void append(String word) {
    switch (word) {
      case "#" -> hashes |= accepting;
      case "*" -> stars |= accepting;
      default -> literals.merge(UTF_8.encode(word), accepting, (a, b) -> a | b);
    }
    accepting <<= 1;
  }

  /** Matches UTF-8 text without copying or consuming it. */
  boolean matches(ByteBuffer text) {
    ByteBuffer word = text.duplicate();
    // Bit i is set if the first i words of the pattern match the text so far.
    long states = skipHashes(1);
    for (int start = text.position(); start <= text.limit() && states != 0; ) {
      int end = start;
      while (end < text.limit() && text.get(end) != '.') {
        end++;
      }
      long matching = stars | literals.getOrDefault(word.limit(end).position(start), 0L);
      states = skipHashes((states & hashes) | (states & matching) << 1);
      start = end + 1;
    }
    return (states & accepting) != 0;
  }

  /** Adds the states in which a {@code #} has matched no further word. */
  private long skipHashes(long states) {
    return states | (states & hashes) << 1;
  }
}
