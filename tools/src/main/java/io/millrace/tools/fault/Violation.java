package io.millrace.tools.fault;

/** A broken guarantee, as detected by {@link LoadVerifier}. */
public enum Violation {
  LOST("acknowledged but missing"),
  DUPLICATED("stored more than once"),
  REORDERED("stored after a later record of the same key"),
  MISPLACED("not at the acknowledged partition and offset"),
  RESURRECTED("stored although reported as not stored"),
  CHANGED("different from the bytes sent"),
  FOREIGN("stored but never sent"),
  GAP("offsets were skipped"),
  REREAD("the reader returned an offset twice"),
  UNREADABLE("the reader failed permanently");

  private final String description;

  Violation(String description) {
    this.description = description;
  }

  String description() {
    return description;
  }
}
