package io.millrace.tools.records;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.Compression;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import picocli.CommandLine.ITypeConverter;
import picocli.CommandLine.Option;
import picocli.CommandLine.TypeConversionException;

/** How records are batched and sent: the options of every command that produces. */
public final class ProducerOptions {
  /** The client's own limits. */
  private static final long LEAST_BATCH_BYTES = 256;

  private static final long MOST_BATCH_BYTES = 16L * 1024 * 1024;

  @Option(
      names = "--compression",
      paramLabel = "CODEC",
      converter = CompressionConverter.class,
      description = "none, gzip, snappy, lz4 or zstd. Default: none")
  private Compression compression = Compression.NONE;

  @Option(
      names = "--batch-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Largest batch. Default: 128k")
  private Long batchBytes = 128L * 1024;

  @Option(
      names = "--linger",
      paramLabel = "TIME",
      description = "How long a batch waits for more records. Default: 5ms")
  private Duration linger = Duration.ofMillis(5);

  @Option(
      names = "--buffer-bytes",
      paramLabel = "SIZE",
      converter = Quantities.BytesConverter.class,
      description = "Memory for records that are not acknowledged yet. Default: 32m")
  private Long bufferBytes = 32L * 1024 * 1024;

  @Option(
      names = "--delivery-timeout",
      paramLabel = "TIME",
      description = "How long a record may take, retries included. Default: 60s")
  private Duration deliveryTimeout = Duration.ofSeconds(60);

  public ProducerConfig config(Duration requestTimeout) {
    requireSense();
    return ProducerConfig.builder()
        .linger(linger)
        .batchBytes(Math.toIntExact(batchBytes))
        .compression(compression)
        .bufferBytes(bufferBytes)
        .deliveryTimeout(deliveryTimeout)
        .requestTimeout(requestTimeout)
        .build();
  }

  /** Refuses what can not be meant, before anybody is asked. */
  public void requireSense() {
    if (batchBytes < LEAST_BATCH_BYTES || batchBytes > MOST_BATCH_BYTES) {
      throw new UsageException(
          "--batch-bytes "
              + batchBytes
              + " is not in "
              + LEAST_BATCH_BYTES
              + " to "
              + MOST_BATCH_BYTES);
    }
    if (bufferBytes < batchBytes) {
      throw new UsageException(
          "--buffer-bytes " + bufferBytes + " is below --batch-bytes " + batchBytes);
    }
    Quantities.requireInRange("--linger", linger, Duration.ZERO, Duration.ofMinutes(1));
    Quantities.requireInRange(
        "--delivery-timeout",
        deliveryTimeout,
        Duration.ofMillis(1),
        ProducerConfig.MAX_DELIVERY_TIMEOUT);
  }

  public Duration deliveryTimeout() {
    return deliveryTimeout;
  }

  public Compression compression() {
    return compression;
  }

  public long batchBytes() {
    return batchBytes;
  }

  public Duration linger() {
    return linger;
  }

  static final class CompressionConverter implements ITypeConverter<Compression> {
    @Override
    public Compression convert(String value) {
      try {
        return Compression.of(value);
      } catch (IllegalArgumentException e) {
        throw new TypeConversionException(
            "'" + value + "' is not one of none, gzip, snappy, lz4, zstd");
      }
    }
  }
}
