package io.millrace.broker.common;

/**
 * The party whose share of a {@link SharedBudget} is used: usually a user, or a single connection
 * if the broker has no logins.
 *
 * @param name identifies the party in error messages, such as {@code user billing}
 * @param administrator whether the party administers the cluster, and so may use the reserve
 */
public record Account(String name, boolean administrator) {

  /** Shared by all connections that have not completed their handshake. */
  public static final Account NEW_CONNECTIONS = new Account("new connections", false);
}
