package io.millrace.client.consumer;

import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.UnavailableException;
import java.io.IOException;
import java.net.ConnectException;
import java.net.NoRouteToHostException;
import java.net.SocketException;
import java.net.SocketTimeoutException;
import java.net.UnknownHostException;
import java.nio.channels.UnresolvedAddressException;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLRecoverableException;
import java.sql.SQLTransientConnectionException;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** Decides what a group or a queue does after a failure of a handler or a serde. */
public enum FailureKind {
  /** The record can never be processed, and is not retried. A batch is split to find it. */
  PERMANENT,
  /**
   * The application has deferred the record, or the whole batch. It returns later without using an
   * attempt. {@link AckMode#AT_MOST_ONCE} cannot redeliver and treats this as a permanent failure.
   */
  POSTPONED,
  /**
   * Something that the record needs is down; see {@link UnavailableException}. Like {@link
   * #UNKNOWN}, but the record uses no attempt. {@link AckMode#AT_MOST_ONCE} still gives it up.
   */
  UNAVAILABLE,
  /**
   * Any other failure. The record uses an attempt and backs off. A batch first tries one record
   * alone. It is split if that succeeds, and otherwise waits as a whole.
   */
  UNKNOWN;

  /**
   * The default classifier. Searches the exception and then its causes for a {@link
   * PermanentFailureException}, a {@link PostponedException}, an {@link UnavailableException} or an
   * outage, which counts as unavailable. Returns {@link #UNKNOWN} if there is none. An outage is:
   *
   * <ul>
   *   <li>a connection that is refused, has no route, or times out before it is established;
   *   <li>a host name that is not resolved;
   *   <li>a JDBC database or pool that has no connection to give;
   *   <li>a database that is starting, shutting down, read-only, full or out of memory.
   * </ul>
   *
   * <p>A connection that breaks or times out during a request is not an outage, because one record
   * can cause that every time. The record uses an attempt. If the server is down, the next attempt
   * fails to connect and uses none.
   *
   * <p>A record is retried for as long as its outage lasts. If the record itself names the host, as
   * that of a webhook does, use a classifier that returns {@link #UNKNOWN} for these failures.
   */
  public static FailureKind of(Throwable failure) {
    for (Throwable t : withCauses(failure)) {
      if (t instanceof PermanentFailureException) {
        return PERMANENT;
      }
      if (t instanceof PostponedException) {
        return POSTPONED;
      }
      if (t instanceof UnavailableException
          || isFailureToConnect(t)
          || (t instanceof SQLException e && (isPoolTimeout(e) || isDatabaseOutage(e)))) {
        return UNAVAILABLE;
      }
    }
    return UNKNOWN;
  }

  /** The length is limited, because causes can form a cycle. */
  private static List<Throwable> withCauses(Throwable failure) {
    return Stream.iterate(failure, Objects::nonNull, Throwable::getCause).limit(16).toList();
  }

  /**
   * The JDK has no class for a socket's connect timeout or for an unreachable network, so their
   * messages decide. The HTTP clients of the JDK and of Apache each have their own class for the
   * timeout. It is matched by name, so that neither has to be present.
   */
  private static boolean isFailureToConnect(Throwable t) {
    return t instanceof ConnectException
        || t instanceof NoRouteToHostException
        || t instanceof UnknownHostException
        || t instanceof UnresolvedAddressException
        || t.getClass().getName().endsWith("ConnectTimeoutException")
        || (t instanceof SocketTimeoutException && says(t, "Connect timed out"))
        || (t instanceof SocketException && says(t, "Network is unreachable"));
  }

  private static boolean isDatabaseOutage(SQLException e) {
    String state = Objects.requireNonNullElse(e.getSQLState(), "");
    return switch (state) {
      // The connection was not established, or was rejected.
      case "08001", "08004" -> true;
      // Read-only. PostgreSQL: disk full, too many connections, shutdown, crash, startup.
      case "25006", "53100", "53300", "57P01", "57P02", "57P03" -> true;
      // PostgreSQL is out of memory. Its driver also reports a result too large for the heap so.
      case "53200" -> !hasCause(e, OutOfMemoryError.class);
      // PostgreSQL's protocol violation, which a NUL character in a statement causes.
      case "08P01" -> false;
      case "HY000", "HY001" -> isMysqlOutage(e);
      default -> isWithoutConnection(e, state);
    };
  }

  /** MySQL and MariaDB give most errors a general SQLSTATE, so their own error number decides. */
  private static boolean isMysqlOutage(SQLException e) {
    return switch (e.getErrorCode()) {
      case 1021, 1114 -> true; // The disk or the table is full.
      case 1037, 1041 -> true; // Out of memory.
      case 1836 -> true; // Read-only mode.
      case 1290 -> says(e, "read-only"); // A server option forbids the statement.
      default -> false;
    };
  }

  /**
   * HikariCP's timeout has no SQLSTATE, or that of its cause, the last failure to connect. The
   * class alone is not enough: MariaDB's driver also throws it for some errors of a statement.
   */
  private static boolean isPoolTimeout(SQLException e) {
    return e instanceof SQLTransientConnectionException
        && (e.getSQLState() == null || e.getCause() instanceof SQLException);
  }

  /**
   * SQLSTATE class 08 is a connection error. The statement may be at fault if an I/O error has
   * interrupted it, or if MySQL has rejected it as too large (1153).
   */
  private static boolean isWithoutConnection(SQLException e, String state) {
    boolean connectionError =
        state.startsWith("08")
            || e instanceof SQLNonTransientConnectionException
            || e instanceof SQLRecoverableException;
    return connectionError && !hasCause(e, IOException.class) && e.getErrorCode() != 1153;
  }

  private static boolean hasCause(Throwable failure, Class<? extends Throwable> type) {
    return withCauses(failure).stream().anyMatch(type::isInstance);
  }

  private static boolean says(Throwable failure, String text) {
    return String.valueOf(failure.getMessage()).contains(text);
  }
}
