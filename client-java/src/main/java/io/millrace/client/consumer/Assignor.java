package io.millrace.client.consumer;

import java.util.Locale;

/** How partitions are divided among the members of a group. */
public enum Assignor {
  /** Evenly, and as few as possible move when members come and go. */
  STICKY,
  /** Per topic, consecutive partitions: equal numbers of different topics meet at one member. */
  RANGE,
  /** Evenly, without regard to who holds what now. */
  UNIFORM;

  /** As on the wire. */
  public String wireName() {
    return name().toLowerCase(Locale.ROOT);
  }
}
