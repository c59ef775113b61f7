package io.millrace.tools.fault;

import io.millrace.tools.cli.BrokerWatch;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Output.Rows;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;

/** The live line and the final table of a load. Threads: one. */
final class LoadReport {
  private static final int SECONDS_PER_MINUTE = 60;

  private final CommandContext context;
  private final LoadRun run;
  private final LoadVerifier verifier;
  private final BrokerWatch watch;
  private final boolean verify;
  private final long startNanos = System.nanoTime();
  private long lastNanos = startNanos;
  private long lastAcked;

  LoadReport(
      CommandContext context,
      LoadRun run,
      LoadVerifier verifier,
      BrokerWatch watch,
      boolean verify) {
    this.context = context;
    this.run = run;
    this.verifier = verifier;
    this.watch = watch;
    this.verify = verify;
  }

  /** From now on something else than sending goes on. */
  void phase(String words) {
    context.progress().step(clock(System.nanoTime()) + "  " + words);
  }

  /** Printed as lines, not overwritten: the history of a failure is what one wants to see. */
  void live() {
    long now = System.nanoTime();
    LoadVerifier.Counts counts = verifier.counts();
    double seconds = Math.max((now - lastNanos) / 1e9, 1e-3);
    long perSecond = Math.round((counts.acked() - lastAcked) / seconds);
    lastNanos = now;
    lastAcked = counts.acked();
    var line = new StringBuilder();
    line.append(clock(now))
        .append("  acked ")
        .append(Formats.count(counts.acked()))
        .append(" (")
        .append(Formats.count(perSecond))
        .append("/s)  waiting ")
        .append(Formats.count(counts.inFlight()))
        .append("  not done ")
        .append(Formats.count(counts.rejected()))
        .append("  unknown ")
        .append(Formats.count(counts.unknown()));
    if (verify) {
      line.append("  |  read ")
          .append(Formats.count(counts.read()))
          .append("  behind ")
          .append(Formats.count(counts.unread()));
      for (Violation always : List.of(Violation.LOST, Violation.DUPLICATED, Violation.REORDERED)) {
        append(line, always, counts.violations(always));
      }
      counts
          .violations()
          .forEach(
              (violation, count) -> {
                if (violation.compareTo(Violation.REORDERED) > 0) {
                  append(line, violation, count);
                }
              });
      if (!run.readerTrouble().isEmpty()) {
        line.append("  reader: ").append(run.readerTrouble());
      }
    }
    watch.look();
    if (!watch.silence().isEmpty()) {
      line.append("  |  ").append(watch.silence());
    }
    context.progress().step(line.toString());
  }

  private static void append(StringBuilder line, Violation violation, long count) {
    line.append("  ").append(violation.name().toLowerCase(java.util.Locale.ROOT)).append(' ');
    line.append(Formats.count(count));
  }

  void trouble(String text) {
    context.progress().step(clock(System.nanoTime()) + "  " + text);
  }

  private String clock(long now) {
    long seconds = (now - startNanos) / 1_000_000_000L;
    return String.format("%02d:%02d", seconds / SECONDS_PER_MINUTE, seconds % SECONDS_PER_MINUTE);
  }

  boolean good() {
    LoadVerifier.Counts counts = verifier.counts();
    if (!verify) {
      return counts.acked() > 0 && counts.inFlight() == 0;
    }
    return counts.isVerified();
  }

  void end() {
    LoadVerifier.Counts counts = verifier.counts();
    AckTimes.Summary times = run.ackTimes().summary();
    double seconds = (System.nanoTime() - startNanos) / 1e9;
    var fields = new LinkedHashMap<String, Object>();
    fields.put("seconds", seconds);
    fields.put("sent", counts.sent());
    fields.put("acked", counts.acked());
    fields.put("notDone", counts.rejected());
    fields.put("unknown", counts.unknown());
    fields.put("undecided", counts.inFlight());
    if (verify) {
      fields.put("unknownAppeared", counts.unknownAppeared());
      fields.put("unknownAbsent", counts.unknownAbsent());
      fields.put("unknownUnchecked", counts.unknownUnchecked());
      fields.put("read", counts.read());
      fields.put("unread", counts.unread());
      for (Violation violation : Violation.values()) {
        fields.put(
            violation.name().toLowerCase(java.util.Locale.ROOT), counts.violations(violation));
      }
    }
    fields.put("longestAckGapMillis", times.longestGapMillis());
    fields.put("longestPartitionAckGapMillis", times.partitionGapMillis());
    fields.put(
        "longestGapPartition",
        times.partition() == AckTimes.NO_PARTITION ? null : times.partition());
    fields.put("ackP50Millis", times.p50Micros() / 1e3);
    fields.put("ackP99Millis", times.p99Micros() / 1e3);
    fields.put("ackMaxMillis", times.maxMicros() / 1e3);
    fields.put("verdict", verdict(counts));
    fields.put("errors", run.outcomes().failureRows());
    if (verify && counts.allViolations() > 0) {
      var rows = new Rows(List.of("violation"));
      verifier.examples().forEach(rows::add);
      fields.put("examples", rows);
    }
    context.output().fields(fields);
  }

  private String verdict(LoadVerifier.Counts counts) {
    return verdict(counts, verify, cause(counts));
  }

  /** Why the check is not whole, as far as it is known; may be empty. */
  private String cause(LoadVerifier.Counts counts) {
    var causes = new ArrayList<String>();
    if (run.interrupted()) {
      causes.add("interrupted");
    }
    if (!watch.silence().isEmpty()) {
      causes.add(watch.silence());
    } else if (verify && !counts.readToEnd() && !run.readerTrouble().isEmpty()) {
      causes.add("the reader: " + run.readerTrouble());
    }
    return String.join(", ", causes);
  }

  static String verdict(LoadVerifier.Counts counts, boolean verify, String cause) {
    String because = cause.isEmpty() ? "" : " (" + cause + ")";
    if (verify && counts.allViolations() > 0) {
      var kinds =
          counts.violations().keySet().stream()
              .sorted()
              .map(violation -> violation + " = " + violation.meaning())
              .toList();
      return "VIOLATED: " + String.join("; ", kinds);
    }
    if (counts.acked() == 0) {
      return "FAILED: nothing was acknowledged, so nothing was checked" + because;
    }
    if (!verify) {
      return counts.inFlight() == 0
          ? "sent, not verified"
          : "INCOMPLETE: " + Formats.count(counts.inFlight()) + " without an answer" + because;
    }
    if (!counts.isVerified()) {
      return "COULD NOT BE CHECKED"
          + because
          + ": nothing wrong found so far; "
          + Formats.count(counts.unread(), "acknowledged record")
          + " not read, "
          + Formats.count(counts.inFlight())
          + " without an answer, "
          + Formats.count(counts.unknownUnchecked())
          + " unknown not looked for"
          + (counts.readToEnd() ? "" : "; the partitions were not read to their ends");
    }
    return "ok: every acknowledged record is there once, at its offset, in order";
  }
}
