package io.millrace.tools.records;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.Compression;
import io.millrace.tools.cli.Quantities;
import java.time.Duration;
import picocli.CommandLine.Option;

/** The batching and delivery options of every command that produces records. */
public final class ProducerOptions {
  /** The protocol's limit for a record, and for a batch. */
  public static final int MAX_RECORD_BYTES = 16 << 20;

  private static final long MIN_BATCH_BYTES = 256;
  private static final Duration MAX_DELIVERY_TIMEOUT = Duration.ofHours(12);

  @Option(
      names = "--compression",
      paramLabel = "CODEC",
      description = "${COMPLETION-CANDIDATES}. Default: ${DEFAULT-VALUE}")
  private Compression compression = Compression.NONE;

  @Option(
      names = "--batch-bytes",
      paramLabel = "SIZE",
      defaultValue = "128k",
      converter = Quantities.BytesConverter.class,
      description = "Maximum batch size. Default: ${DEFAULT-VALUE}")
  private long batchBytes;

  @Option(
      names = "--linger",
      paramLabel = "TIME",
      defaultValue = "0ms",
      description = "Time that a batch waits for more records. Default: ${DEFAULT-VALUE}")
  private Duration linger;

  @Option(
      names = "--buffer-bytes",
      paramLabel = "SIZE",
      defaultValue = "32m",
      converter = Quantities.BytesConverter.class,
      description = "Memory for unacknowledged records. Default: ${DEFAULT-VALUE}")
  private long bufferBytes;

  @Option(
      names = "--delivery-timeout",
      paramLabel = "TIME",
      defaultValue = "60s",
      description = "Time limit per record, including retries. Default: ${DEFAULT-VALUE}")
  private Duration deliveryTimeout;

  /** Returns the configuration, or throws {@code UsageException} if an option is out of range. */
  public ProducerConfig config(Duration requestTimeout) {
    return config(requestTimeout, deliveryTimeout);
  }

  /** Like {@link #config(Duration)}, with another limit for the wait for buffer space. */
  public ProducerConfig config(Duration requestTimeout, Duration maxBlock) {
    Quantities.requireInRange(
        "--batch-bytes", batchBytes, MIN_BATCH_BYTES, (long) MAX_RECORD_BYTES);
    Quantities.requireAtLeast("--buffer-bytes", bufferBytes, batchBytes);
    Quantities.requireInRange("--linger", linger, Duration.ZERO, Duration.ofMinutes(1));
    Quantities.requireInRange(
        "--delivery-timeout", deliveryTimeout, Duration.ofMillis(1), MAX_DELIVERY_TIMEOUT);
    return ProducerConfig.builder()
        .linger(linger)
        .batchBytes((int) batchBytes)
        .compression(compression)
        .bufferBytes(bufferBytes)
        .maxBlock(maxBlock)
        .deliveryTimeout(deliveryTimeout)
        .requestTimeout(requestTimeout)
        .build();
  }
}
