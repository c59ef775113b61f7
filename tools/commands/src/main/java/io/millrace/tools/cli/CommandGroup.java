package io.millrace.tools.cli;

/** The sections of the top-level help, in their order. Every top-level command is in one. */
public enum CommandGroup {
  EVERYDAY("Everyday"),
  OPERATE("Operate"),
  STUDY("Study and test");

  private final String heading;

  CommandGroup(String heading) {
    this.heading = heading;
  }

  public String heading() {
    return heading;
  }
}
