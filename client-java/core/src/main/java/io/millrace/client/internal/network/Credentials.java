package io.millrace.client.internal.network;

import io.millrace.client.internal.util.Checks;

/** A user name and password. */
public record Credentials(String user, String password) {

  public Credentials {
    requireNotEmpty("user", user);
    requireNotEmpty("password", password);
  }

  private static void requireNotEmpty(String name, String text) {
    if (Checks.notNull(name, text).isEmpty()) {
      throw new IllegalArgumentException("the " + name + " is empty");
    }
  }

  @Override
  public String toString() {
    return user;
  }
}
