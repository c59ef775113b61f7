package io.millrace.client;

/** Simulates a client crash, without flushing records or leaving consumer groups. */
public final class ClientDeath {

  private ClientDeath() {}

  public static void of(MillraceClient client) {
    client.context().connections().close();
    client.context().requests().close();
  }
}
