package io.millrace.tools.log;

import picocli.CommandLine.Command;

/** {@code millrace log}. */
@Command(
    name = "log",
    description = "Inspect a broker's files without modifying them.",
    subcommands = {DumpCommand.class, VerifyCommand.class})
public final class LogCommand {}
