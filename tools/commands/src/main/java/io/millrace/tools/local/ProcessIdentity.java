package io.millrace.tools.local;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.inspect.ProcessState;
import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * Identifies a process by its id and start time, so that a reused id is never mistaken for it.
 *
 * @param start an opaque start time. On Linux it is the boot id and the clock ticks since boot,
 *     which do not change when the wall clock is adjusted.
 */
record ProcessIdentity(long pid, String start) {
  private static final Path BOOT_ID = Path.of("/proc/sys/kernel/random/boot_id");

  // Indexes of the fields that follow the command name in /proc/PID/stat; see proc(5).
  private static final int STAT_STATE = 0;
  private static final int STAT_THREADS = 17;
  private static final int STAT_START_TICKS = 19;

  private record Snapshot(String start, ProcessState state) {
    static final Snapshot NONE = new Snapshot("", ProcessState.DOWN);
  }

  static ProcessIdentity of(long pid) throws IOException {
    return new ProcessIdentity(pid, snapshot(pid).start());
  }

  /** Reads a PID file. Returns empty if the file is missing or malformed. */
  static Optional<ProcessIdentity> read(Path file) throws IOException {
    List<String> lines =
        Files.exists(file) ? Files.readAllLines(file, StandardCharsets.ISO_8859_1) : List.of();
    return lines.size() == 2 && lines.get(0).matches("\\d{1,18}")
        ? Optional.of(new ProcessIdentity(Long.parseLong(lines.get(0)), lines.get(1)))
        : Optional.empty();
  }

  void write(Path file) throws IOException {
    Files.createDirectories(file.getParent());
    Files.writeString(file, pid + "\n" + start + "\n");
  }

  ProcessState state() throws IOException {
    Snapshot snapshot = snapshot(pid);
    return snapshot.start().equals(start) ? snapshot.state() : ProcessState.DOWN;
  }

  /** Sends a signal such as {@code TERM}. Does nothing if the process has exited. */
  void signal(String name) throws IOException, InterruptedException {
    if (state() == ProcessState.DOWN) {
      return;
    }
    Process kill = new ProcessBuilder("/bin/sh", "-c", "kill -" + name + " " + pid).start();
    if (kill.waitFor() != 0 && state() != ProcessState.DOWN) {
      throw new CommandException("cannot send SIG%s to process %d", name, pid);
    }
  }

  private static Snapshot snapshot(long pid) throws IOException {
    return Files.isReadable(BOOT_ID) ? fromProc(pid) : fromPs(pid);
  }

  private static Snapshot fromProc(long pid) throws IOException {
    String stat;
    try {
      stat = Files.readString(Path.of("/proc/" + pid + "/stat"));
    } catch (IOException e) {
      if (ProcessHandle.of(pid).isEmpty()) {
        return Snapshot.NONE;
      }
      throw e;
    }
    // The command name is in parentheses and may itself contain spaces and parentheses.
    String[] fields = stat.substring(stat.lastIndexOf(')') + 1).strip().split(" +");
    // The main thread of a killed process becomes a zombie while others still hold files and ports.
    boolean exiting = fields[STAT_STATE].equals("Z") && Integer.parseInt(fields[STAT_THREADS]) > 1;
    return new Snapshot(
        Files.readString(BOOT_ID).strip() + ":" + fields[STAT_START_TICKS],
        exiting ? ProcessState.RUNNING : parseState(fields[STAT_STATE]));
  }

  private static Snapshot fromPs(long pid) throws IOException {
    Optional<Instant> start = ProcessHandle.of(pid).flatMap(handle -> handle.info().startInstant());
    Process ps = new ProcessBuilder("ps", "-o", "stat=", "-p", Long.toString(pid)).start();
    String code = new String(ps.getInputStream().readAllBytes(), UTF_8).strip();
    return start.isEmpty() || code.isEmpty()
        ? Snapshot.NONE
        : new Snapshot(Long.toString(start.get().toEpochMilli()), parseState(code));
  }

  private static ProcessState parseState(String code) {
    return switch (code.charAt(0)) {
      case 'T', 't' -> ProcessState.PAUSED;
      case 'Z', 'X', 'x' -> ProcessState.DOWN;
      default -> ProcessState.RUNNING;
    };
  }
}
