package io.millrace.protocol.frame;

/** The client ids that have a meaning to a broker. */
public final class ClientIds {

  /**
   * Marks the HELLO of a short connection that reads the cluster's status. A broker admits it even
   * at its connection limit, but may then close it for a newer one. It grants no permission.
   */
  public static final String STATUS = "millrace-status";

  private ClientIds() {}
}
