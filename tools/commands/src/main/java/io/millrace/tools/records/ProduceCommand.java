package io.millrace.tools.records;

import static java.util.Objects.requireNonNull;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.topic.Topics;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace produce}. */
@Command(
    name = "produce",
    description = {
      "Send each line of standard input, or of a file, as a record.",
      "Stops reading at the first failure and exits with 1."
    })
public final class ProduceCommand extends ClientCommand {
  private static final Duration REPORT_TIME = Duration.ofSeconds(5);

  @Mixin private ProducerOptions producerOptions;
  @Mixin private InputOptions input;
  @Mixin private DeliveryOptions delivery;

  @Parameters(
      paramLabel = "TOPIC[/P]",
      description = "Topic, or one partition. By default the key chooses it.")
  private String argument;

  @Option(names = "-p", paramLabel = "P", description = "The same as TOPIC/P.")
  private String partitionOption;

  @Option(names = "--file", paramLabel = "FILE", description = "Input file. Default: stdin")
  private Path file;

  @Option(names = "--rate", paramLabel = "N", description = "Maximum records per second.")
  private double rate;

  @Override
  protected void run() throws IOException, InterruptedException {
    PartitionSelection selected =
        PartitionSelection.parse(
            partitionOption == null ? argument : argument + "/" + partitionOption);
    String topic = selected.name();
    Integer partition = selected.partitionOrNull();
    Quantities.requireAtLeast("--rate", rate, 0.0);
    delivery.applyTo(ProducerRecord.of(topic, null)); // Rejects invalid options before any input.
    var parser = input.parser(topic, partition).andThen(delivery::applyTo);
    ProducerConfig config = producerOptions.config(requestTimeout());
    try (InputStream fileStream = file == null ? null : Files.newInputStream(file);
        DelimitedReader lines =
            input.reader(requireNonNull(file == null ? context.terminal().in() : fileStream));
        Producer<byte[], byte[]> producer = client().producer(config)) {
      Topics.requirePartition(Topics.existing(admin(), topic, requestTimeout()), partition);
      if (file == null && context.terminal().inIsTerminal()) {
        progress().step("reading records from the terminal; finish with Ctrl-D");
      }
      context.onSignal(lines::stop, config.deliveryTimeout().plus(REPORT_TIME));
      var run = new ProduceRun(producer, config.deliveryTimeout(), progress());
      try {
        run.run(lines, input.mode(), parser, rate);
      } finally {
        run.report(output());
      }
    }
  }
}
