package io.millrace.tools.local;

import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Subcommand;
import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.channels.Channels;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace cluster logs}. */
@Command(name = "logs", description = "Print the end of the local brokers' logs, merged by time.")
final class LogsCommand extends Subcommand {
  private static final long POLL_MILLIS = 200;
  private static final Pattern TIME = Pattern.compile("\\d{4}-\\d\\d-\\d\\d[ T][\\d:.]+");

  @Parameters(
      paramLabel = "N",
      arity = "0..*",
      split = ",",
      description = "Broker ids. Default: all")
  private List<Integer> brokers = List.of();

  @Option(
      names = "--last",
      paramLabel = "N",
      description = "Start with the N newest lines. Default: 50")
  private int last = 50;

  @Option(
      names = {"-f", "--follow"},
      description = "Keep printing new lines.")
  private boolean follow;

  /** A line of a stack trace has the time of its message, so that the two stay together. */
  private record Line(int broker, String time, String text) {}

  @Override
  protected void run() throws IOException, InterruptedException {
    Quantities.requireAtLeast("--last", last, 0);
    ClusterFile cluster = LocalCluster.open(context.localHome()).file();
    List<Tail> tails = new ArrayList<>();
    for (int id : new TreeSet<>(brokers.isEmpty() ? cluster.ids() : brokers)) {
      tails.add(new Tail(cluster.member(id).id(), context.home().logFile(id)));
    }
    print(tails, last);
    while (follow && !context.terminal().out().checkError()) {
      Thread.sleep(POLL_MILLIS);
      print(tails, Integer.MAX_VALUE);
    }
  }

  private void print(List<Tail> tails, int maxLines) throws IOException {
    List<Line> lines = new ArrayList<>();
    for (Tail tail : tails) {
      lines.addAll(tail.readNew(maxLines));
    }
    lines.sort(Comparator.comparing(Line::time));
    PrintStream out = context.terminal().out();
    for (Line line : lines.subList(Math.max(0, lines.size() - maxLines), lines.size())) {
      out.println(
          output().format() == Output.Format.json
              ? Output.jsonLine(new TreeMap<>(Map.of("broker", line.broker, "line", line.text)))
              : "broker " + line.broker + " | " + line.text);
    }
  }

  /** Follows one log file, which the broker renames to {@code .1} when it is full. */
  private static final class Tail {
    private final int broker;
    private final Path file;
    private long position;
    private String time = "";

    Tail(int broker, Path file) {
      this.broker = broker;
      this.file = file;
    }

    Deque<Line> readNew(int maxLines) throws IOException {
      Deque<Line> lines = new ArrayDeque<>();
      if (file.toFile().length() < position) {
        read(file.resolveSibling(file.getFileName() + ".1"), lines, maxLines);
        position = 0;
      }
      read(file, lines, maxLines);
      return lines;
    }

    /** Leaves an incomplete last line for the next call. */
    private void read(Path path, Deque<Line> lines, int maxLines) throws IOException {
      try (var in =
          new BufferedInputStream(
              Channels.newInputStream(Files.newByteChannel(path).position(position)))) {
        var line = new ByteArrayOutputStream();
        for (int next = in.read(); next >= 0; next = in.read()) {
          if (next != '\n') {
            line.write(next);
            continue;
          }
          position += line.size() + 1;
          String text = line.toString(StandardCharsets.UTF_8);
          Matcher start = TIME.matcher(text);
          time = start.lookingAt() ? start.group() : time;
          lines.add(new Line(broker, time, text));
          if (lines.size() > maxLines) {
            lines.removeFirst();
          }
          line.reset();
        }
      } catch (NoSuchFileException notWrittenYet) {
        // The broker has never started, or is between two files.
      }
    }
  }
}
