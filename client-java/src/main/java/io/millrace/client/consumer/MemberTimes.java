package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;

/**
 * Times of a member of a group.
 *
 * @param sessionTimeoutMillis without a sign of life for so long, its partitions go to others.
 *     Signs of life come from a thread of their own: a slow handler is lag, not death
 * @param releaseTimeoutMillis how long it may finish what it has of a partition that shall move;
 *     then the next owner takes it. 0 = as long as it needs
 * @param commitIntervalMillis how long what is processed may wait until it is committed: so much
 *     may come again after a crash. Commits of a partition never overtake each other
 * @param handlerTimeoutMillis a handler that takes longer is reported, and with fenceLateHandlers
 *     its consumer gives up; 0 = never
 * @param fenceLateHandlers true: when a handler is late its thread is interrupted and the consumer
 *     leaves the group, so that others take over; what the handler still does is not stored. It
 *     joins again when the handler has returned
 */
public record MemberTimes(
    int sessionTimeoutMillis,
    int releaseTimeoutMillis,
    int commitIntervalMillis,
    long handlerTimeoutMillis,
    boolean fenceLateHandlers) {

  public static final int DEFAULT_SESSION_TIMEOUT_MILLIS = 10_000;
  public static final int DEFAULT_RELEASE_TIMEOUT_MILLIS = 60_000;
  public static final int DEFAULT_COMMIT_INTERVAL_MILLIS = 100;

  public MemberTimes {
    Checks.between("sessionTimeoutMillis", sessionTimeoutMillis, 500, 3_600_000);
    Checks.atLeast("releaseTimeoutMillis", releaseTimeoutMillis, 0);
    Checks.between("commitIntervalMillis", commitIntervalMillis, 0, 60_000);
    Checks.atLeast("handlerTimeoutMillis", handlerTimeoutMillis, 0);
  }

  public MemberTimes() {
    this(
        DEFAULT_SESSION_TIMEOUT_MILLIS,
        DEFAULT_RELEASE_TIMEOUT_MILLIS,
        DEFAULT_COMMIT_INTERVAL_MILLIS,
        0,
        false);
  }

  public MemberTimes withSessionTimeoutMillis(int sessionTimeoutMillis) {
    return new MemberTimes(
        sessionTimeoutMillis,
        releaseTimeoutMillis,
        commitIntervalMillis,
        handlerTimeoutMillis,
        fenceLateHandlers);
  }

  public MemberTimes withReleaseTimeoutMillis(int releaseTimeoutMillis) {
    return new MemberTimes(
        sessionTimeoutMillis,
        releaseTimeoutMillis,
        commitIntervalMillis,
        handlerTimeoutMillis,
        fenceLateHandlers);
  }

  public MemberTimes withCommitIntervalMillis(int commitIntervalMillis) {
    return new MemberTimes(
        sessionTimeoutMillis,
        releaseTimeoutMillis,
        commitIntervalMillis,
        handlerTimeoutMillis,
        fenceLateHandlers);
  }

  public MemberTimes withHandlerTimeout(long handlerTimeoutMillis, boolean fenceLateHandlers) {
    return new MemberTimes(
        sessionTimeoutMillis,
        releaseTimeoutMillis,
        commitIntervalMillis,
        handlerTimeoutMillis,
        fenceLateHandlers);
  }
}
