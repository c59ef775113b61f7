package io.millrace.tools.records;

import io.millrace.client.MillraceClient;
import io.millrace.client.producer.Producer;
import io.millrace.common.ErrorCode;
import io.millrace.common.Header;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace produce}: lines become records. */
@Command(
    name = "produce",
    description = {
      "Send each line of standard input, or of a file, as a record.",
      "Exit code 1 when a record failed; the first failure ends the reading, so that no later line"
          + " of a key overtakes a failed one."
    })
public final class ProduceCommand implements Callable<Integer> {
  /** The protocol's largest record, with room for its frame. */
  private static final int MAX_LINE_BYTES = 16 * 1024 * 1024;

  private static final Duration REPORT_TIME = Duration.ofSeconds(5);

  private final CommandContext context;

  @Mixin private ConnectOptions connect;
  @Mixin private ProducerOptions producerOptions;

  @Parameters(paramLabel = "TOPIC", description = "Topic to send to")
  private String topic;

  @Option(
      names = "--file",
      paramLabel = "FILE",
      description = "Read this file instead of standard input")
  private Path file;

  @Option(
      names = "--key-separator",
      paramLabel = "TEXT",
      description = "What stands between key and value, as in '\\t'. Without it lines have no keys")
  private String keySeparator;

  @Option(
      names = "--partition",
      paramLabel = "N",
      description = "Send all lines to this partition instead of choosing it by the key")
  private Integer partition;

  @Option(
      names = "--header",
      paramLabel = "KEY=VALUE",
      description = "Header of every record; may be repeated")
  private List<String> headers = List.of();

  @Option(
      names = "--rate",
      paramLabel = "N",
      description = "At most so many records per second. Default: as fast as they are taken")
  private double rate;

  ProduceCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (rate < 0) {
      throw new UsageException("--rate " + rate + " is below 0; leave it out for no limit");
    }
    var parser =
        new KeyedLine.Parser(keySeparator == null ? null : Quantities.unescaped(keySeparator));
    var target = new ProduceRun.Target(topic, partition, parseHeaders(headers));
    var config = producerOptions.config(connect.requestTimeout());
    requireReadable();
    try (MillraceClient client = connect.connect(context)) {
      requirePartition(client, target, connect.requestTimeout());
      try (Producer<byte[], byte[]> producer = client.producer(config)) {
        if (file == null && context.terminal().inIsTerminal()) {
          context.progress().step("each line is a record; end with Ctrl-D");
        }
        var run =
            new ProduceRun(
                producer, target, parser, rate, producerOptions.deliveryTimeout().toMillis());
        try (InputStream in = open(run)) {
          return send(run, new LineReader(in, MAX_LINE_BYTES));
        }
      }
    }
  }

  private int send(ProduceRun run, LineReader lines) throws IOException, InterruptedException {
    Progress progress = context.progress();
    // Every record under way is decided by its delivery timeout; then there is time to say how.
    long graceMillis = producerOptions.deliveryTimeout().plus(REPORT_TIME).toMillis();
    context.onSignal(run::stop, Duration.ofMillis(graceMillis));
    CommandException badLine = null;
    try {
      run.run(lines, progress);
    } catch (CommandException e) {
      badLine = e;
    }
    report(run);
    Outcomes outcomes = run.outcomes();
    if (badLine != null) {
      throw new CommandException(
          badLine.getMessage()
              + " ("
              + Formats.count(run.sent(), "line")
              + " before it: "
              + summary(outcomes)
              + ")");
    }
    if (outcomes.failed() > 0) {
      throw new CommandException(failureText(outcomes, run.sent()));
    }
    if (outcomes.done() < run.sent()) {
      throw new CommandException(
          Formats.count(run.sent() - outcomes.done(), "record")
              + " got no answer, so their outcome is unknown: "
              + summary(outcomes));
    }
    if (!run.atEnd()) {
      throw new SignalException(
          run.sent() == 0
              ? "before the first line; nothing was sent"
              : "after line " + Formats.count(run.sent()) + "; later lines were not sent");
    }
    return ExitCodes.OK;
  }

  private void report(ProduceRun run) {
    Outcomes outcomes = run.outcomes();
    double seconds = Math.max(run.seconds(), 1e-3);
    if (context.output().isTable()) {
      context
          .progress()
          .step(
              summary(outcomes)
                  + " in "
                  + Formats.millis(Math.round(seconds * 1_000))
                  + ", "
                  + Formats.count(Math.round(outcomes.done() / seconds))
                  + " records/s, "
                  + Formats.bytes(run.bytes() / seconds)
                  + "/s");
      for (Outcomes.Failure failure : outcomes.failures()) {
        context
            .terminal()
            .err()
            .println(
                "  "
                    + Formats.count(failure.records(), "record")
                    + " "
                    + Formats.of(failure.outcome())
                    + ", the first from line "
                    + failure.firstRecord()
                    + ": "
                    + failure.text());
      }
      return;
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("sent", run.sent());
    fields.put("done", outcomes.done());
    fields.put("notDone", outcomes.notDone());
    fields.put("unknown", outcomes.unknown());
    fields.put("bytes", run.bytes());
    fields.put("seconds", seconds);
    fields.put("errors", outcomes.failureRows());
    context.output().fields(fields);
  }

  private static String summary(Outcomes outcomes) {
    return Formats.count(outcomes.done())
        + " done, "
        + Formats.count(outcomes.notDone())
        + " not done, "
        + Formats.count(outcomes.unknown())
        + " unknown";
  }

  /** In a cluster that does not answer, what to do comes first; otherwise what was wrong. */
  static String failureText(Outcomes outcomes, long sent) {
    Outcomes.Failure first =
        outcomes.failures().stream()
            .min(Comparator.comparingLong(Outcomes.Failure::firstRecord))
            .orElseThrow();
    String counts =
        Formats.count(outcomes.failed())
            + " of "
            + Formats.count(sent, "record")
            + " failed: "
            + summary(outcomes)
            + "; lines after "
            + Formats.count(sent)
            + " were not sent";
    if (first.code() != ErrorCode.NOT_SENT_IN_TIME && first.code() != ErrorCode.DELIVERY_TIMEOUT) {
      return counts + ". First error: line " + first.firstRecord() + ": " + first.text();
    }
    String text = first.text().replaceFirst("^" + first.code() + ": ", "");
    int end = text.indexOf("; ");
    return (end < 0 ? text : text.substring(0, end))
        + "; see: bin/millrace cluster status ("
        + counts
        + "; line "
        + first.firstRecord()
        + (end < 0 ? "" : ": " + text.substring(end + 2))
        + ")";
  }

  private void requireReadable() {
    if (file != null && (!Files.isReadable(file) || Files.isDirectory(file))) {
      throw new CommandException(
          "--file " + file + " can not be read; check the path and its rights");
    }
  }

  private InputStream open(ProduceRun run) throws IOException {
    if (file != null && Files.isRegularFile(file)) {
      return Files.newInputStream(file);
    }
    // What comes through a pipe may be long in coming.
    InputStream in = file == null ? context.terminal().in() : Files.newInputStream(file);
    return new StoppableInput(in, run.stopped());
  }

  /** Before the first line: the topic exists and has the partition. */
  static void requirePartition(
      MillraceClient client, ProduceRun.Target target, Duration requestTimeout)
      throws InterruptedException {
    int partitions =
        Topics.existing(client.admin(), target.topic(), requestTimeout).partitions().size();
    Integer partition = target.partition();
    if (partition != null) {
      Topics.requirePartition(target.topic(), partition, partitions);
    }
  }

  static List<Header> parseHeaders(List<String> texts) {
    var parsed = new ArrayList<Header>();
    for (String text : texts) {
      int equals = text.indexOf('=');
      if (equals < 1) {
        throw new UsageException("--header '" + text + "' is not KEY=VALUE");
      }
      parsed.add(
          new Header(
              text.substring(0, equals),
              text.substring(equals + 1).getBytes(StandardCharsets.UTF_8)));
    }
    return List.copyOf(parsed);
  }
}
