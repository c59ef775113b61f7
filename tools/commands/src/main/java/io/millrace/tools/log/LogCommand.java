package io.millrace.tools.log;

import picocli.CommandLine.Command;

/** {@code millrace log}. */
@Command(
    name = "log",
    description = "Inspect a broker's files without modifying them.",
    subcommands = DumpCommand.class)
public final class LogCommand {}
