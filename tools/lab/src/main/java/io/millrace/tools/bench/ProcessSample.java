package io.millrace.tools.bench;

import io.millrace.tools.cli.CommandException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The resource counters of a process, read from {@code /proc}; see proc(5). Linux only.
 *
 * @param nanos the {@link System#nanoTime} of the sample
 */
record ProcessSample(long nanos, double cpuSeconds, long rssKib, long threads) {
  /** USER_HZ, which is 100 on all platforms that Java supports. */
  private static final double TICKS_PER_SECOND = 100;

  // Indexes of the fields that follow the command name in the stat file.
  private static final int USER_TICKS = 11;
  private static final int SYSTEM_TICKS = 12;

  /** Samples the process whose {@code /proc/PID} directory is given. */
  static ProcessSample take(Path process, long nanos) throws IOException {
    double cpuSeconds = cpuSeconds(Files.readString(process.resolve("stat")));
    String status = Files.readString(process.resolve("status"));
    return new ProcessSample(nanos, cpuSeconds, field(status, "VmRSS"), field(status, "Threads"));
  }

  /** Returns the CPU seconds of each thread of a JVM's JIT compiler. Idle ones may exit. */
  static Map<Path, Double> compilerSeconds(Path process) throws IOException {
    var seconds = new HashMap<Path, Double>();
    try (var threads = Files.newDirectoryStream(process.resolve("task"))) {
      for (Path thread : threads) {
        try {
          String stat = Files.readString(thread.resolve("stat"));
          if (stat.contains(" CompilerThre)")) { // Linux truncates the name.
            seconds.put(thread, cpuSeconds(stat));
          }
        } catch (IOException e) {
          // A thread may exit after it was listed.
          if (Files.exists(thread.resolve("stat"))) {
            throw e;
          }
        }
      }
    }
    return seconds;
  }

  private static double cpuSeconds(String stat) {
    String[] fields = stat.substring(stat.lastIndexOf(')') + 1).strip().split(" +");
    long ticks = Long.parseLong(fields[USER_TICKS]) + Long.parseLong(fields[SYSTEM_TICKS]);
    return ticks / TICKS_PER_SECOND;
  }

  private static long field(String text, String name) {
    Matcher matcher = Pattern.compile("(?m)^" + name + ":\\s*(\\d+)").matcher(text);
    if (!matcher.find()) {
      throw new CommandException("cannot read %s from /proc", name);
    }
    return Long.parseLong(matcher.group(1));
  }

  /** Returns the resource usage since an earlier sample. CPU is in percent of one core. */
  Map<String, Object> usageSince(ProcessSample earlier) {
    double seconds = (nanos - earlier.nanos) / 1e9;
    var usage = new LinkedHashMap<String, Object>();
    usage.put("seconds", seconds);
    usage.put("cpuPercent", 100 * (cpuSeconds - earlier.cpuSeconds) / seconds);
    usage.put("threads", threads);
    usage.put("rssMib", rssKib / 1024.0);
    return usage;
  }
}
