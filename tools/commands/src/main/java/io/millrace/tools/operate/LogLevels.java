package io.millrace.tools.operate;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.LoggerContext;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Scheduler;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.LogLevelRequest;
import io.millrace.protocol.message.LogLevelResponse;
import java.time.Duration;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/** The temporary log levels of a broker. Thread-safe. */
final class LogLevels {

  private static final long MAX_MILLIS = Duration.ofHours(24).toMillis();

  /**
   * @param configured the level to return to, or null if the logger inherits it
   */
  private record Change(@Nullable Level configured, long endMillis, Scheduler.Scheduled expiry) {}

  private final LoggerContext context;
  private final Scheduler scheduler;
  private final Consumer<String> events;

  @GuardedBy("this")
  private final Map<Logger, Change> changes = new TreeMap<>(Comparator.comparing(Logger::getName));

  LogLevels(LoggerContext context, Scheduler scheduler, Consumer<String> events) {
    this.context = context;
    this.scheduler = scheduler;
    this.events = events;
    // With a level of its own, the audit log goes on while the root logger is quieter.
    Logger audit = context.getLogger(EventLog.AUDIT_LOGGER);
    audit.setLevel(audit.getEffectiveLevel());
  }

  /**
   * Applies a request, and returns the levels after it.
   *
   * @throws RejectedException if the logger, the level or the duration is invalid
   */
  synchronized LogLevelResponse apply(LogLevelRequest request) {
    if (request.getReset()) {
      (request.getLogger().isEmpty() ? List.copyOf(changes.keySet()) : find(request.getLogger()))
          .forEach(this::restore);
    } else if (!request.getLevel().isEmpty()) {
      Level level = Level.toLevel(request.getLevel(), null);
      long millis = request.getDurationMillis();
      if (level == null) {
        throw new RejectedException(
            "%s is no level. Choose ERROR, WARN, INFO, DEBUG or TRACE", request.getLevel());
      }
      if (millis < 1 || millis > MAX_MILLIS) {
        throw new RejectedException(
            "A level cannot last for %s. Choose 1 ms to 24 h", Formats.millis(millis));
      }
      find(request.getLogger()).forEach(logger -> change(logger, level, millis));
    }
    return describe();
  }

  /** Finds only loggers that exist, so that a typing error does not pass for a quiet logger. */
  private List<Logger> find(String name) {
    String wanted = name.isEmpty() ? Logger.ROOT_LOGGER_NAME : name;
    Logger exact = context.exists(wanted);
    List<Logger> found =
        exact != null
            ? List.of(exact)
            : context.getLoggerList().stream()
                .filter(logger -> abbreviates(wanted, logger.getName()))
                .toList();
    if (found.isEmpty()) {
      throw new RejectedException(
          "No logger matches '%s'. Name a class as the log shows it, or a package such as"
              + " io.millrace.broker.cluster",
          name);
    }
    if (found.contains(context.getLogger(EventLog.AUDIT_LOGGER))) {
      throw new RejectedException("The level of the audit log cannot be changed");
    }
    return found;
  }

  /** Both "Reconciler" and "i.m.b.cluster.Reconciler" stand for that class. */
  private static boolean abbreviates(String abbreviation, String name) {
    String[] typed = abbreviation.split("\\.", -1);
    String[] parts = name.split("\\.", -1);
    int skipped = parts.length - typed.length;
    boolean matches = skipped >= 0 && parts[parts.length - 1].equals(typed[typed.length - 1]);
    for (int i = 0; matches && i < typed.length; i++) {
      matches = parts[skipped + i].startsWith(typed[i]);
    }
    return matches;
  }

  @GuardedBy("this")
  private void change(Logger logger, Level level, long millis) {
    Change earlier = changes.get(logger);
    if (earlier != null) {
      earlier.expiry.cancel();
    }
    Level configured = earlier == null ? logger.getLevel() : earlier.configured;
    long endMillis = scheduler.nowMillis() + millis;
    var expiry = scheduler.schedule(millis, () -> expire(logger, endMillis));
    changes.put(logger, new Change(configured, endMillis, expiry));
    events.accept(
        "Logging %s at %s for %s".formatted(logger.getName(), level, Formats.millis(millis)));
    logger.setLevel(level);
  }

  private synchronized void expire(Logger logger, long endMillis) {
    Change change = changes.get(logger);
    if (change != null && change.endMillis == endMillis) {
      restore(logger);
    }
  }

  private synchronized void restore(Logger logger) {
    Change change = changes.remove(logger);
    if (change != null) {
      change.expiry.cancel();
      logger.setLevel(change.configured);
      events.accept(
          "Logging %s at %s again".formatted(logger.getName(), logger.getEffectiveLevel()));
    }
  }

  @GuardedBy("this")
  private LogLevelResponse describe() {
    var response = LogLevelResponse.newBuilder();
    Logger root = context.getLogger(Logger.ROOT_LOGGER_NAME);
    if (!changes.containsKey(root)) {
      response.addLoggersBuilder().setName(root.getName()).setLevel(root.getLevel().levelStr);
    }
    changes.forEach(
        (logger, change) ->
            response
                .addLoggersBuilder()
                .setName(logger.getName())
                .setLevel(logger.getEffectiveLevel().levelStr)
                .setRemainingMillis(Math.max(0, change.endMillis - scheduler.nowMillis())));
    return response.build();
  }
}
