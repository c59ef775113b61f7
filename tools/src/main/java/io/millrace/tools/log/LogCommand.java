package io.millrace.tools.log;

import picocli.CommandLine.Command;

/** {@code millrace log ...}: the files of a broker, read and never changed. */
@Command(
    name = "log",
    description = "Look into the files of a broker; they are only read, also while it runs.",
    subcommands = {DumpCommand.class, VerifyCommand.class})
public final class LogCommand {}
