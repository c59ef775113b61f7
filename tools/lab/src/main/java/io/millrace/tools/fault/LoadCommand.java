package io.millrace.tools.fault;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.records.ProducerOptions;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace load}: a self-verifying workload to run while injecting faults. */
@Command(
    name = "load",
    description = {
      "Send records and verify that none is lost, duplicated, changed or reordered.",
      "Keeps running through broker failures, until --duration or Ctrl-C. Exits with 1 if a guarantee"
          + " was violated or could not be checked."
    })
public final class LoadCommand extends ClientCommand {
  private static final int MAX_KEYS = 1_000_000;
  private static final Duration FOREVER = Duration.ofDays(36_500);
  private static final Duration MAX_BLOCK = Duration.ofSeconds(1);
  private static final Duration GRACE = Duration.ofSeconds(10);

  // After a signal, sending and reading get only this long to finish.
  private static final Duration SEND_GRACE = Duration.ofMillis(700);
  private static final Duration READ_GRACE = Duration.ofMillis(1_500);

  @Mixin private ProducerOptions producerOptions;
  @Mixin private TestTopicOptions topicOptions;

  @Parameters(
      paramLabel = "TOPIC",
      arity = "0..1",
      description = "Topic to use; created if missing. Default: ${DEFAULT-VALUE}")
  private String topic = "load";

  @Option(
      names = "--rate",
      paramLabel = "N",
      description = "Records per second, or 0 for no limit. Default: ${DEFAULT-VALUE}")
  private double rate = 1_000;

  @Option(names = "--keys", paramLabel = "N", description = "Key count. Default: ${DEFAULT-VALUE}")
  private int keys = 1_000;

  @Option(
      names = "--size",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Value size. Default: ${DEFAULT-VALUE}")
  private long size = 100;

  @Option(
      names = "--verify",
      negatable = true,
      defaultValue = "true",
      fallbackValue = "true",
      description = "Read the records back and verify them. Default: on")
  private boolean verify;

  @Option(names = "--duration", paramLabel = "TIME", description = "Stop sending after this time.")
  private Duration duration = FOREVER;

  @Option(
      names = "--drain-timeout",
      paramLabel = "TIME",
      defaultValue = "60s",
      description = "Time limit for reading the remaining records. Default: ${DEFAULT-VALUE}")
  private Duration drainTimeout;

  private final LoadVerifier verifier = new LoadVerifier();
  private volatile Stopwatch sinceSignal;
  private Stopwatch elapsed;
  private long previouslyAcked;

  @Override
  protected void run() throws InterruptedException {
    topicOptions.validate();
    Quantities.requireInRange("--keys", keys, 1, MAX_KEYS);
    Quantities.requireInRange("--size", size, 1L, (long) ProducerOptions.MAX_RECORD_BYTES);
    Quantities.requireAtLeast("--duration", duration, Duration.ofMillis(1));
    Quantities.requireAtLeast("--rate", rate, 0.0);
    ProducerConfig config = producerOptions.config(requestTimeout(), MAX_BLOCK);
    LoadRecords records = LoadRecords.ofSize(topic, (int) size);
    var target = topicOptions.ensure(admin(), topic, requestTimeout());
    try (var readBack = ReadBack.open(client(), target, records, verifier);
        var workload = new Workload(client().producer(config), records, verifier)) {
      sendAndRead(workload, readBack, config.deliveryTimeout());
      report(workload);
    }
  }

  private void sendAndRead(Workload workload, ReadBack readBack, Duration deliveryTimeout)
      throws InterruptedException {
    elapsed = Stopwatch.start();
    context.onSignal(() -> sinceSignal = Stopwatch.start(), GRACE);
    ScheduledExecutorService timer = Threads.newDaemonExecutor("millrace-load-status");
    timer.scheduleAtFixedRate(this::printStatus, 1, 1, TimeUnit.SECONDS);
    try {
      workload.start(keys, rate, Long.MAX_VALUE, Workload.AckListener.NONE);
      if (verify) {
        readBack.start(record -> {});
      }
      Waits.until(duration, () -> sinceSignal != null || workload.isDone() || readBack.isDone());
      progress().step("sending stopped; waiting for the remaining records");
      workload.finish(deliveryTimeout.plus(GRACE), afterSignal(SEND_GRACE));
      if (verify) {
        readBack.finish(drainTimeout, afterSignal(READ_GRACE));
      }
    } finally {
      timer.shutdownNow();
    }
  }

  private BooleanSupplier afterSignal(Duration delay) {
    return () -> sinceSignal != null && sinceSignal.hasElapsed(delay);
  }

  /** Prints a new line every second, so that the history of an outage stays visible. */
  private void printStatus() {
    LoadVerifier.Counts counts = verifier.counts();
    long seconds = (long) elapsed.seconds();
    Object violations = counts.violations().isEmpty() ? "none" : counts.violations();
    progress()
        .step(
            "%02d:%02d  acked %,d (%,d/s)  in flight %,d  not stored %,d  unknown %,d%s",
            seconds / 60,
            seconds % 60,
            counts.acked(),
            counts.acked() - previouslyAcked,
            counts.inFlight(),
            counts.rejected(),
            counts.unknown(),
            verify ? "  |  unread " + counts.unread() + "  violations " + violations : "");
    previouslyAcked = counts.acked();
  }

  private void report(Workload workload) {
    LoadVerifier.Counts counts = verifier.counts();
    AckRecorder acks = workload.acks();
    var fields = new LinkedHashMap<String, Object>();
    fields.put("seconds", elapsed.seconds());
    fields.put("sent", counts.sent());
    fields.put("acked", counts.acked());
    fields.put("notDone", counts.rejected());
    fields.put("unknown", counts.unknown());
    fields.put("inFlight", counts.inFlight());
    if (verify) {
      fields.put("unknownAppeared", counts.unknownAppeared());
      fields.put("unknownAbsent", counts.unknownAbsent());
      fields.put("unknownUnchecked", counts.unknownUnchecked());
      fields.put("read", counts.read());
      fields.put("unread", counts.unread());
      for (Violation violation : Violation.OF_RECORDS) {
        fields.put(Formats.of(violation), counts.violations(violation));
      }
    }
    fields.put("longestAckGapMillis", acks.longestGap().millis());
    fields.put("longestPartitionAckGapMillis", acks.longestPartitionGap().millis());
    fields.put("longestGapPartition", acks.longestPartitionGap().partition());
    fields.put("ackP50Millis", acks.latencyMillis(50));
    fields.put("ackP99Millis", acks.latencyMillis(99));
    fields.put("ackMaxMillis", acks.latencyMillis(100));
    boolean sentOnly = !verify && counts.acked() > 0 && counts.inFlight() == 0;
    fields.put("verdict", sentOnly ? "sent, not verified" : counts.verdict());
    fields.put("errors", workload.outcomes().failureRows());
    Rows examples = Rows.of("violation");
    verifier.examples().forEach(examples::add);
    fields.put("examples", examples);
    output().fields(fields);
    failIf(!sentOnly && !counts.isVerified());
  }
}
