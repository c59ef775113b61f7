package io.millrace.broker.common;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the most recent events in memory for the console, and writes the audit log. Each kind has
 * its own limit, so that a wave of elections does not evict the administrative actions.
 * Thread-safe.
 */
public final class EventLog {

  static final int MAX_EVENTS_PER_KIND = 100;
  static final int MAX_MESSAGE_CHARS = 1000;

  public static final String AUDIT_LOGGER = "io.millrace.audit";

  private static final Logger AUDIT = LoggerFactory.getLogger(AUDIT_LOGGER);

  /** The subject of an event. */
  public enum Kind {
    /** A Raft group has a new leader. */
    ELECTION,
    /** Another broker went up or down. */
    BROKER,
    /** An administrative action was requested or took effect. Written to the audit log. */
    ADMIN,
    /** A user changed something in this broker's console. Written to the audit log. */
    CONSOLE,
    /** A login or a request was denied. Written to the audit log. */
    DENIAL,
    /**
     * The membership of a consumer group changed, or the group expired. Written to the audit log.
     */
    GROUP
  }

  /**
   * An event with a one-line description.
   *
   * @param timeMillis when this broker observed it, in milliseconds since the epoch
   */
  public record Event(long timeMillis, Kind kind, String message) {}

  @GuardedBy("this")
  private final Map<Kind, Deque<Event>> events = new EnumMap<>(Kind.class);

  private final LongSupplier wallMillis;

  public EventLog(LongSupplier wallMillis) {
    this.wallMillis = wallMillis;
  }

  /** Adds an event. The message is built with {@link String#format}. */
  public void add(Kind kind, String format, Object... arguments) {
    String message = sanitize(format.formatted(arguments));
    if (kind != Kind.ELECTION && kind != Kind.BROKER) {
      AUDIT.info(message);
    }
    synchronized (this) {
      Deque<Event> recent = events.computeIfAbsent(kind, absent -> new ArrayDeque<>());
      recent.addFirst(new Event(wallMillis.getAsLong(), kind, message));
      if (recent.size() > MAX_EVENTS_PER_KIND) {
        recent.removeLast();
      }
    }
  }

  /** Messages contain names that clients choose. A line break could forge a log entry. */
  private static String sanitize(String message) {
    String line = message.replaceAll("\\p{Cc}", " ");
    return line.length() <= MAX_MESSAGE_CHARS ? line : line.substring(0, MAX_MESSAGE_CHARS) + "...";
  }

  /** Returns the retained events, newest first. */
  public synchronized List<Event> recent() {
    return events.values().stream()
        .flatMap(Deque::stream)
        .sorted(Comparator.comparingLong(Event::timeMillis).reversed())
        .toList();
  }
}
