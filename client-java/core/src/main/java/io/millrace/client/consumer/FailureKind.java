package io.millrace.client.consumer;

import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.errors.UnavailableException;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.sql.SQLRecoverableException;
import java.sql.SQLTransientConnectionException;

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
   * PermanentFailureException}, a {@link PostponedException}, an {@link UnavailableException} or a
   * lost JDBC connection, which counts as unavailable. Returns {@link #UNKNOWN} if there is none.
   */
  public static FailureKind of(Throwable failure) {
    int depth = 0;
    for (Throwable t = failure; t != null && depth < 16; t = t.getCause(), depth++) {
      if (t instanceof PermanentFailureException) {
        return PERMANENT;
      }
      if (t instanceof PostponedException) {
        return POSTPONED;
      }
      if (t instanceof UnavailableException || (t instanceof SQLException e && isConnection(e))) {
        return UNAVAILABLE;
      }
    }
    return UNKNOWN;
  }

  /**
   * SQLSTATE class 08 is a connection error. PostgreSQL also reports too many connections as 53300,
   * and a shutdown or a startup in progress as 57P01 to 57P03.
   */
  private static boolean isConnection(SQLException e) {
    return e instanceof SQLTransientConnectionException
        || e instanceof SQLNonTransientConnectionException
        || e instanceof SQLRecoverableException
        || String.valueOf(e.getSQLState()).matches("08...|53300|57P0[123]");
  }
}
